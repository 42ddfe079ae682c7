/** Follows a call: it reads the name's instances, connects to each from this host, and makes the call from a container. */
import { type AgentClient, UnexpectedResponseError } from '../../../api-client/index.ts';
import { ipFamily, messageOf, readServiceMeta } from '../../../lib/index.ts';
import {
  type Member,
  memberMetaKeys,
  type Node,
  type VirtualAddress,
  type VirtualAddressesView,
} from '../../../model/index.ts';
import { fetchHost, type Host, orMissing, ownReport } from '../../host-view/index.ts';
import { type DeadResolver, findDeadResolvers } from '../dead-resolvers.ts';
import { fetchName, type NamedCluster } from '../fetch-cluster.ts';
import { connectionsMax, lookUp, type Lookup } from '../probes.ts';
import { type Attempt, dial, type NameResult } from './call-probe.ts';
import { type CalledName, dnsNameOf, parseCalledName } from './called-name.ts';
import { type Caller, chooseCaller } from './callers.ts';
import {
  accessContainers,
  type ContainerAccess,
  type ContainerOptions,
  isOnHostOf,
  type Untested,
} from './container-path.ts';
import { fullNameMeaning, meaningOf, type NameMeaning } from './name-meaning.ts';
import {
  connectToEach,
  isConnectable,
  type SelectedInstance,
  selectInstances,
  type TracedInstance,
} from './trace-instances.ts';

/** The maximum number of a name's ports that are dialed if the user has named none. */
const portsMax = 8;

/** The call that was made from a container. */
export interface ContainerCall extends NameResult, Pick<ContainerAccess, 'agentResolver' | 'containers' | 'networks'> {
  /** Undefined for a new container on the default bridge. */
  readonly caller: Caller | undefined;
  readonly resolvers: readonly string[];
  readonly isResolvConfDenied: boolean;
  readonly hostsWithoutLargePackets: readonly string[];
  /** Without `-from`, the test covers one container, but this mistake is visible in the settings of the others. */
  readonly deadResolvers: readonly DeadResolver[];
}

export interface CallTrace {
  /** For a short name, its service is `PROJECT-NAME`. */
  readonly called: CalledName;
  readonly meaning: NameMeaning;
  /** The local agent's host. It is undefined if the token lacks `agent:read`. */
  readonly host: Host | undefined;
  /** The full name, which this host has looked up. */
  readonly dnsName: string;
  readonly isVirtual: boolean;
  readonly lookup: Lookup | undefined;
  readonly virtualAddress: VirtualAddress | undefined;
  /** All that concerns the name, including instances with another tag or port. */
  readonly cluster: NamedCluster;
  /** Why the catalog cannot be read. The cluster is then empty. */
  readonly catalogError: string | undefined;
  readonly members: readonly Member[];
  readonly revokedNodes: readonly string[];
  readonly instances: readonly TracedInstance[];
  /** The container ports of the name's instances, whichever port was dialed. */
  readonly namedPorts: readonly number[];
  /** The connections from this host to the addresses of the name. */
  readonly hostAttempts: readonly Attempt[];
  readonly containerCall: ContainerCall | Untested;
  /** The value of `-from`. */
  readonly from: string | undefined;
}

const emptyCluster: NamedCluster = {
  nodes: [],
  instances: [],
  reports: [],
  reportsGap: '',
  serviceNames: [],
  isFiltered: false,
  problemsByNode: new Map(),
};

