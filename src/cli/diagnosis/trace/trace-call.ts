/** Observes a call: it connects to the name's instances from this host, and makes the call from a container. */
import type { AgentClient } from '../../../api-client/index.ts';
import { inNetwork, ipFamily, type ProbeRecord } from '../../../base/lib/index.ts';
import { baseNameOf, type Member, memberMetaKeys, type Node, readServiceMeta } from '../../../base/model/index.ts';
import { type Finding, isNodeDown } from '../../../views/index.ts';
import type { Host } from '../../host-view/index.ts';
import { suggestion } from '../../typo-suggestion.ts';
import { type DeadResolver, findDeadResolvers } from '../dead-resolvers.ts';
import { explainDownNodes } from '../down-nodes.ts';
import { isConnected, probeCall, type ProbeRequest, type ProbeResult } from '../probe/call-probe.ts';
import { withoutRecordedCalls } from '../probe/marked-connection.ts';
import { type Attempt, connectionsMax, type Lookup, type ProbeSystem } from '../probe/system.ts';
import { type CalledName, isOutsideName, parseCalledName } from './called-name.ts';
import { type Caller, chooseCaller, hasRoute, type LocalContainer, mentions, sharedNetworks } from './callers.ts';
import {
  accessContainers,
  type ContainerAccess,
  isOnHostOf,
  type TraceOptions,
  type Untested,
} from './container-path.ts';
import { askForRecord } from './evidence.ts';
import { connectToEach, type TracedInstance, unusedPortsOf } from './instance-connections.ts';
import { isInternalService, isOutOfReach } from './internal-networks.ts';
import type { LoggedErrors } from './logged-errors.ts';
import { admits, isPrivate } from './private-access.ts';
import { askAgent, domainOf, firstLabelOf, type KnownName, readName } from './read-name.ts';
import { containerPortOf, isConnectable, portsOf } from './select-instances.ts';
import { containerAt, examineTarget, type Target } from './targets.ts';

/** The maximum number of a name's ports that are dialed if the user has named none. */
const portsMax = 8;
/** The maximum number of names that are looked up as alternatives. */
const alternativesMax = 10;

interface Test extends ProbeResult {
  /** The name that was resolved. */
  readonly name: string;
  /** Either the containers, or the reason why the call was made from the host. */
  readonly access?: ContainerAccess;
  readonly untested?: Untested;
  /** It is also undefined for a new container on the default bridge. */
  readonly caller?: Caller | undefined;
  /** Without `-from`, the test covers one container, but this mistake is visible in the settings of the others. */
  readonly deadResolvers?: readonly DeadResolver[];
}

export interface CallTrace extends KnownName, Test {
  /** The value of `-from`. */
  readonly from: string | undefined;
  readonly instances: readonly TracedInstance[];
  /** The ports that were skipped, because the user has named none and nothing listens on them. */
  readonly unusedPorts: readonly number[];
  /** What this host has recorded of the container's failed connection. */
  readonly callerRecord: ProbeRecord | undefined;
  /** After an open connection, the recent errors of the caller that the user has named. */
  readonly loggedErrors: LoggedErrors | undefined;
  readonly downNodes: readonly Finding[];
  readonly revokedNodes: readonly string[];
  /** The connection that is explained: a failed one if there is one, and preferably one with IPv4. */
  readonly attempt: Attempt | undefined;
  readonly target: Target;
  /** The same connection or lookup on this host, where that tells whether the container is the cause. */
  readonly hostAttempt: Attempt | undefined;
  readonly hostLookup: Lookup | undefined;
  /** It is read from the kernel, because the agent reports it only after some seconds. */
  readonly isForwardingOff: boolean;
}

export interface Call {
  /** The local agent's host. It is undefined if the token lacks `agent:read`. */
  readonly host: Host | undefined;
  readonly called: CalledName;
  /** Restricts the test to the instances of these containers. */
  readonly containerIds?: ReadonlySet<string>;
}

