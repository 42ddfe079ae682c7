// Tests anti-entropy against Consul servers. Portolan must write the same catalog entries as a Consul agent, neither
// may rewrite unchanged entries, and external changes must be reverted.
// @schedule light
import { isDeepStrictEqual } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { createAliasSource } from '../../src/agent/local/alias-source.ts';
import { AntiEntropy, type NodeIdentity } from '../../src/agent/local/anti-entropy.ts';
import { LocalState } from '../../src/agent/local/local-state.ts';
import { Registry } from '../../src/agent/local/registry.ts';
import { CheckManager } from '../../src/host/checks/index.ts';
import { loadConfig } from '../../src/base/config/index.ts';
import { type AgentApi, createHttpServer, httpOptionDefaults } from '../../src/http/index.ts';
import type { CallReply, NamedCaller } from '../../src/base/model/index.ts';
import { SystemProcessRunner } from '../../src/platform/process-runner.ts';
import { SystemClock } from '../../src/platform/system-clock.ts';
import { SystemRandom } from '../../src/platform/system-random.ts';
import { recordingLogger } from '../helpers/logger.ts';
import { silentMetrics as metrics } from '../helpers/metrics.ts';
import { nullProblems } from '../helpers/problems.ts';
import { realRouter, type TestRouter } from '../helpers/router.ts';
import { uncached } from '../helpers/uncached.ts';
import { waitUntil } from '../helpers/wait.ts';
import { describeWith, realConsul } from '../helpers/programs/clients.ts';
import { RealCluster, type RealMember } from './support/real-cluster.ts';

const ports = { server: 24_130, http: 24_131, serfLan: 24_132, serfWan: 24_133, dns: 24_134 };
const clock = new SystemClock();
const random = new SystemRandom();
/** How long a test waits for a full sync that it has triggered (ms). */
const fullSyncLimitMs = 10_000;

type Settings = Readonly<Record<string, unknown>>;

/** Removes the random delay of up to 3 s before each full sync that a test triggers. */
class NoJitter extends SystemRandom {
  override next(): number {
    return 0;
  }
}

/**
 * Assembles the parts of a Portolan agent that register services and sync them to the catalog. Their RPCs go through
 * `routing` and are recorded.
 */
function openAgent(routing: TestRouter, identity: NodeIdentity, settings: Settings, tokens = { user: '', agent: '' }) {
  const calls: string[] = [];
  const caller: NamedCaller = {
    call: (method, request, signal) => {
      calls.push(method);
      return (routing.router.caller as NamedCaller).call(method, request, signal);
    },
  };
  const { logger, lines } = recordingLogger();
  const { config } = loadConfig({
    flags: {},
    files: [
      {
        path: 'agent.json',
        text: JSON.stringify({ bind_addr: '127.0.0.1', data_dir: '/x', ...settings }),
        format: 'json',
      },
    ],
    host: { hostname: identity.Node, interfaces: [] },
  });
  const holder: { sync?: AntiEntropy } = {};
  const state = new LocalState({
    clock,
    random,
    options: { checkUpdateIntervalMs: config.checkUpdateIntervalMs, discardCheckOutput: false },
    onDirty: () => holder.sync?.trigger(),
  });
  const checks = new CheckManager({
    clock,
    random,
    logger,
    metrics,
    processRunner: new SystemProcessRunner({ clock }),
    engines: [],
    aliasSource: createAliasSource({ state, caller, datacenter: 'dc1', clock }),
    onStatus: (id, status, output) => state.updateCheck(id, status, output),
  });
  const sync = new AntiEntropy({
    state,
    caller,
    node: () => identity,
    clock,
    random: new NoJitter(),
    logger,
    problems: nullProblems,
    acl: {
      user: () => tokens.user,
      files: () => tokens.user,
      agent: () => tokens.agent,
      accessorOf: async () => 'some accessor',
    },
    memberCount: () => 3,
  });
  holder.sync = sync;
  const registry = new Registry({
    state,
    checks,
    antiEntropy: sync,
    persistence: undefined,
    clock,
    logger,
    options: {
      nodeName: identity.Node,
      scripts: { fromApi: true, fromFiles: true },
      sidecarPorts: { min: 21_000, max: 21_255 },
    },
  });
  const agentApi = {
    nodeName: identity.Node,
    datacenter: 'dc1',
    services: () => state.serviceRecords,
    checks: () => state.checkRecords,
    onLocalChange: (callback: () => void) => state.onChange(callback),
    registry,
  } as Partial<AgentApi> as AgentApi;
  const http = createHttpServer({
    caller,
    cache: uncached(caller),
    agent: agentApi,
    options: { ...httpOptionDefaults, datacenter: 'dc1' },
    clock,
    random,
    logger,
    metrics,
  });
  return {
    calls,
    lines,
    state,
    sync,
    registry,
    url: '',
    async start(): Promise<void> {
      const [address = ''] = await http.start([{ kind: 'tcp', host: '127.0.0.1', port: 0 }]);
      this.url = `http://${address}`;
      await registry.replaceFileDefinitions(config.services, config.checks);
      sync.start();
    },
    async fullSync(): Promise<void> {
      const before = calls.filter((name) => name === 'Health.NodeChecks').length;
      sync.serversChanged();
      await waitUntil(
        'a full sync',
        () => calls.filter((name) => name === 'Health.NodeChecks').length > before,
        fullSyncLimitMs,
      );
      await sync.syncChanges();
    },
    async close(): Promise<void> {
      sync.stop();
      await registry.stop();
      await http.stop();
    },
  };
}