export async function traceCall(agent: AgentClient, text: string, options: ContainerOptions): Promise<CallTrace> {
  const host = await fetchHost(agent).catch((error: unknown) => {
    if (error instanceof UnexpectedResponseError && error.status === 403) return undefined;
    throw error;
  });
  const domain = host?.queryTarget.domain ?? 'consul';
  const parsed = withNameOfAddress(parseCalledName(text, domain), host);
  const dc = parsed.datacenter === host?.datacenter ? undefined : parsed.datacenter;
  const [access, members, revokedNodes] = await Promise.all([
    accessContainers(agent, host, options),
    dc === undefined ? agent.json<readonly Member[]>('GET', '/v1/agent/members') : [],
    readRevokedNodes(agent),
  ]);
  const { called, meaning, cluster, catalogError } = await readName(agent, parsed, { dc, host, access });

  const isVirtual =
    host === undefined ? called.kind === 'virtual' : called.kind !== 'service' && host.virtualAddresses !== undefined;
  const dnsName = dnsNameOf(called, isVirtual ? 'virtual' : 'service', domain);
  // The first lookup of a name also creates its virtual address.
  const lookup = host && /^[\w.-]+$/.test(dnsName) ? await lookUp(dnsName, host.queryTarget) : undefined;
  const { project } = meaning;
  const virtualAddress =
    isVirtual && host ? await readVirtualAddress(agent, called, dc ?? host.datacenter, project) : undefined;
  const selected = selectInstances(cluster.instances, { ...called, project, isVirtual }, virtualAddress);
  const known = { called, meaning, dnsName, isVirtual, cluster };
  const ports = dialedPorts(known, selected);
  const isDialed = selected.some(({ isUsed }) => isUsed) && host !== undefined && isOnHostOf(host);
  const [instances, hostAttempts, containerCall] = await Promise.all([
    connectToEach(selected),
    isDialed ? dial(lookup?.addresses ?? [], ports) : [],
    'reason' in access ? access : callFromContainer(access, known, selected, ports),
  ]);
  const { from } = options;
  const namedPorts = portsOf(
    selectInstances(cluster.instances, { ...called, project, isVirtual, port: undefined }, virtualAddress),
  );
  return {
    ...known,
    host,
    lookup,
    virtualAddress,
    catalogError,
    members,
    revokedNodes,
    instances,
    namedPorts,
    hostAttempts,
    containerCall,
    from,
  };
}

/** Many error messages show only the address that the name has resolved to. */
function withNameOfAddress(called: CalledName, host: Host | undefined): CalledName {
  const known = host?.virtualAddresses?.find(({ address }) => address === called.host);
  return known === undefined ? called : { ...parseCalledName(known.name, host!.queryTarget.domain), port: called.port };
}

async function readRevokedNodes(agent: AgentClient): Promise<readonly string[]> {
  const query = { stale: true, 'node-meta': `${memberMetaKeys.revoked}:true` };
  // A catalog that cannot be read is reported when the instances are read.
  const nodes = await agent.json<readonly Node[]>('GET', '/v1/catalog/nodes', { query }).catch(() => []);
  return nodes.map((node) => node.Node);
}

async function readName(
  agent: AgentClient,
  called: CalledName,
  {
    dc,
    host,
    access,
  }: { readonly dc: string | undefined; readonly host: Host | undefined; readonly access: ContainerAccess | Untested },
): Promise<Pick<CallTrace, 'called' | 'meaning' | 'cluster' | 'catalogError'>> {
  const scope = { dc, localReport: host && ownReport(host) };
  try {
    const cluster = await fetchName(agent, called.service, scope);
    const named = 'reason' in access ? undefined : access.named;
    const local = (host?.containers ?? [])
      .filter(({ startedAt }) => startedAt !== '')
      .map(({ compose }) => compose?.project);
    const meaning =
      called.kind === undefined && host?.virtualAddresses !== undefined
        ? meaningOf(called.service, cluster, host.virtualAddresses, named ? { named: named.project } : { local })
        : fullNameMeaning;
    if (meaning.project === undefined) return { called, meaning, cluster, catalogError: undefined };
    const service = `${meaning.project}-${called.service}`;
    return {
      called: { ...called, service },
      meaning,
      cluster: await fetchName(agent, service, scope),
      catalogError: undefined,
    };
  } catch (error) {
    return { called, meaning: fullNameMeaning, cluster: emptyCluster, catalogError: messageOf(error) };
  }
}

