/**
 * Tests two caches with ACLs enabled: a client agent's service view (its local copy of the services that it looks up),
 * and a server's response cache. The server outage lasts a few seconds, or ten minutes with PORTOLAN_SOAK=true. The
 * tests share one cluster and run in order.
 */
import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { RecordType } from 'dns-packet';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ContainerHost, hostAddress, registratorConfig } from '../../helpers/agents/container-host.ts';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { sizeOf } from '../../helpers/settings.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { createTokenWithRules, manage, managementToken, primaryAcl, waitForAcls } from '../../helpers/agents/acl.ts';

/** unit/agent/service-view/outage-fallback asserts the duration of lookups during an outage, on the virtual clock. */
const outageMs = sizeOf({ quick: 2000, soak: 600_000 });
const telemetry = { prometheus_retention_time: '1h', disable_hostname: true };
const tokens = { agent: managementToken, default: managementToken };

let server: TestAgent;
let host: ContainerHost;
let client: TestAgent;
let clientConfig: object;

beforeAll(async () => {
  server = await TestAgent.start({
    config: { telemetry, acl: { ...primaryAcl, tokens: { ...tokens, master: managementToken } } },
  });
  await waitForAcls(server);
  clientConfig = {
    telemetry,
    acl: { ...primaryAcl, tokens, token_ttl: '3s' },
    registrator: registratorConfig,
    retry_join: [`127.0.0.1:${server.ports.serf_lan}`],
    retry_interval: '1s',
  };
  host = await ContainerHost.start({ mode: 'client', config: clientConfig });
  client = host.agent;
  await register('web', 1);
  await register('db', 2);
});
afterAll(() => Promise.all([host?.close(), server?.close()]));

function register(service: string, node: number): Promise<unknown> {
  const Service = { Service: service, Port: 80, Tags: ['v1'] };
  return manage(server, 'PUT', '/v1/catalog/register', { Node: `n${node}`, Address: `10.0.0.${node}`, Service });
}

/** Returns the sorted addresses or SRV targets of a name, or the name of the response code if it is an error. */
async function resolve(name: string, type: RecordType = 'A', agent = client): Promise<string[] | string> {
  const { answers = [], flags = 0 } = await agent.dns(name, type);
  if ((flags & 0xf) !== 0) return (flags & 0xf) === 3 ? 'NXDOMAIN' : 'SERVFAIL';
  return answers
    .map((answer) => (answer.type === 'SRV' ? answer.data.target : (answer as { data: string }).data))
    .toSorted();
}

async function waitForAddresses(name: string, expected: readonly string[]): Promise<void> {
  await waitUntil(
    `${name} to resolve to ${expected.join()}`,
    async () => String(await resolve(name)) === expected.join(),
  );
}

async function metric(agent: TestAgent, name: string): Promise<number> {
  const { text } = await agent.get('/v1/agent/metrics?format=prometheus', managementToken);
  const line = text.split('\n').find((candidate) => candidate.startsWith(`consul_${name} `));
  return Number(line?.split(' ').at(-1) ?? 0);
}

/** Looks up a name repeatedly until the client agent watches the service and answers from its local copy. */
async function watch(name: string): Promise<void> {
  await waitUntil(`a hit for ${name}`, async () => {
    const before = await metric(client, 'service_view_hit');
    for (let count = 0; count < 10; count++) await resolve(name);
    return (await metric(client, 'service_view_hit')) >= before + 9;
  });
}

async function problemCodes(): Promise<string[]> {
  return [...(await client.get('/v1/agent/problems')).text.matchAll(/"code": ?"(\w+)"/gi)].map(([, code]) => code!);
}

test("a write to one service does not invalidate the server's cached responses for another service", async () => {
  const queries = (): Promise<number> => metric(server, 'health_service_query{service="db"}');
  await resolve('db.service.consul', 'A', server);
  const before = await queries();
  await register('other', 3);
  expect(await resolve('db.service.consul', 'A', server)).toEqual(['10.0.0.2']);
  expect([before, await queries()]).toEqual([1, 1]);
});

test('a client serves a watched service locally and follows writes on other hosts', async () => {
  await watch('web.service.consul');
  expect(await metric(client, 'service_view_watches')).toBe(1);
  await register('web', 4);
  await waitForAddresses('web.service.consul', ['10.0.0.1', '10.0.0.4']);
});