type OurAgent = ReturnType<typeof openAgent>;

function identityOf(name: string, address: string, id: string): NodeIdentity {
  return {
    ID: id,
    Node: name,
    Address: address,
    Datacenter: 'dc1',
    TaggedAddresses: { lan: address, lan_ipv4: address, wan: address, wan_ipv4: address },
    Meta: { 'consul-network-segment': '' },
  };
}

interface CatalogView {
  readonly node: CallReply<'Catalog.NodeServiceList'>['NodeServices']['Node'];
  readonly services: readonly { readonly ID: string; readonly ModifyIndex: number }[];
  readonly checks: readonly { readonly CheckID: string; readonly Status: string; readonly ModifyIndex: number }[];
}

/** Reads a node's entries from the catalog, except the serfHealth check that the leader manages. */
async function readCatalog(routing: TestRouter, name: string): Promise<CatalogView> {
  const request = { Datacenter: 'dc1', Node: name };
  const [{ NodeServices }, { HealthChecks }] = await Promise.all([
    routing.router.caller.call('Catalog.NodeServiceList', request),
    routing.router.caller.call('Health.NodeChecks', request),
  ]);
  return {
    node: NodeServices.Node,
    services: (NodeServices.Services ?? []).toSorted((a, b) => (a.ID < b.ID ? -1 : 1)),
    // Ignore the output of the sidecar's "Listening" check. That check starts critical, and Portolan syncs the first
    // output of such a check immediately, while Consul delays it.
    checks: HealthChecks.map((check) => (check.Name.endsWith(' Listening') ? { ...check, Output: '' } : check))
      .filter(({ CheckID }) => CheckID !== 'serfHealth')
      .toSorted((a, b) => (a.CheckID < b.CheckID ? -1 : 1)),
  };
}

/** Removes node-specific values, so that two nodes can be compared. null and empty lists stay distinct. */
function comparable(
  record: CatalogView,
  { Node, Address, ID }: Pick<NodeIdentity, 'Node' | 'Address' | 'ID'>,
): unknown {
  const text = JSON.stringify(record, (key, value: unknown) => {
    if (key === 'CreateIndex' || key === 'ModifyIndex') return 0;
    // Mask the name of the failing check, because Consul names a random one if several aliased checks fail.
    return typeof value === 'string'
      ? value.replace(/^Aliased check ".*" failing: .*/, 'an aliased check fails')
      : value;
  });
  return JSON.parse(text.replaceAll(ID, '<id>').replaceAll(`"${Node}"`, '"<node>"').replaceAll(Address, '<address>'));
}

function indexesOf({ node, services, checks }: CatalogView): unknown {
  return {
    node: node?.ModifyIndex,
    services: services.map(({ ID, ModifyIndex }) => [ID, ModifyIndex]),
    checks: checks.map(({ CheckID, ModifyIndex }) => [CheckID, ModifyIndex]),
  };
}

