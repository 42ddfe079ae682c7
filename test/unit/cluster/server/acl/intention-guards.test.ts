// Intentions match service names regardless of letter case, so their ACL checks must ignore it too.
import { expect, test } from 'vitest';
import { emptyPolicy, emptyToken } from '../../../../../src/base/model/index.ts';
import { singleServer } from '../../../../helpers/sim/single-server.ts';

const masterToken = '5ec2e7a0-0000-4000-8000-00000000dead';
const Rules = `
  service_prefix "" { policy = "write" intentions = "write" }
  service "db" { policy = "deny" intentions = "deny" }`;

test('a rule that denies the intentions of db also denies those of DB', async () => {
  const { server, call } = singleServer({
    acl: { enabled: true, defaultPolicy: 'deny', keyListPolicy: false, masterToken },
  });
  await server.start();
  const { ID } = await call('ACL.PolicySet', { Token: masterToken, Policy: { ...emptyPolicy, Name: 'apps', Rules } });
  const ACLToken = { ...emptyToken, Policies: [{ ID, Name: '' }] };
  const { SecretID: Token } = await call('ACL.TokenSet', { Token: masterToken, Create: true, ACLToken });
  const create = (DestinationName: string) =>
    call('Intention.Apply', {
      Token,
      Op: 'create',
      Intention: { SourceName: 'web', DestinationName, Action: 'allow' },
    });
  const Entries = [{ Namespace: 'default', Name: 'DB' }];
  const ends = { SourceNS: 'default', SourceName: 'web', DestinationNS: 'default', DestinationName: 'DB' };

  await expect(create('API')).resolves.toHaveLength(36);
  await expect(create('DB')).rejects.toThrow('Permission denied');
  await expect(call('Intention.Match', { Token, Match: { Type: 'destination', Entries } })).rejects.toThrow(
    'Permission denied',
  );
  await expect(call('Intention.Check', { Token, Check: { ...ends, SourceType: 'consul' } })).rejects.toThrow(
    'Permission denied',
  );
});
