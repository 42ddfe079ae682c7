/** Reads what the local agent and the catalog know about a name. */
import { type AgentClient, orMissing } from '../../../api-client/index.ts';
import { ipFamily, messageOf } from '../../../base/lib/index.ts';
import {
  baseNameOf,
  mayBelongTo,
  reportOfContainers,
  type VirtualAddress,
  type VirtualAddressesView,
} from '../../../base/model/index.ts';
import { containerOfInstance } from '../../../views/index.ts';
import { fetchName, type NamedCluster } from '../../cluster-view/index.ts';
import { type Host, ownReport } from '../../host-view/index.ts';
import { suggestion } from '../../typo-suggestion.ts';
import type { Lookup, ProbeSystem } from '../probe/system.ts';
import { type CalledName, dnsNameOf, isBareName } from './called-name.ts';
import type { Caller } from './callers.ts';
import { withInternalNetwork } from './internal-networks.ts';
import { fullNameMeaning, meaningOf, type NameMeaning } from './name-meaning.ts';
import { isUdpInstance, portsOf, type SelectedInstance, selectInstances } from './select-instances.ts';

export interface KnownName {
  /** For a short name, its service is `PROJECT-NAME`. */
  readonly called: CalledName;
  readonly meaning: NameMeaning;
  /** All that concerns the name, including instances with another tag or port. */
  readonly cluster: NamedCluster;
  /** Why the catalog cannot be read. The cluster is then empty. */
  readonly catalogError: string | undefined;
  /** The local agent's host. It is undefined if the token lacks `agent:read`. */
  readonly host: Host | undefined;
  /** The full name, and the agent's response to this host. */
  readonly dnsName: string;
  readonly agentLookup: Lookup | undefined;
  readonly isVirtual: boolean;
  /** Whether the cluster has only the instances of the containers that the user has named. */
  readonly isRestricted: boolean;
  readonly virtualAddress: VirtualAddress | undefined;
  readonly selected: readonly SelectedInstance[];
  /** The container ports of the name's instances, whichever port was dialed. */
  readonly namedPorts: readonly number[];
  /** The full names of the service itself, and of similar and related services. */
  readonly fullNames: readonly string[];
}

interface Scope {
  /** Another datacenter. */
  readonly dc: string | undefined;
  readonly host: Host | undefined;
  readonly containerIds: ReadonlySet<string> | undefined;
  readonly named: Caller | undefined;
}

const emptyCluster: NamedCluster = {
  nodes: [],
  instances: [],
  reports: [],
  reportsGap: '',
  uncertainty: '',
  serviceNames: [],
  isFiltered: false,
  problemsByNode: new Map(),
};

export const domainOf = (host: Host | undefined): string => host?.queryTarget.domain ?? 'consul';
export const firstLabelOf = (name: string): string => name.split('.')[0]!;