/** Service and check definitions in config file syntax that cover every kind of definition. */
const definitions = {
  services: [
    { name: 'bare' },
    { name: 'tagged', id: 'tagged-1', tags: ['b', 'a'], port: 80, meta: { v: '1' } },
    { name: 'empty', tags: [], meta: {} },
    { name: 'addressed', address: '10.0.0.5', port: 81 },
    { name: 'named-address', address: 'somewhere.example', port: 82 },
    {
      name: 'networks',
      port: 83,
      address: '10.0.0.6',
      tagged_addresses: { wan: { address: '192.0.2.6', port: 8083 } },
      weights: { passing: 5, warning: 2 },
    },
    { name: 'tag-override', enable_tag_override: true, tags: ['own'] },
    { name: 'checked', check: { ttl: '1h', notes: 'why', status: 'passing' } },
    { name: 'checked-twice', tags: ['x'], checks: [{ ttl: '1h' }, { id: 'mine', name: 'my name', ttl: '1h' }] },
    { name: 'with-sidecar', port: 84, connect: { sidecar_service: {} } },
    { name: 'native', port: 85, connect: { native: true } },
    {
      name: 'proxy',
      kind: 'connect-proxy',
      port: 86,
      proxy: {
        destination_service_name: 'bare',
        config: { a: 1, b: { c: 'd' } },
        upstreams: [{ destination_name: 'tagged', local_bind_port: 9_191, config: { x: true } }],
      },
    },
    { name: 'gateway', kind: 'mesh-gateway', port: 87 },
  ],
  checks: [
    { id: 'node-ttl', name: 'of the node', ttl: '1h', notes: 'n' },
    // This alias check belongs to a service, because in Consul an alias check on the node would include its own status.
    { name: 'alias of bare', service_id: 'tagged-1', alias_service: 'bare' },
    { id: 'of-tagged', name: 'late', service_id: 'tagged-1', ttl: '1h' },
    { id: 'refused', name: 'refused', tcp: '127.0.0.1:1', interval: '1s', status: 'passing' },
  ],
};

/**
 * Requests that register services and checks through the HTTP API and then update them. They are sent to both agents.
 */
const registrations: readonly { readonly path: string; readonly body?: unknown }[] = [
  { path: '/v1/agent/service/register', body: { Name: 'api-bare' } },
  { path: '/v1/agent/service/register', body: { Name: 'api-empty', Tags: [], Meta: {}, TaggedAddresses: {} } },
  { path: '/v1/agent/service/register', body: { Name: 'api-null', Tags: null, Meta: null, TaggedAddresses: null } },
  {
    path: '/v1/agent/service/register',
    body: {
      Name: 'api-full',
      ID: 'api-1',
      Tags: ['z', 'y'],
      Port: 90,
      Address: '2001:db8::1',
      Meta: { k: 'v' },
      Weights: { Passing: 10, Warning: 3 },
      EnableTagOverride: true,
      Check: { TTL: '1h', Status: 'warning' },
    },
  },
  { path: '/v1/agent/check/register', body: { Name: 'api-check', TTL: '1h', Notes: 'a' } },
  { path: '/v1/agent/check/register', body: { ID: 'api-late', Name: 'late', ServiceID: 'api-1', TTL: '1h' } },
  { path: '/v1/agent/check/pass/api-check?note=fine' },
  { path: '/v1/agent/check/fail/service:api-1?note=broken' },
  { path: '/v1/agent/service/maintenance/api-bare?enable=true&reason=why' },
  { path: '/v1/agent/maintenance?enable=true' },
  { path: '/v1/agent/service/register', body: { Name: 'gone', Check: { TTL: '1h' } } },
  { path: '/v1/agent/service/deregister/gone' },
  { path: '/v1/agent/check/deregister/api-check' },
];

/**
 * How long a test waits for the Consul and Portolan agents to have equal catalog entries (ms). On a busy machine,
 * Consul can miss the first result of an aliased check, and polls again only after a minute.
 */
const equalLimitMs = 75_000;