export async function traceCall(agent: AgentClient, call: Call, options: TraceOptions): Promise<CallTrace> {
  const { from, system } = options;
  const { host, containerIds } = call;
  const parsed = withNameOfAddress(call.called, host);
  const dc = parsed.datacenter === host?.datacenter ? undefined : parsed.datacenter;
  const query = { stale: true, 'node-meta': `${memberMetaKeys.revoked}:true` };
  const [containers, members, revoked] = await Promise.all([
    accessContainers(host, options),
    dc === undefined ? agent.json<readonly Member[]>('GET', '/v1/agent/members') : [],
    // A catalog that cannot be read is reported when the instances are read.
    agent.json<readonly Node[]>('GET', '/v1/catalog/nodes', { query }).catch(() => []),
  ]);
  const known = await readName(agent, system, parsed, {
    dc,
    host,
    containerIds,
    named: 'reason' in containers ? undefined : containers.named,
  });
  const { selected, cluster } = known;
  const down = cluster.nodes.filter(
    ({ Node, Checks }) => isNodeDown(Checks) && selected.some((it) => it.instance.Node.Node === Node),
  );
  const isOnHostNetwork =
    host !== undefined && isOnHostOf(host, system) && ('reason' in containers || containers.isOnHostNetwork);
  const canMark = isOnHostNetwork && known.isVirtual && (known.agentLookup?.addresses.length ?? 0) > 0;
  const localNode = isOnHostNetwork ? host.name : undefined;
  const connections = connectToEach(selected, { system, agent, reports: cluster.reports, dc, localNode, canMark });
  // They are found first, because the agent would report a call to such a port as a failure.
  const mayHaveUnused = known.called.port === undefined && portsOf(selected).length > 1;
  const unusedPorts = (mayHaveUnused ? unusedPortsOf(await connections) : []).filter(
    (port) => !isConfigured(port, known, containers),
  );
  const tested = {
    ...known,
    selected: selected.filter((it) => !unusedPorts.includes(containerPortOf(it.instance.Service))),
  };
  const [traced, downNodes, test] = await Promise.all([
    connections,
    explainDownNodes(system, down, members),
    'reason' in containers ? callFromHost(system, tested, containers) : callFromContainer(system, tested, containers),
  ]);
  const instances = traced.filter((it) => !unusedPorts.includes(it.target.port));

  const { name, lookup, attempts, access, caller } = test;
  const attempt =
    attempts.find((it) => !isConnected(it) && ipFamily(it.host) === 4) ?? attempts.find(isConnected) ?? attempts[0];
  const address = attempt?.host ?? lookup.addresses[0];
  const target: Target =
    address === undefined || isClusterAddress(address, known, test)
      ? { kind: 'cluster', name, port: 0 }
      : await examineTarget(address, attempt, { system, agent, members, localNode: host?.name, access, caller });
  const isUnexplained =
    attempt?.result !== 'connected' && instances.every((it) => !it.isUsed || it.attempt?.result === 'connected');
  const isCompared =
    access?.isOnHostNetwork === true && (target.kind === 'outside' || (target.kind === 'cluster' && isUnexplained));
  const callerRecord =
    isCompared || (access && target.kind === 'host') ? await askForRecord(agent, localNode, attempt) : undefined;
  const isFailedNeighbor = target.kind === 'neighbor' && isOnHostNetwork && attempt?.result !== 'connected';
  const onHostSystem = withoutRecordedCalls(
    system,
    instances.some((it) => it.isUsed) ? undefined : virtualRangeOf(host),
  );
  const hostAttempt = attempt && (isCompared || isFailedNeighbor) ? await onHostSystem.connect(attempt) : undefined;
  const hostLookup = access && lookup.error && isOutsideName(known.called) ? await system.resolve(name) : undefined;
  const isForwardingOff = isCompared && (await system.readFile('/proc/sys/net/ipv4/ip_forward'))?.trim() === '0';
  const loggedErrors =
    access?.named && attempts.some(isConnected) ? await access.readErrors(access.named.name) : undefined;
  const onHost = { hostAttempt, hostLookup, isForwardingOff, callerRecord, loggedErrors };
  const revokedNodes = revoked.map((node) => node.Node);
  return { ...tested, ...test, from, instances, unusedPorts, downNodes, revokedNodes, attempt, target, ...onHost };
}

