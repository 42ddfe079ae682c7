// Makes a client leave in every way, with Consul's and with Portolan's servers. Its drain must survive, also if the
// operator's token has been deleted, and the service of a container that was removed meanwhile must not return.
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { clusterPrerequisites } from '../helpers/agents/cluster-kind.ts';
import { Cluster, type Member } from '../helpers/agents/cluster.ts';
import { Network } from '../helpers/agents/namespaces.ts';
import { MockEngine } from '../helpers/mocks/mock-engine.ts';
import { waitUntil } from '../helpers/wait.ts';
import { setupLimitMs } from './support/client-agents.ts';

interface Instance {
  readonly Service: { readonly ID: string };
  readonly Checks: readonly { readonly Status: string }[];
}

const needs = clusterPrerequisites('interop: leaving client');
const root = { headers: { 'X-Consul-Token': 'root' } };

describe.skipIf(needs === undefined).each(['consul', 'portolan'] as const)('a client of a %s server', (kind) => {
  let cluster: Cluster;
  let engine: MockEngine;
  let server: Member, client: Member;

  const run = (id: string, port: number): string =>
    engine.run({ name: id, ports: { 80: port }, labels: { SERVICE_NAME: 'shop', SERVICE_ID: id } });
  async function instances(): Promise<string> {
    const found = await server.get<Instance[]>('/v1/health/service/shop', root);
    const statusOf = ({ Checks }: Instance) => (Checks.some(({ Status }) => Status === 'critical') ? 'out' : 'in');
    const described = found.map((each) => `${each.Service.ID} ${statusOf(each)}`);
    return described.toSorted().join();
  }
  const untilInstances = (expected: string) => waitUntil(expected, async () => (await instances()) === expected);

  beforeEach(({ onTestFailed }) => onTestFailed(() => cluster?.keepLogs()));

  beforeAll(async () => {
    engine = await MockEngine.start();
    const acl = { enabled: true, default_policy: 'deny', tokens: { master: 'root', default: 'root' } };
    const config = { primary_datacenter: 'dc1', acl };
    cluster = new Cluster({ network: new Network(), consul: needs!.consul, config });
    server = cluster.add({ name: 's', kind, server: true, config: { bootstrap_expect: 1 } });
    const registrator = { enabled: true, docker_hosts: [engine.host], ip: '192.0.2.80' };
    client = cluster.add({ name: 'c', kind: 'portolan', server: false, config: { registrator } });
    run('drained', 8001);
    run('serving', 8002);
    await cluster.startAll();
    await untilInstances('drained in,serving in');
    const token = await server.put<{ AccessorID: string; SecretID: string }>(
      '/v1/acl/token',
      { Policies: [{ Name: 'global-management' }] },
      root,
    );
    const operator = { headers: { 'X-Consul-Token': token.SecretID } };
    await client.put('/v1/agent/service/maintenance/drained?enable=true', undefined, operator);
    expect((await server.request('DELETE', `/v1/acl/token/${token.AccessorID}`, root)).status).toBe(200);
  }, setupLimitMs);

  afterAll(async () => {
    await cluster?.close();
    await engine?.close();
  });

  const ways: Readonly<Record<string, () => Promise<unknown>>> = {
    SIGTERM: () => client.stop('SIGTERM'),
    SIGINT: () => client.stop('SIGINT'),
    'a request': async () => {
      await client.put('/v1/agent/leave', undefined, root);
      await waitUntil('the exit', async () => !client.running);
    },
    'a kill during the leave': async () => {
      client.signal('SIGTERM');
      await untilInstances('');
      await client.stop('SIGKILL');
    },
    'SIGTERM while the server hangs': async () => {
      server.pause();
      await client.stop('SIGTERM').finally(() => server.resume());
    },
  };

  test.each(Object.keys(ways))('keeps its drain after %s', { timeout: 120_000 }, async (way) => {
    run('removed', 8003);
    await untilInstances('drained out,removed in,serving in');
    await ways[way]!();
    await untilInstances('');
    engine.remove('removed');
    await engine.stop();

    const seen = new Set<string>();
    const watchUntil = (what: string, isDone: (current: string) => Promise<boolean>) =>
      waitUntil(what, async () => {
        const current = await instances();
        for (const instance of current.split(',')) seen.add(instance);
        return await isDone(current);
      });
    const logLength = client.log.length;
    client.start();
    await watchUntil('the first sync', async () => {
      const self = await client.request('GET', '/v1/agent/self', root).catch(() => undefined);
      const hasStarted = client.log.slice(logLength).includes('agent running');
      return hasStarted && self?.status === 200 && !self.text.includes('portolan_restoring');
    });
    expect([...seen]).toEqual(['']);
    await engine.listen();
    await watchUntil('the services', async (current) => current === 'drained out,serving in');
    expect([...seen].filter((instance) => /^removed|^drained in/.test(instance))).toEqual([]);
  });
});