describeWith('with Consul servers', { consul: realConsul() }, ({ consul }) => {
  const cluster = new RealCluster(consul, ports, { disable_coordinates: true, performance: { raft_multiplier: 3 } });
  const realId = identityOf('real', '127.0.0.114', '10000000-0000-4000-8000-000000000001');
  const ourId = identityOf('ours', '127.0.0.115', '10000000-0000-4000-8000-000000000002');
  let routing: TestRouter;
  let real: RealMember;
  let ours: OurAgent;
  const agents: OurAgent[] = [];
  const start = async (...args: Parameters<typeof openAgent>): Promise<OurAgent> => {
    const agent = openAgent(...args);
    agents.push(agent);
    await agent.start();
    return agent;
  };

  beforeAll(async () => {
    await cluster.startServers(['127.0.0.111', '127.0.0.112', '127.0.0.113']);
    routing = realRouter();
    for (const { server } of cluster.members) routing.router.addServer(server);
    // Consul can miss the first result of an alias check. A later result with the same status changes only the output,
    // which Consul by default syncs after several minutes.
    const settings = { node_id: realId.ID, check_update_interval: '0s', ...definitions };
    real = await cluster.startClient('real', realId.Address, settings);
    ours = await start(routing, ourId, definitions);
  }, 120_000);

  afterAll(async () => {
    await Promise.all(agents.map((agent) => agent.close()));
    routing.close();
    await cluster.close();
  });

  const writes = (agent: OurAgent): readonly string[] => agent.calls.filter((name) => name.endsWith('egister'));
  const both = async (): Promise<readonly [unknown, unknown]> => [
    comparable(await readCatalog(routing, 'real'), realId),
    comparable(await readCatalog(routing, 'ours'), ourId),
  ];
  /**
   * Makes Consul evaluate its alias checks now, by adding and removing a check of each aliased service. Otherwise it
   * notices changes of the node's checks only once a minute.
   */
  const refreshAliases = async (): Promise<void> => {
    for (const ServiceID of ['bare', 'with-sidecar']) {
      const body = JSON.stringify({ Name: 'temporary', ServiceID, TTL: '1h', Status: 'passing' });
      expect((await fetch(`${real.http}/v1/agent/check/register`, { method: 'PUT', body })).status).toBe(200);
      expect((await fetch(`${real.http}/v1/agent/check/deregister/temporary`, { method: 'PUT' })).status).toBe(200);
    }
  };
  const expectSame = async (): Promise<void> => {
    await refreshAliases();
    await waitUntil(
      'equal registrations',
      async () => {
        // Both catalogs can be equal before the first result of this check, and then differ until each has it.
        const { checks } = await readCatalog(routing, 'real');
        if (checks.find(({ CheckID }) => CheckID === 'refused')?.Status !== 'critical') return false;
        const [expected, actual] = await both();
        // The order of keys is ignored, because Consul encodes maps in random order.
        return isDeepStrictEqual(expected, actual);
      },
      equalLimitMs,
    ).catch(() => undefined);
    const [expected, actual] = await both();
    expect(actual).toEqual(expected);
  };

  test('definitions from files produce the same catalog entries as in Consul', expectSame, 2 * equalLimitMs);

  test(
    'definitions from the API produce the same catalog entries as in Consul',
    async () => {
      for (const { path, body } of registrations) {
        for (const url of [real.http, ours.url]) {
          const response = await fetch(url + path, {
            method: 'PUT',
            ...(body === undefined ? {} : { body: JSON.stringify(body) }),
          });
          expect([path, response.status, await response.text()]).toEqual([path, 200, '']);
        }
      }
      await expectSame();
    },
    2 * equalLimitMs,
  );

  test('full syncs do not rewrite unchanged entries', async () => {
    const listening = 'service:with-sidecar-sidecar-proxy:1';
    await waitUntil('the first result of every check', () => ours.state.checkRecords.get(listening)?.Output !== '');
    await ours.sync.syncChanges();
    const before = indexesOf(await readCatalog(routing, 'ours'));
    const sent = writes(ours).length;
    const lines = ours.lines.length;
    for (let round = 0; round < 3; round++) await ours.fullSync();
    expect(ours.lines.slice(lines).filter((line) => line.includes('Synced'))).toEqual([]);
    expect(writes(ours)).toHaveLength(sent);
    expect(indexesOf(await readCatalog(routing, 'ours'))).toEqual(before);
  });

  test('a restarted agent does not rewrite its unchanged node and services', async () => {
    const mine = identityOf('again', '127.0.0.116', '10000000-0000-4000-8000-000000000003');
    const first = await start(routing, mine, definitions);
    await waitUntil('the registrations', async () => (await readCatalog(routing, 'again')).services.length >= 13);
    await first.fullSync();
    await first.close();
    const second = await start(routing, mine, definitions);
    await waitUntil('the first full sync', () => second.calls.includes('Health.NodeChecks'));
    await second.fullSync();
    // Checks restart from their initial status, so only services and the node are compared.
    const again = second.lines.filter((line) => /^INFO Synced (?:service|node)/.test(line));
    expect(again).toEqual([]);
    await second.close();
  });

  test('a Consul agent that replaces a Portolan agent finds everything in sync', async () => {
    const mine = identityOf('successor', '127.0.0.117', '10000000-0000-4000-8000-000000000004');
    const { checks: _, ...services } = definitions;
    const agent = await start(routing, mine, services);
    await waitUntil('the registrations', async () => (await readCatalog(routing, 'successor')).services.length >= 13);
    await agent.fullSync();
    await agent.close();
    const { node, services: registered } = await readCatalog(routing, 'successor');
    const successor = await cluster.startClient('successor', mine.Address, { node_id: mine.ID, ...services });
    await waitUntil(
      () => `a full sync: ${successor.program.log.slice(-3000)}`,
      () => successor.program.log.includes('Service in sync'),
    );
    // Wait for the sync to end, because Consul syncs again after it learns of the leader.
    await waitUntil('the sync to end', () => /Node info in sync|Synced node info/.test(successor.program.log));
    const written = successor.program.log.match(/Synced service[^\n]*/g) ?? [];
    expect(written).toEqual([]);
    // Consul may rewrite the node, but with the values that the servers already have.
    const after = await readCatalog(routing, 'successor');
    expect([after.node, after.services]).toEqual([node, registered]);
  });

  describe('external changes to the catalog', () => {
    const register = (content: Settings): Promise<null> =>
      routing.router.caller.call('Catalog.Register', {
        Datacenter: 'dc1',
        Node: 'ours',
        Address: ourId.Address,
        SkipNodeUpdate: true,
        ...content,
      });

    test('the agent reverts an external change to the catalog', async () => {
      const before = comparable(await readCatalog(routing, 'ours'), ourId);
      await register({ Service: { Service: 'bare', ID: 'bare', Port: 99 } });
      await register({ Service: { Service: 'ghost', ID: 'ghost' } });
      await register({ Check: { CheckID: 'ghost-check', Name: 'ghost', Status: 'critical' } });
      await register({ Check: { CheckID: 'node-ttl', Name: 'of the node', Status: 'passing', Output: 'forged' } });
      await routing.router.caller.call('Catalog.Deregister', {
        Datacenter: 'dc1',
        Node: 'ours',
        ServiceID: 'tagged-1',
      });
      await ours.fullSync();
      expect(comparable(await readCatalog(routing, 'ours'), ourId)).toEqual(before);
    });

    test('the agent keeps externally changed tags of a service with EnableTagOverride', async () => {
      const service = { Service: 'tag-override', ID: 'tag-override', EnableTagOverride: true, TaggedAddresses: {} };
      await register({ Service: { ...service, Tags: ['theirs'], Weights: { Passing: 1, Warning: 1 } } });
      await ours.fullSync();
      const { services } = await readCatalog(routing, 'ours');
      expect(services.find(({ ID }) => ID === 'tag-override')).toMatchObject({ Tags: ['theirs'] });
      expect(ours.state.serviceRecords.get('tag-override')!.Tags).toEqual(['theirs']);
    });
  });

  test('a service that changes repeatedly during full syncs ends up in the catalog with its latest definition', async () => {
    const service = (port: number) => ({ name: 'busy', port });
    const options = { token: '', replaceExistingChecks: false, origin: 'api' } as const;
    for (let round = 0; round < 20; round++) {
      ours.sync.serversChanged();
      await ours.registry.registerService(service(1_000), options);
      await ours.registry.registerService(service(2_000 + round), options);
      await ours.registry.registerService(service(1_000), options);
    }
    await ours.sync.syncChanges();
    const { services } = await readCatalog(routing, 'ours');
    expect(services.find(({ ID }) => ID === 'busy')).toMatchObject({ Port: 1_000 });
    await ours.registry.deregisterService('busy');
    await ours.sync.syncChanges();
    expect((await readCatalog(routing, 'ours')).services.some(({ ID }) => ID === 'busy')).toBe(false);
  });

  test('local registrations succeed while all servers are down, and are synced afterwards', async () => {
    await Promise.all(cluster.members.slice(0, 3).map(({ program }) => program.kill()));
    const response = await fetch(`${ours.url}/v1/agent/service/register`, {
      method: 'PUT',
      body: JSON.stringify({ Name: 'meanwhile', Check: { TTL: '1h' } }),
    });
    expect(response.status).toBe(200);
    expect((await fetch(`${ours.url}/v1/agent/service/deregister/addressed`, { method: 'PUT' })).status).toBe(200);
    const unchanged = ours.state.serviceRecords.get('tagged-1');
    for (const member of cluster.members.slice(0, 3)) cluster.restart(member);
    await waitUntil(
      'the new registration',
      async () => {
        const { services } = await readCatalog(routing, 'ours').catch(() => ({ services: [] }));
        const ids = services.map(({ ID }) => ID);
        return ids.includes('meanwhile') && !ids.includes('addressed');
      },
      60_000,
    );
    expect(ours.state.serviceRecords.get('tagged-1')).toBe(unchanged);
  });
});

