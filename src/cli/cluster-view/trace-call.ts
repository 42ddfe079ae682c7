/** Follows a call from this host: it resolves the name, reads the instances, and connects to each. */
import { type AgentClient, UnexpectedResponseError } from '../../api-client/index.ts';
import {
  belongsTo,
  hostPort,
  messageOf,
  portRulesOf,
  readServiceMeta,
  routeOf,
  routesByPort,
  splitServerAddress,
} from '../../lib/index.ts';
import type { Member, VirtualAddress, VirtualAddressesView } from '../../model/index.ts';
import { type DisplayedHealth, healthOf, type Instance, isDiscoverable } from '../../views/index.ts';
import { fetchHost, type Host, orMissing, ownReport } from '../host-view/index.ts';
import { type CalledName, dnsNameOf, parseCalledName } from './called-name.ts';
import { fetchName, type NamedCluster } from './fetch-cluster.ts';
import { type Connection, connectionsMax, lookUp, type Lookup, tryConnection } from './probes.ts';

export interface TracedInstance {
  readonly instance: Instance;
  readonly health: DisplayedHealth;
  /** The address and port to which calls from this host go. */
  readonly target: string;
  /** Whether this host sends calls to the instance. */
  readonly isUsed: boolean;
  /** Why a healthy instance gets no calls from this host, or "". */
  readonly excluded: string;
  /** Undefined if no connection was tried, as for a UDP port. */
  readonly connection: Connection | undefined;
}

export interface CallTrace {
  readonly called: CalledName;
  /** The local agent's host. It is undefined if the token lacks `agent:read`. */
  readonly host: Host | undefined;
  readonly dnsName: string;
  readonly lookup: Lookup | undefined;
  readonly virtualAddress: VirtualAddress | undefined;
  /** All that concerns the name, including instances with another tag or port. */
  readonly cluster: NamedCluster;
  /** Why the catalog cannot be read. The cluster is then empty. */
  readonly catalogError: string | undefined;
  readonly members: readonly Member[];
  readonly instances: readonly TracedInstance[];
}

const emptyCluster: NamedCluster = {
  nodes: [],
  instances: [],
  reports: [],
  reportsGap: '',
  serviceNames: [],
  isFiltered: false,
};

export async function traceCall(agent: AgentClient, text: string): Promise<CallTrace> {
  const host = await fetchHost(agent).catch((error: unknown) => {
    if (error instanceof UnexpectedResponseError && error.status === 403) return undefined;
    throw error;
  });
  const domain = host?.queryTarget.domain ?? 'consul';
  const called = parseCalledName(text, domain);
  const dc = called.datacenter === host?.datacenter ? undefined : called.datacenter;
  const isVirtual = !called.isDirect && host?.virtualAddresses !== undefined;
  const dnsName = dnsNameOf(called, isVirtual ? 'virtual' : 'service', domain);
  const [read, lookup, members] = await Promise.all([
    fetchName(agent, called.service, { dc, localReport: host && ownReport(host) }).catch((error: unknown) =>
      messageOf(error),
    ),
    // The first lookup of a name also creates its virtual address.
    host && /^[\w.-]+$/.test(dnsName) ? lookUp(dnsName, host.queryTarget) : undefined,
    dc === undefined ? agent.json<readonly Member[]>('GET', '/v1/agent/members') : [],
  ]);
  const [cluster, catalogError] = typeof read === 'string' ? [emptyCluster, read] : [read, undefined];
  const virtualAddress = isVirtual ? await readVirtualAddress(agent, called, dc ?? host.datacenter) : undefined;
  const selected = selectInstances(cluster.instances, called, isVirtual);
  const instances = await Promise.all(
    selected.map((instance, index) => traceInstance(instance, virtualAddress, index < connectionsMax)),
  );
  return { called, host, dnsName, lookup, virtualAddress, cluster, catalogError, members, instances };
}

async function readVirtualAddress(
  agent: AgentClient,
  { service, tag }: CalledName,
  datacenter: string,
): Promise<VirtualAddress | undefined> {
  const view = await orMissing(
    agent.json<VirtualAddressesView>('GET', '/v1/agent/virtual-addresses', { query: { service } }),
  );
  return view?.addresses.find((each) => each.tag === tag.toLowerCase() && each.datacenter === datacenter);
}

/** A virtual name also covers the services `NAME-PORT`, and the dialed port selects the instances with that container port. */
function selectInstances(
  all: readonly Instance[],
  { service, tag, port }: CalledName,
  isVirtual: boolean,
): readonly Instance[] {
  const name = { service: service.toLowerCase(), tag: tag.toLowerCase() };
  const named = all.filter(
    (each) => belongsTo(name, each) && (isVirtual || each.Service.Service.toLowerCase() === name.service),
  );
  if (!isVirtual || port === undefined) return named;
  const candidates = portRulesOf(name, named).map((rule, index) => ({ ...rule, instance: named[index]! }));
  return routeOf(
    routesByPort(
      candidates,
      (group) => group,
      () => false,
    ),
    port,
  ).map(({ instance }) => instance);
}

async function traceInstance(
  instance: Instance,
  virtualAddress: VirtualAddress | undefined,
  mayConnect: boolean,
): Promise<TracedInstance> {
  const { Node, Service, Checks } = instance;
  const health = healthOf(Checks, Service.ID);
  const route = virtualAddress?.instances?.find(({ node, id }) => node === Node.Node && id === Service.ID);
  const registered = { host: route?.address ?? (Service.Address || Node.Address), port: route?.port ?? Service.Port };
  const { host, port } = splitServerAddress(route?.target ?? '') ?? registered;
  const excluded = route?.excluded ?? '';
  const isUdp = readServiceMeta(Service.Meta).protocol === 'udp' || Service.ID.endsWith(':udp');
  return {
    instance,
    health,
    target: port === 0 ? host : hostPort(host, port),
    // A route to an unhealthy instance exists if it is the last resort.
    isUsed: excluded === '' && (route !== undefined || isDiscoverable(health.state)),
    excluded,
    connection: mayConnect && port > 0 && !isUdp && excluded === '' ? await tryConnection(host, port) : undefined,
  };
}