/** Returns whether the configuration of the container of `-from` has both the name and this port. */
function isConfigured(port: number, { called, dnsName }: KnownName, containers: ContainerAccess | Untested): boolean {
  const caller = 'reason' in containers ? undefined : containers.named;
  return (
    caller !== undefined && mentions(caller, String(port)) && [called.host, dnsName].some((it) => mentions(caller, it))
  );
}

/** Many error messages show only the address that the name has resolved to. */
function withNameOfAddress(called: CalledName, host: Host | undefined): CalledName {
  const known = host?.virtualAddresses?.find(({ address }) => address === called.host);
  const { port, scheme } = called;
  return known === undefined ? called : { ...parseCalledName(known.name, domainOf(host)), port, scheme };
}

/** Returns whether the user asks about a service, and not about a name that only the caller's resolver can judge. */
export const isService = ({ called, meaning, namedPorts, cluster }: KnownName): boolean =>
  (called.kind ?? meaning.project) !== undefined || namedPorts.length > 0 || (cluster.nodes.length > 0 && !called.port);

function requestFor(name: string, known: KnownName): ProbeRequest {
  const { called, dnsName, isVirtual, selected, fullNames, host, isRestricted } = known;
  const used = selected.filter(({ isUsed }) => isUsed);
  const isFull = name === dnsName;
  const isUdp = called.scheme === 'udp' || (isFull && used.length > 0 && !used.some(isConnectable));
  // A call to the name would reach another container than the one in question.
  const own = isVirtual ? portsOf(used.length > 0 || isRestricted ? used : selected).slice(0, portsMax) : [];
  const ports = called.port === undefined ? own : [called.port];
  // A direct connection to a private port fails by design, so it is made only if the caller would make it too.
  const isDirect = called.kind === 'service' || (host !== undefined && !isVirtual);
  const direct = used.filter((it) => isConnectable(it) && (isDirect || !isPrivate(it)));
  return {
    name,
    // The port of a name such as `web:80` says nothing about the published port that its `.service` name needs.
    ports: isUdp || (isFull && !isVirtual && called.kind !== 'service') ? [] : ports,
    // A client that reads SRV records connects to the instances' own ports.
    targets: (isUdp || !isFull ? [] : direct).slice(0, connectionsMax).map((it) => it.endpoint),
    refusedRange: used.length === 0 ? virtualRangeOf(host) : undefined,
    hosts: [],
    agentResolver: undefined,
    agentName: `consul.service.${domainOf(host)}`,
    alternatives: [...new Set(fullNames)].filter((each) => each !== name).slice(0, alternativesMax),
  };
}

async function callFromHost(system: ProbeSystem, known: KnownName, untested: Untested): Promise<Test> {
  const { called, dnsName, host } = known;
  const name = isService(known) || !isOutsideName(called) ? dnsName : called.host;
  // The agent's DNS server may listen on another address than its HTTP API, so its silence proves nothing.
  const query = async (each: string): Promise<Lookup> =>
    (known.agentLookup?.error === 'no response' ? undefined : await askAgent(system, host, each)) ?? { addresses: [] };
  const request = requestFor(name, known);
  const outOfReach = known.selected.filter((it) => it.isUsed && isOutOfReach(it)).map(({ endpoint }) => endpoint);
  // A connection to the name could go to an instance that this host cannot reach, so only the others are dialed.
  const canDialName = host !== undefined && isOnHostOf(host, system) && outOfReach.length === 0;
  const ports = name === dnsName && !canDialName ? [] : request.ports;
  const targets = request.targets.filter((endpoint) => !outOfReach.includes(endpoint));
  const resolve = name === dnsName ? query : (each: string) => system.resolve(each);
  return { ...(await probeCall({ ...system, query, resolve }, { ...request, ports, targets })), name, untested };
}