/** A short name gets its address only when a container looks it up. Until then, its full name has the same targets. */
async function readVirtualAddress(
  agent: AgentClient,
  { service, tag }: CalledName,
  datacenter: string,
  project: string | undefined,
): Promise<VirtualAddress | undefined> {
  const view = await orMissing(
    agent.json<VirtualAddressesView>('GET', '/v1/agent/virtual-addresses', { query: { service } }),
  );
  const own = view?.addresses.filter((each) => each.tag === tag.toLowerCase() && each.datacenter === datacenter) ?? [];
  return own.find((each) => each.project === project) ?? own.find((each) => each.project === undefined);
}

type KnownName = Pick<CallTrace, 'called' | 'meaning' | 'dnsName' | 'isVirtual' | 'cluster'>;

/** Without a port, a `.service` name is tested at its instances' own ports, as by a client that reads SRV records. */
function dialedPorts({ called, isVirtual }: KnownName, selected: readonly SelectedInstance[]): readonly number[] {
  const used = selected.filter(({ isUsed }) => isUsed);
  if (used.length > 0 && !used.some(isConnectable)) return [];
  // The port of a name such as `web:80` says nothing about the published port that its `.service` name needs.
  if (!isVirtual && called.kind !== 'service') return [];
  if (called.port !== undefined) return [called.port];
  return isVirtual ? portsOf(used).slice(0, portsMax) : [];
}

/** A name that Docker or a search domain resolves is dialed at the typed port, whatever the instances have registered. */
function portsOfTypedName({ port }: CalledName, used: readonly SelectedInstance[]): readonly number[] {
  return port === undefined || (used.length > 0 && !used.some(isConnectable)) ? [] : [port];
}

function portsOf(selected: readonly SelectedInstance[]): readonly number[] {
  const ports = selected.map(
    ({ instance: { Service } }) => readServiceMeta(Service.Meta).containerPort || Service.Port,
  );
  return [...new Set(ports)].sort((a, b) => a - b);
}

async function callFromContainer(
  { agentResolver, named, containers, networks, probe }: ContainerAccess,
  { called, meaning: { project }, dnsName, isVirtual, cluster }: KnownName,
  selected: readonly SelectedInstance[],
  ports: readonly number[],
): Promise<ContainerCall | Untested> {
  const instanceIds = new Set(cluster.instances.map(({ Service }) => readServiceMeta(Service.Meta).container));
  const name = project === undefined ? dnsName : called.host;
  const caller = named ?? chooseCaller(containers, { name, project, agentResolver: agentResolver!, instanceIds });
  // The named container first tries the name as it was typed, which Docker or a search domain may resolve.
  const names =
    project !== undefined && caller !== undefined ? [name] : [...new Set([...(named ? [called.host] : []), dnsName])];
  const used = selected.filter(({ isUsed }) => isUsed);
  const targets =
    isVirtual || ports.length > 0
      ? []
      : used
          .filter(isConnectable)
          .slice(0, connectionsMax)
          .map(({ endpoint }) => endpoint);
  const onNodes = used.filter(({ instance, endpoint }) => endpoint.host === instance.Node.Address);
  const hosts = [...new Set(onNodes.map(({ endpoint }) => endpoint.host))].filter((host) => ipFamily(host) === 4);
  const typedPorts = named === undefined ? [] : portsOfTypedName(called, used);
  const dialed = names.map((each) => ({
    name: each,
    ports: each !== dnsName && ports.length === 0 ? typedPorts : ports,
  }));
  const others = named === undefined ? containers.filter(({ id }) => id !== caller?.id) : [];
  const [result, deadResolvers] = await Promise.all([
    probe(caller, { names: dialed, targets, hosts, agentResolver, isRouted: used.length > 0 }),
    findDeadResolvers({ containers: others, networks, ownResolvers: [] }),
  ]);
  if ('reason' in result) return result;
  const call = result.names.find(({ addresses }) => addresses.length > 0) ?? result.names.at(-1)!;
  // The instances' own ports stand in for the call only if it could not be made.
  const attempts = call.attempts.length > 0 ? call.attempts : result.targets;
  const { resolvers, isResolvConfDenied, hostsWithoutLargePackets } = result;
  return {
    ...call,
    attempts,
    caller,
    resolvers,
    isResolvConfDenied,
    hostsWithoutLargePackets,
    deadResolvers,
    agentResolver,
    containers,
    networks,
  };
}
