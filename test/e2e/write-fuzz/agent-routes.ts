/** Inputs for the routes below `/v1/agent/` and for events. */
import { managementToken } from '../../helpers/fuzz/credentials.ts';
import { type Context, encodePart, type Input, route, type Route } from './input.ts';
import { allBehaviours, promptBehaviours } from './targets.ts';
import { pin } from './values.ts';

export const statuses = ['passing', 'warning', 'critical'];

/**
 * Returns the fields that select the type of a check. Every target address is that of a local mock server, and `pin`
 * keeps it from being mutated.
 */
export function checkType(c: Context): Record<string, unknown> {
  const { targets } = c.fixtures;
  const address = targets.address(c.pick(allBehaviours));
  const timing = { Interval: c.chance(0.1) ? '1s' : '1h', Timeout: '200ms' };
  const tls = c.some({ TLSSkipVerify: true, TLSServerName: 'example.test' });
  const http = () => ({
    HTTP: pin(`${c.chance(0.9) ? 'http' : 'https'}://${address}/${c.mostly('health')}`),
    ...c.some({ Method: 'POST', Header: { 'X-Test': ['a'] }, Body: 'body', DisableRedirects: true }),
    ...timing,
    ...tls,
  });
  const ttl = () => ({ TTL: '1h' });
  return c.pick<() => Record<string, unknown>>([
    ...[http, http, http, ttl, ttl, ttl],
    () => ({ TCP: pin(address), TCPUseTLS: c.chance(0.3), ...timing, ...tls }),
    () => ({ GRPC: pin(`${address}/${c.mostly('health')}`), GRPCUseTLS: c.chance(0.3), ...timing, ...tls }),
    () => ({ H2PING: pin(address), H2PingUseTLS: c.chance(0.3), ...timing, ...tls }),
    () => ({ UDP: pin(targets.udpAddress), ...timing }),
    () => ({ AliasService: c.name('service'), ...c.some({ AliasNode: c.name('node') }) }),
  ])();
}

function check(c: Context): Record<string, unknown> {
  return {
    ...checkType(c),
    ...c.some({ Notes: 'notes', Status: c.pick(statuses), OutputMaxSize: 100, DeregisterCriticalServiceAfter: '1h' }),
    ...c.some({ SuccessBeforePassing: 1, FailuresBeforeWarning: 1, FailuresBeforeCritical: 2 }, 0.2),
  };
}

function proxy(c: Context): Record<string, unknown> {
  const upstream = (at: number) => ({
    DestinationName: `upstream${at}`,
    LocalBindPort: 9000 + at,
    ...c.some({ DestinationType: 'prepared_query', Datacenter: 'dc2', LocalBindAddress: '127.0.0.2' }),
    ...c.some({ Config: { value: c.freeValue() }, MeshGateway: { Mode: 'local' } }),
  });
  return {
    DestinationServiceName: c.name('service'),
    ...c.some({ DestinationServiceID: c.name('id'), LocalServicePort: 80, MeshGateway: { Mode: 'remote' } }),
    ...c.some({ Config: { value: c.freeValue() }, Upstreams: c.list(2, upstream) }),
    ...c.some({ Expose: { Paths: [{ Path: '/a', ListenerPort: 1, LocalPathPort: 2, Protocol: 'http' }] } }),
  };
}

/** The fields that agent and catalog registrations share. The agent never connects to the address of a service. */
export function serviceFields(c: Context): Record<string, unknown> {
  const Ports = c.list(3, (at) => ({ Name: `port${at}`, Port: 8080 + at, Default: at === 0 }));
  return {
    ...(c.chance(0.15) ? { Ports } : { Port: 8080 }),
    ...c.some(
      { Address: c.pick(['127.0.0.9', '::1', 'web.example.test']), Tags: ['a', 'b'], Meta: { key: 'value' } },
      0.6,
    ),
    ...c.some({ Weights: { Passing: 2, Warning: 1 }, EnableTagOverride: true }),
    ...c.some({ SocketPath: '/nonexistent', Locality: { Region: 'region', Zone: 'zone' } }, 0.1),
  };
}

export function serviceKind(c: Context): Record<string, unknown> {
  const addresses = c.some({ TaggedAddresses: { wan: { Address: '127.0.0.8', Port: 1 } } });
  if (c.chance(0.65)) return { ...addresses, ...c.some({ Connect: { Native: true } }, 0.1) };
  if (c.chance(0.6)) return { ...addresses, Kind: 'connect-proxy', Proxy: proxy(c) };
  return { ...addresses, Kind: c.pick(['mesh-gateway', 'terminating-gateway', 'ingress-gateway']) };
}

export function serviceReads(name: unknown): { http: { path: string }[]; dns: string[] } {
  const encoded = encodePart(String(name));
  const prefixes = ['health/service', 'health/connect', 'health/checks', 'catalog/service', 'catalog/gateway-services'];
  return {
    http: prefixes.map((prefix) => ({ path: `/v1/${prefix}/${encoded}` })),
    dns: [
      ...['service', 'connect', 'service.port1.port'].map((kind) => `${String(name)}.${kind}.consul`),
      `a.${String(name)}.service.consul`,
    ],
  };
}