async function callFromContainer(system: ProbeSystem, known: KnownName, access: ContainerAccess): Promise<Test> {
  const { agentResolver, named, containers, networks } = access;
  const { called, dnsName, cluster, selected } = known;
  const { project } = known.meaning;
  const instanceIds = new Set(cluster.instances.map(({ Service }) => readServiceMeta(Service.Meta).container));
  const wanted = isService(known) && project === undefined ? dnsName : called.host;
  // A denial is intended, so the test uses a caller that every private instance admits.
  const restricted = known.isVirtual ? selected.filter((it) => it.isUsed && isPrivate(it)) : [];
  const isPermitted = (container: LocalContainer | undefined): boolean =>
    restricted.every((it) => admits(it, container));
  const candidates =
    restricted.length === 0
      ? containers
      : containers.filter((it) => isPermitted(it) && (hasRoute(it) || mentions(it, wanted)));
  const caller =
    named ?? chooseCaller(candidates, { name: wanted, project, agentResolver: agentResolver!, instanceIds });
  if (caller === undefined && !isPermitted(undefined)) {
    const reason = 'no likely caller on this host is on a network of the private port';
    return callFromHost(system, known, { reason, isExpected: false });
  }
  // The failure of an arbitrary caller would show only the intended isolation.
  if (caller?.isKnownCaller !== true && isInternalService(selected))
    return callFromHost(system, known, { reason: 'the service is on an internal network', isExpected: false });
  const neighbors = containers.filter((it) => caller && it.id !== caller.id && sharedNetworks(caller, it).length > 0);
  // `doctor db` asks about the service. With a port or such a neighbor, the name comes from the caller's configuration.
  const isNeighbor = neighbors.some(({ dnsNames }) => dnsNames.includes(called.host.toLowerCase()));
  const isTyped = named && (called.port !== undefined || isNeighbor || known.namedPorts.length === 0);
  const name = isTyped ? called.host : project !== undefined && caller === undefined ? dnsName : wanted;

  const own = namesOfProject(known, caller, neighbors);
  const fullNames = [suggestion(firstLabelOf(called.host), own) ?? [], known.fullNames, own].flat();
  const onNodes = selected.filter(
    ({ isUsed, instance, endpoint }) => isUsed && endpoint.host === instance.Node.Address,
  );
  const hosts = [...new Set(onNodes.map(({ endpoint }) => endpoint.host))].filter((host) => ipFamily(host) === 4);
  const others = named === undefined ? containers.filter(({ id }) => id !== caller?.id) : [];
  // If the agent has no address on the bridge, nothing else explains the failure of the caller's own resolver.
  const examined = named !== undefined && agentResolver === undefined && access.isOnHostNetwork ? [named] : others;
  const [result, deadResolvers] = await Promise.all([
    access.probe(caller, { ...requestFor(name, { ...known, fullNames }), hosts, agentResolver }),
    findDeadResolvers(system, { containers: examined, networks, ownResolvers: [] }),
  ]);
  return 'reason' in result ? callFromHost(system, known, result) : { ...result, name, access, caller, deadResolvers };
}

function namesOfProject(
  { cluster }: KnownName,
  caller: Caller | undefined,
  neighbors: readonly LocalContainer[],
): string[] {
  const prefix = `${caller?.project}-`;
  const services = cluster.serviceNames.filter((name) => name.startsWith(prefix));
  return [
    ...services.map((it) => (baseNameOf(it) ?? it).slice(prefix.length)),
    ...neighbors.map((it) => it.dnsNames[0]!),
  ];
}

const virtualRangeOf = (host: Host | undefined): string | undefined =>
  host?.virtualAddresses && (host.settings['virtualAddresses.range'] as string | undefined);

function isClusterAddress(address: string, known: KnownName, { name, lookup, access, isInHostsFile }: Test): boolean {
  const { host, dnsName, isVirtual, agentLookup, selected } = known;
  if (name !== dnsName && containerAt(address, access?.containers ?? []) !== undefined) return false;
  const hasHostName = selected.some(({ isUsed, endpoint }) => isUsed && ipFamily(endpoint.host) === 0);
  // The resolver has followed the alias for that host name.
  if (hasHostName && name === dnsName && !isVirtual && !isInHostsFile) return true;
  const range = virtualRangeOf(host);
  if (inNetwork(address, range ?? '') || agentLookup?.addresses.includes(address) === true) return true;
  return (
    (!isVirtual || !lookup.addresses.includes(address)) && selected.some(({ endpoint }) => endpoint.host === address)
  );
}
