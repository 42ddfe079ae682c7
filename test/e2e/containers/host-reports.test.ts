// Tests the report of a client agent on its way to a server with ACLs.
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { HostReportsView } from '../../../src/base/model/index.ts';
import { readChangedReports } from '../../../src/views/index.ts';
import { ContainerHost, registratorConfig } from '../../helpers/agents/container-host.ts';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';

const management = '7d1f0c52-6a0e-4b0c-8a57-3f1d6c2b9e40';
const secret = 'hunter2';
const timeoutMs = 60_000;
let server: TestAgent;
let host: ContainerHost;

const read = async (token: string): Promise<HostReportsView['hosts']> =>
  ((await server.get(`/v1/internal/ui/hosts?node=worker`, token)).json as HostReportsView | undefined)?.hosts ?? [];
/** A report can list an exit before the container's service is deregistered. */
const isSettled = ({ exits, containers, changes }: HostReportsView['hosts'][number]): boolean =>
  exits.length > 0 && changes.length === 1 && containers.flatMap(({ services }) => services).length === 1;
const untilCrashIsReported = () =>
  waitUntil('the report', async () => (await read(management)).find(isSettled), timeoutMs);

async function tokenWith(Name: string, Rules: string): Promise<string> {
  await server.put('/v1/acl/policy', { Name, Rules }, management);
  return ((await server.put('/v1/acl/token', { Policies: [{ Name }] }, management)).json as { SecretID: string })
    .SecretID;
}

beforeAll(async () => {
  const acl = { enabled: true, default_policy: 'deny' };
  const tokens = { master: management, agent: management };
  server = await TestAgent.start({ config: { primary_datacenter: 'dc1', acl: { ...acl, tokens } } });
  await waitUntil('ACLs', async () => (await server.get('/v1/acl/token/self', management)).status === 200, timeoutMs);
  const agent = await tokenWith('worker', 'node "worker" { policy = "write" }');
  host = await ContainerHost.start({
    mode: 'client',
    config: {
      node_name: 'worker',
      primary_datacenter: 'dc1',
      retry_join: [`127.0.0.1:${server.ports.serf_lan}`],
      acl: { ...acl, tokens: { agent, default: management } },
      registrator: registratorConfig,
    },
  });
  const env = [`DATABASE_PASSWORD=${secret}`, `SERVICE_KEY=${secret}`];
  await host.register('web', {
    name: 'web-1',
    ports: { 80: 8080 },
    labels: { SERVICE_ID: 'web' },
    env,
    logs: [secret],
  });
  await host.register('db', {
    name: 'db-1',
    ports: { 80: 8081 },
    labels: { SERVICE_ID: 'db', SERVICE_NAME: 'db' },
    env,
  });
  host.engine.exit('db-1', 3);
}, 180_000);

afterAll(async () => {
  await host?.close();
  await server?.close();
});

test('a token with node:write sends a report that has containers and exits, but no secrets', async () => {
  const report = await untilCrashIsReported();
  expect(report.exits).toMatchObject([{ container: 'db-1', services: ['db'], exitCode: 3, cause: 'crashed' }]);
  expect(report.containers[0]).toMatchObject({ name: 'web-1', image: 'acme/app:1' });
  expect(report.containers[0]!.services[0]!.decisions).not.toEqual([]);
  expect(JSON.stringify(report)).not.toContain(secret);
}, 90_000);

test('reading a report needs agent:read on its node, and the times of changes need service:read', async () => {
  await untilCrashIsReported();
  const lookup = 'node_prefix "" { policy = "read" } service_prefix "" { policy = "read" }';
  expect(await read('')).toEqual([]);
  expect(await read(await tokenWith('other', `${lookup} agent "other" { policy = "read" }`))).toEqual([]);
  expect(await read(await tokenWith('agent', 'agent "worker" { policy = "read" }'))).toMatchObject([{ changes: [] }]);
  expect(await read(management)).toMatchObject([{ changes: [{ serviceId: 'web' }] }]);
}, 90_000);

/** Reads through the client agent, so that the reply passes the wire format. */
const readSince = async (since: string, token = management): Promise<HostReportsView> =>
  (await host.agent.get(`/v1/internal/ui/hosts?problems&containers&since=${since}`, token)).json as HostReportsView;

test('an unchanged report is not sent again, and a reader with a cursor follows its permissions', async () => {
  await untilCrashIsReported();
  const { cursor = '', unchanged } = await waitUntil(
    'an unchanged report',
    async () => {
      const view = await readSince((await readSince('')).cursor!);
      return view.hosts.length === 0 ? view : undefined;
    },
    timeoutMs,
  );
  expect(unchanged).toContainEqual({ node: 'worker', status: 'alive', ageMs: expect.any(Number) });
  const poll = (previous: HostReportsView, token?: string) =>
    readChangedReports(previous, (since) => readSince(since, token));
  const imagesOf = ({ hosts }: HostReportsView) =>
    hosts.flatMap(({ containers }) => containers.map(({ image }) => image));

  const denied = await tokenWith('no-agents', 'node_prefix "" { policy = "read" }');
  const hidden = await readSince(cursor, denied);
  expect(JSON.stringify(hidden)).not.toContain('worker');
  const granted = await poll(hidden);
  expect(imagesOf(granted)).toContain('acme/app:1');
  expect(imagesOf(await poll(granted))).toEqual(imagesOf(granted));
  expect((await poll(granted, denied)).hosts).toEqual([]);
}, 90_000);

test('the agent sends its report again to a server that has restarted', async () => {
  const { cursor = '' } = await readSince('');
  await server.restart();
  expect(await untilCrashIsReported()).toMatchObject({ node: 'worker' });
  expect(await readSince(cursor)).not.toHaveProperty('unchanged');
}, 120_000);

test("a server asks the worker's agent for the sockets of a service, for a token that may read that agent", async () => {
  const path = '/v1/internal/ui/listeners?node=worker&service-id=absent';
  const [ofWorker, ofOther] = await Promise.all(
    ['worker', 'other'].map((node) => tokenWith(`sockets-of-${node}`, `agent "${node}" { policy = "read" }`)),
  );
  expect((await server.get(path, ofOther)).status).toBe(403);
  expect((await server.get(path, ofWorker)).json).toEqual({
    listeners: [],
    error: 'its agent has ACLs, and tells other hosts only through encrypted gossip',
  });
});