describeWith('with Consul servers that deny by default', { consul: realConsul() }, ({ consul }) => {
  const master = 'aaaaaaaa-0000-4000-8000-000000000001';
  const cluster = new RealCluster(
    consul,
    { server: 24_160, http: 24_161, serfLan: 24_162, serfWan: 24_163, dns: 24_164 },
    { acl: { enabled: true, default_policy: 'deny', tokens: { master } }, disable_coordinates: true },
  );
  const identity = identityOf('guarded', '127.0.0.119', '10000000-0000-4000-8000-000000000009');
  let routing: TestRouter;
  let agent: OurAgent;
  let web = '';

  const put = async (path: string, body: unknown): Promise<Readonly<Record<string, string>>> =>
    await waitUntil(`a response to ${path}`, async () => {
      const response = await fetch(cluster.members[0]!.http + path, {
        method: 'PUT',
        headers: { 'X-Consul-Token': master },
        body: JSON.stringify(body),
      });
      return response.ok && ((await response.json()) as Readonly<Record<string, string>>);
    });
  const services = async (): Promise<readonly string[]> => {
    const request = { Datacenter: 'dc1', Node: 'guarded', Token: master };
    const { NodeServices } = await routing.router.caller.call('Catalog.NodeServiceList', request);
    return (NodeServices.Services ?? []).map(({ ID }) => ID).toSorted();
  };
  const register = async (name: string, token: string): Promise<void> => {
    const definition = { name, checks: [{ ttlMs: 3_600_000 }] };
    await agent.registry.registerService(definition, { token, replaceExistingChecks: false, origin: 'api' });
    await agent.sync.syncChanges();
  };
  const warnings = (): readonly string[] => agent.lines.filter((line) => line.startsWith('WARN'));

  beforeAll(async () => {
    await cluster.startServers(['127.0.0.118']);
    await put('/v1/acl/policy', { Name: 'agent', Rules: 'node "guarded" { policy = "write" }' });
    await put('/v1/acl/policy', { Name: 'web', Rules: 'service "web" { policy = "write" }' });
    const own = await put('/v1/acl/token', { Policies: [{ Name: 'agent' }] });
    web = (await put('/v1/acl/token', { Policies: [{ Name: 'web' }] }))['SecretID']!;
    routing = realRouter();
    for (const { server } of cluster.members) routing.router.addServer(server);
    agent = openAgent(routing, identity, {}, { user: '', agent: own['SecretID']! });
    await agent.start();
  }, 120_000);

  afterAll(async () => {
    await agent.close();
    routing.close();
    await cluster.close();
  });

  test('the node is registered with the agent token, and a service with its own token', async () => {
    await register('web', web);
    expect(await services()).toEqual(['web']);
    expect(warnings()).toEqual([]);
  });

  test('a denied registration is logged once and does not block the others', async () => {
    await register('db', web);
    await register('cache', '00000000-0000-4000-8000-00000000dead');
    await register('plain', '');
    const denied = ['db', 'cache', 'plain'].map(
      (id) => `WARN Service registration blocked by ACLs service=${id} accessorID=some accessor`,
    );
    expect(warnings()).toEqual(denied);
    for (let round = 0; round < 2; round++) await agent.fullSync();
    expect(warnings()).toEqual(denied);
    expect(await services()).toEqual(['web']);
  });

  test('a denied service is registered once it has a valid token, and is deregistered with the agent token after its own token is deleted', async () => {
    await put('/v1/acl/policy', { Name: 'all', Rules: 'service_prefix "" { policy = "write" }' });
    const { SecretID: all = '', AccessorID } = await put('/v1/acl/token', { Policies: [{ Name: 'all' }] });
    await register('db', all);
    expect(await services()).toEqual(['db', 'web']);
    const headers = { 'X-Consul-Token': master };
    await fetch(`${cluster.members[0]!.http}/v1/acl/token/${AccessorID}`, { method: 'DELETE', headers });
    await agent.registry.deregisterService('db');
    await agent.registry.deregisterService('cache');
    await agent.sync.syncChanges();
    await agent.fullSync();
    expect(await services()).toEqual(['web']);
  });
});