test("a lookup on a client agent reflects that agent's own registrations and deregistrations immediately", async () => {
  await watch('web.service.consul');
  for (let round = 0; round < 5; round++) {
    await manage(client, 'PUT', '/v1/agent/service/register', { Name: 'web', Address: '10.0.0.9' });
    expect(await resolve('web.service.consul')).toContain('10.0.0.9');
    await manage(client, 'PUT', '/v1/agent/service/deregister/web');
    expect(await resolve('web.service.consul')).not.toContain('10.0.0.9');
  }
});

test('a deleted token loses access to a watched service', async () => {
  const token = await createTokenWithRules(
    server,
    'node_prefix "" { policy = "read" } service "db" { policy = "read" }',
  );
  const read = () => client.get('/v1/health/service/db?stale', token.secret);
  for (let count = 0; count < 5; count++) expect((await read()).text).toContain('10.0.0.2');
  await token.delete();
  await sleep(3000);
  // If the server needs more than 1 s, the client assumes an outage and returns a last known result with this header.
  const response = await waitUntil('a response that is not a last known result', async () => {
    const candidate = await read();
    const isLastKnown = candidate.status === 200 && candidate.headers['x-consul-knownleader'] === 'false';
    return !isLastKnown && candidate;
  });
  expect(response).toMatchObject({ status: 403 });
});

test('a reload disables and enables the service view', async () => {
  await watch('web.service.consul');
  client.configure({ ...clientConfig, performance: { service_view: false } });
  await manage(client, 'PUT', '/v1/agent/reload');
  const hits = await metric(client, 'service_view_hit');
  for (let count = 0; count < 10; count++) await resolve('web.service.consul');
  expect([await metric(client, 'service_view_hit'), await metric(client, 'service_view_watches')]).toEqual([hits, 0]);
  client.configure(clientConfig);
  await manage(client, 'PUT', '/v1/agent/reload');
  await watch('web.service.consul');
});

test.each(['SIGSTOP', 'SIGKILL'] as const)(
  'after the server gets %s, the client still resolves names that it has looked up, and follows changes of its own containers',
  { timeout: outageMs + 120_000 },
  async (signal) => {
    const remote = ['10.0.0.1', '10.0.0.4'];
    const container = { name: 'web', ports: { 80: 8080 }, labels: { SERVICE_NAME: 'web', SERVICE_ID: 'local-web' } };
    await host.register('local-web', container);
    await waitForAddresses('web.service.consul', [...remote, hostAddress]);
    await watch('web.service.consul');
    const names: readonly [string, RecordType][] = [
      ['db.service.consul', 'A'],
      ['v1.web.service.consul', 'A'],
      ['_db._tcp.service.consul', 'SRV'],
      ['n3.node.consul', 'A'],
    ];
    const lookUpAll = (): Promise<unknown[]> => Promise.all(names.map(([name, type]) => resolve(name, type)));
    const known = await lookUpAll();
    expect(known).toEqual([['10.0.0.2'], remote, ['n2.node.dc1.consul'], ['10.0.0.3']]);

    if (signal === 'SIGKILL') await server.stop();
    else process.kill(server.pid!, signal);
    await waitUntil('the problem', async () => {
      expect(await lookUpAll()).toEqual(known);
      return (await problemCodes()).includes('last_known_results');
    });
    for (const endMs = performance.now() + outageMs; performance.now() < endMs; await sleep(1000)) {
      expect(await lookUpAll()).toEqual(known);
    }
    const { status, headers } = await client.get('/v1/health/service/db?stale');
    expect([status, headers['x-consul-knownleader']]).toEqual([200, 'false']);
    expect(Number(headers['x-consul-lastcontact'])).toBeGreaterThanOrEqual(3000);

    host.engine.kill('web', 15);
    await waitForAddresses('web.service.consul', remote);
    host.engine.remove('web');
    host.engine.run(container);
    await waitForAddresses('web.service.consul', [...remote, hostAddress]);
    host.engine.remove('web');
    await waitForAddresses('web.service.consul', remote);

    if (signal === 'SIGKILL') return;
    process.kill(server.pid!, 'SIGCONT');
    await waitUntil('the recovery', async () => (await problemCodes()).length === 0, 60_000);
  },
);

test('a client serves current results after the cluster is rebuilt from scratch with lower Raft indexes', async () => {
  rmSync(server.dataDir, { recursive: true });
  await server.start();
  await waitForAcls(server);
  await register('web', 7);
  await waitUntil(
    'the client to reach the server',
    async () => (await client.get('/v1/catalog/nodes')).status === 200,
    90_000,
  );
  await waitForAddresses('web.service.consul', ['10.0.0.7']);
  await watch('web.service.consul');
  await register('web', 8);
  await waitForAddresses('web.service.consul', ['10.0.0.7', '10.0.0.8']);
}, 120_000);
