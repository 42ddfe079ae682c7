// Runs a client against two servers with ACLs, behind a proxy that makes one of them return an error.
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { clusterPrerequisites } from '../helpers/agents/cluster-kind.ts';
import { Cluster, type Member } from '../helpers/agents/cluster.ts';
import { Network } from '../helpers/agents/namespaces.ts';
import { RpcErrorProxy } from '../helpers/rpc-error-proxy.ts';
import { waitUntil } from '../helpers/wait.ts';

const needs = clusterPrerequisites('interop: server-errors');
const token = '11111111-1111-4111-8111-111111111111';
const inventedError = 'the flux capacitor is out of alignment';
/** How long a change may take to reach the catalog (ms). The next periodic full sync, which would hide a fault, is later. */
const syncLimitMs = 20_000;

for (const kind of ['portolan', 'consul'] as const) {
  const options = kind === 'consul' ? { tags: 'release' } : {};

  describe.skipIf(needs === undefined)(`a client of two ${kind} servers`, options, () => {
    const proxy = new RpcErrorProxy();
    let cluster: Cluster;
    let client: Member;
    let server: Member;

    beforeAll(async () => {
      const acl = { enabled: true, default_policy: 'deny' };
      cluster = new Cluster({
        network: new Network(),
        consul: needs!.consul,
        config: { acl: { ...acl, tokens: { default: token } } },
        serverConfig: {
          bootstrap_expect: 2,
          acl: { ...acl, tokens: { master: token, default: token } },
          // With the lowest multiplier, a short pause of the follower makes the leader step down and fail a write.
          performance: { raft_multiplier: 10 },
        },
      });
      server = cluster.add({ name: 's1', kind, server: true });
      cluster.add({ name: 's2', kind, server: true });
      await cluster.startAll();
      client = cluster.add({ name: 'c1', kind: 'portolan', server: false });
      await proxy.watch(cluster, client);
      await cluster.startAll();
      const checks = ['a', 'b'].map((CheckID) => ({ CheckID, TTL: '1h', Status: 'passing' }));
      await client.put('/v1/agent/service/register', { Name: 'web', Checks: checks });
      await expectStatuses('passing passing');
    });
    beforeEach(({ onTestFailed }) => {
      proxy.fault = undefined;
      onTestFailed(() => cluster.keepLogs());
    });
    afterAll(async () => {
      await cluster?.close();
      await proxy.close();
    });

    async function expectStatuses(expected: string): Promise<void> {
      const statuses = async (): Promise<string> => {
        const checks = await server.get<readonly { readonly Status: string }[]>('/v1/health/checks/web');
        return checks.map(({ Status }) => Status).join(' ');
      };
      await waitUntil(`"${expected}" in the catalog`, async () => (await statuses()) === expected, syncLimitMs);
    }

    async function breakServerInUse(text: string): Promise<void> {
      await client.put('/v1/kv/key', 'value');
      proxy.fault = { server: proxy.calls.findLast(({ method }) => method === 'KVS.Apply')!.server, text };
      proxy.calls.length = 0;
    }

    /** Writes 20 keys, and returns the errors. */
    async function writeKeys(): Promise<readonly string[]> {
      const errors: string[] = [];
      for (let index = 0; index < 20; index++) {
        const { status, text } = await client.request('PUT', `/v1/kv/key-${index}`, { body: 'value' });
        if (status !== 200) errors.push(text);
      }
      return errors;
    }

    test('loses at most one of 20 writes to an unknown error, and sends none twice', async () => {
      await breakServerInUse(inventedError);
      const errors = await writeKeys();
      expect(errors.length).toBeLessThanOrEqual(1);
      for (const error of errors) expect(error).toContain(inventedError);
      expect(proxy.calls.filter(({ method }) => method === 'KVS.Apply')).toHaveLength(20);
    });

    test('loses no write if a server cannot find its leader', async () => {
      await breakServerInUse('Raft leader not found in server lookup mapping');
      expect(await writeKeys()).toEqual([]);
    });

    test('syncs a failed check soon after an unknown error', async () => {
      await breakServerInUse(`${inventedError} again`);
      await client.put('/v1/agent/check/fail/a');
      await expectStatuses('critical passing');
    });

    test('registers a service that the catalog has lost, with all checks, at the next check result', async () => {
      await client.put('/v1/agent/check/fail/a');
      await expectStatuses('critical passing');
      await server.put('/v1/catalog/deregister', { Node: client.name, ServiceID: 'web' });
      await client.put('/v1/agent/check/warn/b');
      await expectStatuses('critical warning');
    });

    test('keeps its connections and blocking queries while a caller repeats an invalid request', async () => {
      const connectionsBefore = proxy.connectionCount;
      await client.put('/v1/kv/watched', 'old');
      const [{ ModifyIndex }] = await client.get<[{ readonly ModifyIndex: number }]>('/v1/kv/watched');
      const blocked = client.request('GET', `/v1/kv/watched?raw&index=${ModifyIndex}`, { timeoutMs: 60_000 });
      for (let index = 0; index < 100; index++) {
        const { text } = await client.request('PUT', '/v1/session/create', { body: { Node: `missing-${index % 2}` } });
        expect(text).toContain('Missing node registration');
      }
      await client.put('/v1/kv/watched', 'new');
      expect(await blocked).toMatchObject({ status: 200, text: 'new' });
      expect(proxy.connectionCount - connectionsBefore).toBeLessThanOrEqual(1);
      expect((await client.request('GET', '/v1/agent/problems')).text).not.toMatch(/blocked|unreachable|no_leader/);
    });
  });
}
