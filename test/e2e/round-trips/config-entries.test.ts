// Tests that config entries read back as they were written, because declarative tools such as Terraform compare the
// two. The requests pass through a client agent, so each entry is also encoded for RPC, for the Raft log and for a
// snapshot.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { entriesWithProxySettings } from '../../helpers/agents/config-entries.ts';

let server: TestAgent;
let client: TestAgent;

async function write(entry: object): Promise<void> {
  expect(await client.put('/v1/config', entry)).toMatchObject({ status: 200, json: true });
}

async function read(kind: string, name: string): Promise<Readonly<Record<string, unknown>>> {
  const { json } = await client.get(`/v1/config/${kind}/${name}`);
  const { CreateIndex: _, ModifyIndex: __, ...entry } = json as Readonly<Record<string, unknown>>;
  return entry;
}

beforeAll(async () => {
  server = await TestAgent.start();
  client = await TestAgent.start({ mode: 'client', config: { retry_join: [`127.0.0.1:${server.ports.serf_lan}`] } });
  for (const entry of entriesWithProxySettings) await write(entry);
});
afterAll(() => Promise.all([client?.close(), server?.close()]));

test.each(entriesWithProxySettings)('a $Kind entry reads back as it was written', async (entry) => {
  expect(await read(entry.Kind, entry.Name)).toEqual(entry);
});

test('the entries are unchanged after a snapshot is restored', async () => {
  const url = `http://127.0.0.1:${server.ports.http}/v1/snapshot`;
  const snapshot = Buffer.from(await (await fetch(url)).arrayBuffer());
  expect((await server.put('/v1/snapshot', snapshot)).status).toBe(200);
  for (const entry of entriesWithProxySettings) expect(await read(entry.Kind, entry.Name)).toEqual(entry);
});

test('service defaults always have TransparentProxy, and can be written back with it', async () => {
  await write({ Kind: 'service-defaults', Name: 'plain' });
  const entry = await read('service-defaults', 'plain');
  expect(entry['TransparentProxy']).toEqual({});
  expect((await client.get('/v1/config/service-defaults')).json).toContainEqual(expect.objectContaining(entry));
  await write({ ...entry, Protocol: 'http' });
  expect(await read('service-defaults', 'plain')).toEqual({ ...entry, Protocol: 'http' });
});

test('the sources of service-intentions keep their order, and the wildcard is last', async () => {
  for (const names of [
    ['c', 'a', 'b'],
    ['d', 'c', 'a', 'b'],
    ['b', '*', 'd', 'a'],
  ]) {
    await write({ Kind: 'service-intentions', Name: 'db', Sources: names.map((Name) => ({ Name, Action: 'allow' })) });
    const { Sources } = (await read('service-intentions', 'db')) as { Sources: readonly { Name: string }[] };
    expect(Sources.map(({ Name }) => Name)).toEqual(names.toSorted((a, b) => Number(a === '*') - Number(b === '*')));
  }
});

test('settings may be written in snake case', async () => {
  const passive_health_check = { enforcing_consecutive_5xx: 5, base_ejection_time: '1s' };
  await write({ kind: 'service-defaults', name: 'snake', upstream_config: { defaults: { passive_health_check } } });
  expect(await read('service-defaults', 'snake')).toMatchObject({
    UpstreamConfig: { Defaults: { PassiveHealthCheck: { EnforcingConsecutive5xx: 5, BaseEjectionTime: 1e9 } } },
  });
});

test.each([
  ['service-defaults', { EnvoyExtensions: [{ Name: 'builtin/lua' }] }, 'invalid config key "EnvoyExtensions"'],
  ['service-defaults', { UpstreamConfig: { Defaults: { EnvoyListenerJSON: '{}' } } }, 'Defaults.EnvoyListenerJSON'],
  ['service-defaults', { UpstreamConfig: { Overrides: [{ Name: 'a', Peer: 'p' }] } }, 'Overrides[0].Peer'],
  ['service-defaults', { UpstreamConfig: { Overrides: [{ Protocol: 'tcp' }] } }, 'Overrides[0].Name is required'],
  ['service-defaults', { Mode: 'hidden' }, 'Invalid Mode "hidden": expected one of direct, transparent'],
  ['service-defaults', { MaxInboundConnections: -1 }, "'MaxInboundConnections' is -1, expected 0 to 4294967295"],
  ['service-resolver', { Failover: { '*': { Targets: [{ Datacenter: 'dc2' }] } } }, 'Failover[*].Targets'],
  ['service-resolver', { Redirect: { SamenessGroup: 'g' } }, 'Redirect.SamenessGroup'],
  ['service-resolver', { RequestTimeout: '-1s' }, "Bad RequestTimeout '-1s', must be >= 0"],
  ['service-resolver', { LoadBalancer: { Policy: 'fastest' } }, 'Invalid LoadBalancer.Policy "fastest"'],
  ['ingress-gateway', { Listeners: [{ Port: 1, TLS: { Enabled: true } }] }, 'Listeners[0].TLS'],
])(
  'a %s entry with %j is rejected with an error that names the field, and is not stored',
  async (Kind, fields, message) => {
    expect((await client.put('/v1/config', { Kind, Name: 'rejected', ...fields })).text).toContain(message);
    expect((await client.get(`/v1/config/${Kind}/rejected`)).status).toBe(404);
  },
);
