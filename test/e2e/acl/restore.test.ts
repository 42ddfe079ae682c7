import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import {
  createPolicy,
  createToken,
  manage,
  managementToken,
  primaryAcl,
  waitForStatus,
} from '../../helpers/agents/acl.ts';

const writeKeys = 'key_prefix "" { policy = "write" }';
let server: TestAgent;

beforeAll(async () => {
  server = await TestAgent.start({ config: { acl: primaryAcl } });
  await waitForStatus(server, '/v1/acl/tokens', managementToken, 200);
});
afterAll(() => server?.close());

async function saveSnapshot(): Promise<Buffer> {
  const headers = { 'X-Consul-Token': managementToken };
  const response = await fetch(`http://127.0.0.1:${server.ports.http}/v1/snapshot`, { headers });
  return Buffer.from(await response.arrayBuffer());
}
const restore = (snapshot: Buffer): Promise<unknown> => manage(server, 'PUT', '/v1/snapshot', snapshot);
const writeStatus = async (secret: string): Promise<number> => (await server.put('/v1/kv/a', '1', secret)).status;

test('policy and role changes that are made after a snapshot restore take effect', async () => {
  const [direct, indirect] = [await createPolicy(server, writeKeys), await createPolicy(server, writeKeys)];
  const role = await manage<{ ID: string }>(server, 'PUT', '/v1/acl/role', { Name: 'writer', Policies: [indirect] });
  const byPolicy = await createToken(server, { Policies: [direct] });
  const byRole = await createToken(server, { Roles: [{ ID: role.ID }] });
  await restore(await saveSnapshot());
  expect([await writeStatus(byPolicy.SecretID), await writeStatus(byRole.SecretID)]).toEqual([200, 200]);

  await manage(server, 'DELETE', `/v1/acl/policy/${direct.ID}`);
  await manage(server, 'DELETE', `/v1/acl/role/${role.ID}`);
  expect([await writeStatus(byPolicy.SecretID), await writeStatus(byRole.SecretID)]).toEqual([403, 403]);

  const created = await createToken(server, { Policies: [await createPolicy(server, writeKeys)] });
  expect(await writeStatus(created.SecretID)).toBe(200);
});

test('a restore reverts the rules of a policy', async () => {
  const policy = await createPolicy(server, 'key_prefix "" { policy = "read" }');
  const { SecretID } = await createToken(server, { Policies: [policy] });
  const snapshot = await saveSnapshot();
  await manage(server, 'PUT', `/v1/acl/policy/${policy.ID}`, { Name: 'extended', Rules: writeKeys });
  expect(await writeStatus(SecretID)).toBe(200);
  await restore(snapshot);
  expect(await writeStatus(SecretID)).toBe(403);
});

test('a new server that receives its state as a Raft snapshot enforces the policies in that snapshot', async () => {
  const policy = await createPolicy(server, 'agent_prefix "" { policy = "read" }');
  const { SecretID } = await createToken(server, { Policies: [policy] });
  // A restore leaves a gap in the log, so the leader must send a snapshot to a new server.
  await restore(await saveSnapshot());
  const joined = await TestAgent.start({
    config: { acl: primaryAcl, bootstrap: false, retry_join: [`127.0.0.1:${server.ports.serf_lan}`] },
  });
  onTestFinished(() => joined.close());
  await waitForStatus(joined, '/v1/agent/self', SecretID, 200);
  await manage(server, 'DELETE', `/v1/acl/policy/${policy.ID}`);
  await waitForStatus(joined, '/v1/agent/self', SecretID, 403);
  expect((await joined.get('/v1/agent/self', managementToken)).status).toBe(200);
});