function registerService(c: Context): Input {
  // The sidecar always gets a TTL check, because its default TCP check would connect to a port that is not a mock.
  const sidecar = { Checks: pin([{ TTL: '1h' }]), ...c.some({ Port: 7000, Tags: ['a'], Proxy: proxy(c) }) };
  const body: Record<string, unknown> = {
    ID: c.name('id'),
    Name: c.name('service'),
    ...serviceFields(c),
    ...(c.chance(0.15) ? { Connect: { SidecarService: sidecar } } : serviceKind(c)),
    ...c.some(
      { Check: check(c), Checks: c.list(2, () => ({ ...check(c), ...c.some({ CheckID: c.name('check') }) })) },
      0.3,
    ),
    // This script check cannot run anything, because script checks are off and the program does not exist.
    ...c.some({ Check: pin({ Args: ['/nonexistent/portolan-fuzz'], Interval: '1h' }) }, 0.01),
  };
  return {
    body,
    query: c.some({ 'replace-existing-checks': 'true' }, 0.7),
    accepted: () => {
      const { ID, Name } = body;
      c.remember('service', ID);
      const { http, dns } = serviceReads(Name);
      const matches = (text: string): boolean => !c.owns(Name) || text.includes(`"Service":"${Name}"`);
      const own = c.owns(ID) ? [{ path: `/v1/agent/service/${ID}`, mustExist: true, matches }] : [];
      return { http: [...own, c.pick(http)], dns };
    },
  };
}

function registerCheck(c: Context): Input {
  const isTtl = c.chance(0.4);
  const body = {
    ID: isTtl ? c.name('ttl') : c.name('check'),
    Name: 'check',
    ...(isTtl ? { TTL: '1h', ...c.some({ OutputMaxSize: 100 }) } : check(c)),
    ...c.some({ ServiceID: c.known('service') }, 0.2),
  };
  return {
    body,
    accepted: () => {
      c.remember(isTtl ? 'ttl' : 'check', body.ID);
      return { http: [{ path: `/v1/agent/checks?filter=${encodePart(`CheckID == "${c.name('check')}"`)}` }] };
    },
  };
}

const maintenance = (c: Context) => ({ enable: c.mostly(c.pick(['true', 'false'])), reason: c.string('reason') });
const ttlUpdate = (c: Context): Input => ({ suffix: c.mostly(c.known('ttl')), query: { note: c.string('note') } });

export const agentRoutes: readonly Route[] = [
  route('PUT /v1/agent/service/register', 12, registerService),
  route('PUT /v1/agent/service/deregister/', 3, (c) => ({ suffix: c.mostly(c.take('service')) })),
  route('PUT /v1/agent/service/maintenance/', 2, (c) => ({
    suffix: c.mostly(c.known('service')),
    query: maintenance(c),
  })),
  route('PUT /v1/agent/check/register', 7, registerCheck),
  route('PUT /v1/agent/check/deregister/', 3, (c) => ({ suffix: c.mostly(c.take('check')) })),
  route('PUT /v1/agent/check/pass/', 2, ttlUpdate),
  route('PUT /v1/agent/check/warn/', 2, ttlUpdate),
  route('PUT /v1/agent/check/fail/', 2, ttlUpdate),
  route('PUT /v1/agent/check/update/', 2, (c) => ({
    suffix: c.mostly(c.known('ttl')),
    body: { Status: c.pick(statuses), Output: c.string('output') },
  })),
  route('PUT /v1/agent/maintenance', 1, (c) => ({ query: maintenance(c) })),
  route('PUT /v1/agent/reload', 0.2, (c) => ({ body: c.string() })),
  {
    ...route('PUT /v1/agent/force-leave/', 0.5, (c) => ({
      suffix: c.mostly(c.name('node')),
      query: c.some({ prune: '' }),
    })),
    neverAccepted: 'there is no other member',
  },
  route('PUT /v1/agent/token/', 1, (c) =>
    // The agent token and the default token are only ever set to a valid token, because anti-entropy needs both.
    c.chance(0.2)
      ? { suffix: c.pick(['default', 'agent']), body: { Token: pin(managementToken) } }
      : { suffix: c.pick(['replication', 'agent_master', `x${c.string()}`]), body: { Token: 'token' } },
  ),
  route('POST /v1/agent/connect/authorize', 2, (c) => ({
    body: {
      Target: c.name('service'),
      ClientCertURI: `spiffe://${c.random.uuid()}.consul/ns/default/dc/dc1/svc/${c.name('service')}`,
      ClientCertSerial: '01:02',
    },
  })),
  route('PUT /v1/event/fire/', 2, (c) => ({
    suffix: c.mostly('deploy'),
    query: c.some({ node: c.mostly('.*'), service: c.mostly('.*'), tag: c.mostly('a') }),
    body: c.string('payload'),
    accepted: () => ({ http: [{ path: '/v1/event/list?name=deploy' }] }),
  })),
  {
    ...route('PUT /v1/agent/join/', 0.5, (c) => ({
      suffix: c.fixtures.targets.address(c.pick(promptBehaviours)),
      query: c.some({ wan: c.mostly('1') }),
    })),
    neverAccepted: 'the mocks are not agents',
  },
  {
    ...route('PUT /v1/agent/leave', 0.5, (c) => ({ token: c.random.uuid(), body: c.string() })),
    neverAccepted: 'it would stop the agent, so the token is unknown',
  },
];
