// Starts a server that denies by default, and creates a token with the given rules.
import { emptyPolicy, emptyToken } from '../../../../../src/base/model/index.ts';
import { type SingleServer, singleServer } from '../../../../helpers/sim/single-server.ts';

export const masterToken = '5ec2e7a0-0000-4000-8000-00000000dead';

export async function serverWithRules(Rules: string): Promise<SingleServer & { readonly Token: string }> {
  const single = singleServer({ acl: { enabled: true, defaultPolicy: 'deny', keyListPolicy: false, masterToken } });
  await single.server.start();
  const Policy = { ...emptyPolicy, Name: 'apps', Rules };
  const { ID } = await single.call('ACL.PolicySet', { Token: masterToken, Policy });
  const ACLToken = { ...emptyToken, Policies: [{ ID, Name: '' }] };
  const { SecretID } = await single.call('ACL.TokenSet', { Token: masterToken, Create: true, ACLToken });
  return { ...single, Token: SecretID };
}
