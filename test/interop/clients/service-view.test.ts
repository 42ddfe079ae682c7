// Tests a Portolan client's service view (its local copy of the services that it looks up) against a Consul 1.8.7
// server with ACLs. The tests run in order.
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { clusterPrerequisites } from '../../helpers/agents/cluster-kind.ts';
import { Cluster, type Member } from '../../helpers/agents/cluster.ts';
import { Network } from '../../helpers/agents/namespaces.ts';
import { waitUntil } from '../../helpers/wait.ts';
import {
  aclSettings,
  agentRules,
  agentToken,
  masterToken,
  setupLimitMs,
  startClientsWithTokens,
  startServersWithTokens,
  withToken,
} from '../support/client-agents.ts';

const dnsToken = '00000000-0000-4000-8000-000000000003';
const readAll = 'node_prefix "" { policy = "read" } service_prefix "" { policy = "read" }';
const tokenTtlMs = 4000;
const asMaster = withToken(masterToken);
const needs = clusterPrerequisites('interop: service-view');

describe.skipIf(needs === undefined)('the service view with a Consul server', () => {
  let cluster: Cluster;
  let server: Member;
  let client: Member;

  beforeEach(({ onTestFailed }) => onTestFailed(() => cluster?.keepLogs()));

  beforeAll(async () => {
    cluster = new Cluster({ network: new Network(), consul: needs!.consul, config: { log_level: 'INFO' } });
    const serverConfig = { bootstrap_expect: 1, acl: aclSettings(true) };
    server = cluster.add({ name: 's1', kind: 'consul', server: true, config: serverConfig });
    await startServersWithTokens(cluster, [
      { name: 'agents', secret: agentToken, rules: agentRules },
      { name: 'dns', secret: dnsToken, rules: readAll },
    ]);
    const acl = { ...aclSettings(false), token_ttl: `${tokenTtlMs}ms`, tokens: { agent: agentToken, dns: dnsToken } };
    const telemetry = { prometheus_retention_time: '1h', disable_hostname: true };
    client = cluster.add({ name: 'c1', kind: 'portolan', server: false, config: { acl, telemetry } });
    await startClientsWithTokens(cluster);
    await register('web', 1);
    await register('db', 2);
  }, setupLimitMs);

  afterAll(async () => {
    await cluster?.close();
  });

  function register(name: string, node: number): Promise<unknown> {
    const Service = { ID: 'instance', Service: name, Tags: ['V1'] };
    return server.put('/v1/catalog/register', { Node: `n${node}`, Address: `10.0.0.${node}`, Service }, asMaster);
  }

  /** Returns the last octets of a service's addresses, or undefined if the query times out. */
  async function resolve(service: string): Promise<string | undefined> {
    const answers = await client.dns(`${service}.service.consul`, 'A').catch(() => undefined);
    return answers
      ?.flatMap((answer) => (answer.type === 'A' ? answer.data.split('.').slice(3) : []))
      .toSorted()
      .join();
  }

  const waitFor = (service: string, expected: string): Promise<unknown> =>
    waitUntil(`${service} to resolve to [${expected}]`, async () => (await resolve(service)) === expected);

  /** Looks up a service repeatedly until the client watches it and answers from its local copy. */
  async function watch(service: string): Promise<void> {
    const hits = async (): Promise<number> => {
      const { text } = await client.request('GET', '/v1/agent/metrics?format=prometheus', asMaster);
      return Number(/^consul_service_view_hit (\d+)/m.exec(text)?.[1] ?? 0);
    };
    await waitUntil(`a hit for ${service}`, async () => {
      const before = await hits();
      for (let count = 0; count < 10; count++) await resolve(service);
      return (await hits()) >= before + 9;
    });
  }

  test('lookups of a watched service return a newly registered instance and, as in Consul, ignore the case of names', async () => {
    await watch('web');
    await register('web', 3);
    await waitFor('web', '1,3');
    expect([await resolve('v1.WEB'), await resolve('v2.web')]).toEqual(['1,3', '']);
  });

  test('a renamed instance disappears from lookups of its old service name, although Consul does not wake blocking queries on that name', async () => {
    await watch('web');
    await register('renamed', 3);
    await waitFor('web', '1');
  });

  test('lookups reflect a restored snapshot, although its Raft indexes are lower', async () => {
    const snapshot = (action: string) =>
      cluster.cli(server, 'consul', ['snapshot', action, `-token=${masterToken}`, 'backup.snap']);
    expect(await snapshot('save')).toMatchObject({ code: 0 });
    await register('web', 4);
    await waitFor('web', '1,4');
    await watch('web');
    expect(await snapshot('restore')).toMatchObject({ code: 0 });
    await waitFor('web', '1');
  });

  test('names that were looked up earlier still resolve while the client is partitioned from the server', async () => {
    await waitFor('db', '2');
    await watch('web');
    cluster.network.isolate(client.host);
    await register('db', 5);
    await waitUntil('a last known result', async () => {
      const { headers } = await client.request('GET', '/v1/health/service/web?stale', withToken(dnsToken));
      return headers['x-consul-knownleader'] === 'false';
    });
    expect([await resolve('web'), await resolve('db')]).toEqual(['1', '2']);
    cluster.network.heal();
    await waitFor('db', '2,5');
  });

  test('a token that loses its policy gets no records after acl.token_ttl', async () => {
    await watch('web');
    const policies = await server.get<{ ID: string; Name: string }[]>('/v1/acl/policies', asMaster);
    await server.request('DELETE', `/v1/acl/policy/${policies.find(({ Name }) => Name === 'dns')!.ID}`, asMaster);
    await sleep(tokenTtlMs);
    expect(await resolve('web')).toBe('');
  });
});