export async function readName(
  agent: AgentClient,
  system: ProbeSystem,
  parsed: CalledName,
  scope: Scope,
): Promise<KnownName> {
  const { dc, host } = scope;
  const read = await readCatalog(agent, parsed, scope);
  const cluster = scope.containerIds ? clusterOfContainers(read.cluster, scope.containerIds) : read.cluster;
  const called = withProtocol(read.called, cluster);
  const { project } = read.meaning;
  const hasVirtualNames = host === undefined ? called.kind === 'virtual' : host.virtualAddresses !== undefined;
  const isVirtual = hasVirtualNames && called.kind !== 'service' && !(isBareName(parsed) && called.scheme === 'udp');
  const dnsName = dnsNameOf(called, isVirtual ? 'virtual' : 'service', domainOf(host));
  // The first lookup of a name also creates its virtual address.
  const agentLookup = await askAgent(system, host, dnsName);
  const request = { query: { service: called.service } };
  const view =
    isVirtual && host
      ? await orMissing(agent.json<VirtualAddressesView>('GET', '/v1/agent/virtual-addresses', request))
      : undefined;
  const own = view?.addresses.filter(
    (it) => it.tag === called.tag.toLowerCase() && it.datacenter === (dc ?? host?.datacenter),
  );
  // A short name gets its address only when a container looks it up. Until then, its full name has the same targets.
  const virtualAddress = own?.find((it) => it.project === project) ?? own?.find((it) => it.project === undefined);
  const select = (port: number | undefined): readonly SelectedInstance[] =>
    selectInstances(cluster.instances, { ...called, project, isVirtual, port }, virtualAddress);
  const namedPorts = portsOf(select(undefined));
  const localNode = dc === undefined ? host?.name : undefined;
  const { reports } = cluster;

  const nameOf = (service: string): string => ((hasVirtualNames && baseNameOf(service)) || service).toLowerCase();
  const similar = suggestion(firstLabelOf(called.service), cluster.serviceNames.map(nameOf)) ?? [];
  const services = [similar, cluster.instances.map(({ Service }) => nameOf(Service.Service))].flat();
  const suffix = `${hasVirtualNames ? 'virtual' : 'service'}.${domainOf(host)}`;
  const fullNames = [...(namedPorts.length > 0 ? [dnsName] : []), ...services.map((name) => `${name}.${suffix}`)];
  return {
    ...read,
    called,
    cluster,
    isRestricted: scope.containerIds !== undefined,
    host,
    dnsName,
    agentLookup,
    isVirtual,
    virtualAddress,
    selected: select(called.port).map((each) => withInternalNetwork(each, { reports, localNode, system })),
    namedPorts,
    fullNames,
  };
}

/** A name without a port whose instances all use UDP gets no TCP connection. */
function withProtocol(called: CalledName, { instances }: NamedCluster): CalledName {
  const own = instances.filter(({ Service }) => mayBelongTo(called.service, Service.Service));
  const isImplied = (called.port ?? called.scheme) === undefined && own.length > 0 && own.every(isUdpInstance);
  return isImplied ? { ...called, scheme: 'udp' } : called;
}

function clusterOfContainers(cluster: NamedCluster, ids: ReadonlySet<string>): NamedCluster {
  const reports = cluster.reports.map((report) => reportOfContainers(report, ids));
  const instances = cluster.instances.filter(({ Node, Service }) => {
    const report = reports.find(({ node }) => node === Node.Node);
    return containerOfInstance(Service, report) !== undefined;
  });
  return { ...cluster, reports, instances };
}

async function readCatalog(
  agent: AgentClient,
  called: CalledName,
  { dc, host, named }: Scope,
): Promise<Pick<KnownName, 'called' | 'meaning' | 'cluster' | 'catalogError'>> {
  const scope = { dc, localReport: host && ownReport(host) };
  try {
    const cluster = await fetchName(agent, called.service, scope);
    const local = (host?.containers ?? []).filter((it) => it.startedAt !== '').map(({ compose }) => compose?.project);
    const meaning =
      called.kind === undefined && host?.virtualAddresses !== undefined
        ? meaningOf(called.service, cluster, host.virtualAddresses, named ? { named: named.project } : { local })
        : fullNameMeaning;
    if (meaning.project === undefined) return { called, meaning, cluster, catalogError: undefined };
    const service = `${meaning.project}-${called.service}`;
    const ofProject = await fetchName(agent, service, scope);
    return { called: { ...called, service }, meaning, cluster: ofProject, catalogError: undefined };
  } catch (error) {
    return { called, meaning: fullNameMeaning, cluster: emptyCluster, catalogError: messageOf(error) };
  }
}

/** Returns undefined if the address of the agent's DNS server is unknown. */
export async function askAgent(system: ProbeSystem, host: Host | undefined, name: string): Promise<Lookup | undefined> {
  const { host: address = '', dnsPort: port = 0 } = host?.queryTarget ?? {};
  const server = address === 'localhost' ? '127.0.0.1' : address.replaceAll(/^\[|\]$/g, '');
  return port === 0 || ipFamily(server) === 0 ? undefined : await system.query(name, { host: server, port });
}
