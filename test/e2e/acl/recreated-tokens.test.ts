// Tests the replication of a token that is deleted and created again with the same accessor ID while the secondary
// datacenter is suspended.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import {
  createToken,
  denyByDefault,
  manage,
  managementToken,
  primaryAcl,
  type Token,
  waitForStatus,
} from '../../helpers/agents/acl.ts';

const management = { Policies: [{ Name: 'global-management' }] };
let primary: TestAgent;
let secondary: TestAgent;

beforeAll(async () => {
  primary = await TestAgent.start({ config: { datacenter: 'main', primary_datacenter: 'main', acl: primaryAcl } });
  await waitForStatus(primary, '/v1/acl/tokens', managementToken, 200);
  secondary = await TestAgent.start({
    config: {
      datacenter: 'branch',
      primary_datacenter: 'main',
      acl: { ...denyByDefault, enable_token_replication: true, tokens: { replication: managementToken } },
      retry_join_wan: [`127.0.0.1:${primary.ports.serf_wan}`],
    },
  });
  // Until the secondary has stored its first tokens, it returns the primary's list.
  await waitUntil('the first replication of tokens', async () => {
    const { json } = await secondary.get('/v1/acl/replication');
    return ((json as { ReplicatedTokenIndex?: number } | undefined)?.ReplicatedTokenIndex ?? 0) > 0;
  });
});
afterAll(() => Promise.all([secondary?.close(), primary?.close()]));

/** Creates a token in the primary, and waits until the secondary has stored it and thus all earlier token changes. */
async function createReplicatedToken(): Promise<Token> {
  const token = await createToken(primary, management);
  await waitUntil('the secondary to replicate a new token', async () =>
    (await secondary.get('/v1/acl/tokens', managementToken)).text.includes(token.AccessorID),
  );
  return token;
}

test.each([
  ['the same description', ''],
  ['another description', 'changed'],
])('a token that is created again with %s gets its new secret, and replication continues', async (_, Description) => {
  const { AccessorID, SecretID: oldSecret } = await createReplicatedToken();
  process.kill(secondary.pid!, 'SIGSTOP');
  // This write ends the secondary's blocking query, so that the secondary never receives a list without the token.
  await createToken(primary, {});
  await manage(primary, 'DELETE', `/v1/acl/token/${AccessorID}`);
  const { SecretID: newSecret } = await createToken(primary, { ...management, AccessorID, Description });
  process.kill(secondary.pid!, 'SIGCONT');
  await createReplicatedToken();

  expect((await secondary.get('/v1/agent/self', oldSecret)).status).toBe(403);
  expect((await secondary.get('/v1/agent/self', newSecret)).status).toBe(200);
});
