/** Decides once what is at the other end of a connection, and reads what it listens on after a refusal. */
import type { AgentClient } from '../../../api-client/index.ts';
import {
  inRange,
  type ListeningSockets,
  messageOf,
  parseSocketTables,
  readServiceMeta,
  socketTablePaths,
  unreadSockets,
} from '../../../lib/index.ts';
import type { Member, NodeService, ReceivedHostReport } from '../../../model/index.ts';
import { containerOfInstance, isNodeDown } from '../../../views/index.ts';
import { dial, isRejected } from '../probe/call-probe.ts';
import { type Attempt, connectionsMax, type ProbeSystem } from '../probe/system.ts';
import type { LocalContainer } from './callers.ts';
import type { ContainerAccess } from './container-path.ts';
import { containerPortOf, isConnectable, type SelectedInstance } from './select-instances.ts';

/** The maximum number of instances whose sockets are read. An agent reads as many at once. */
const socketReadsMax = 4;
/** The time limit for reading them, in ms. It exceeds that of the agent's query. */
const socketsTimeoutMs = 15_000;

export interface Target {
  /** `cluster` is a virtual or a registered address, `self` the caller's loopback, and `neighbor` a local container. */
  readonly kind: 'cluster' | 'self' | 'neighbor' | 'host' | 'outside';
  readonly name: string;
  /** The port on which it would have to listen. */
  readonly port: number;
  /** Undefined if it is not known to be a container. */
  readonly container?:
    | { readonly name: string; readonly image?: string; readonly startedAt: string | undefined }
    | undefined;
  readonly sockets?: ListeningSockets | undefined;
}

export interface TracedInstance extends SelectedInstance {
  /** The connection from this host. Undefined if none was tried, as for a UDP port. */
  readonly attempt: Attempt | undefined;
  readonly target: Target;
}

async function askForSockets(agent: AgentClient, node: string, { ID, Meta }: NodeService): Promise<ListeningSockets> {
  if (readServiceMeta(Meta).container === undefined) return unreadSockets('it is not registered from a container');
  const request = { query: { node, 'service-id': ID }, timeoutMs: socketsTimeoutMs };
  return await agent
    .json<ListeningSockets>('GET', '/v1/internal/ui/listeners', request)
    .catch((error: unknown) => unreadSockets(messageOf(error)));
}

export function connectToEach(
  system: ProbeSystem,
  agent: AgentClient,
  instances: readonly SelectedInstance[],
  { reports, dc }: { readonly reports: readonly ReceivedHostReport[]; readonly dc: string | undefined },
): Promise<readonly TracedInstance[]> {
  const hasUsed = instances.some(({ isUsed }) => isUsed);
  let reads = 0;
  const read = async (node: string, service: NodeService): Promise<ListeningSockets> =>
    dc === undefined ? await askForSockets(agent, node, service) : unreadSockets('it is in another datacenter');
  const trace = async (each: SelectedInstance, index: number): Promise<TracedInstance> => {
    const { Node, Service, Checks } = each.instance;
    const attempt = index < connectionsMax && isConnectable(each) ? await dial(system, each.endpoint) : undefined;
    const isRead = isRejected(attempt) && (each.isUsed || !hasUsed) && !isNodeDown(Checks) && reads++ < socketReadsMax;
    const sockets = isRead ? await read(Node.Node, Service) : undefined;
    const report = reports.find(({ node }) => node === Node.Node);
    const container = containerOfInstance(Service, report);
    const name = container?.name ?? Service.ID;
    return { ...each, attempt, target: { kind: 'cluster', name, port: containerPortOf(Service), container, sockets } };
  };
  return Promise.all(instances.map(trace));
}

export function containerAt(address: string, containers: readonly LocalContainer[]): LocalContainer | undefined {
  const addressesOf = ({ owner }: LocalContainer): readonly (string | undefined)[] =>
    Object.values(owner.NetworkSettings?.Networks ?? {}).flatMap((it) => [it?.IPAddress, it?.GlobalIPv6Address]);
  return containers.find(
    (container) => container.id === container.owner.Id && addressesOf(container).includes(address),
  );
}

/** Returns the container's own port, if it publishes that port of the host. */
export function publishedPortOf({ owner }: LocalContainer, port: number): number | undefined {
  const ports = Object.entries(owner.NetworkSettings?.Ports ?? {}).filter(([key]) => key.endsWith('/tcp'));
  const [key] = ports.find(([, bindings]) => bindings?.some(({ HostPort }) => Number(HostPort) === port)) ?? [];
  return key === undefined ? undefined : Number.parseInt(key, 10);
}

interface Surroundings {
  readonly system: ProbeSystem;
  readonly agent: AgentClient;
  readonly members: readonly Member[];
  /** Undefined if the call was made from the host. */
  readonly access: ContainerAccess | undefined;
  readonly caller: LocalContainer | undefined;
}

/** Examines an address that is not the cluster's. */
export async function examineTarget(
  address: string,
  attempt: Attempt | undefined,
  { system, agent, members, access, caller }: Surroundings,
): Promise<Target> {
  const [port, isRead] = [attempt?.port ?? 0, isRejected(attempt)];
  const inContainer = async (kind: Target['kind'], container: LocalContainer, own = port): Promise<Target> => {
    const sockets = isRead && container.state === 'running' ? await access!.readSockets(container, own) : undefined;
    return { kind, name: container.name, port: own, container, sockets };
  };
  const isLoopback = inRange(address, 'loopback', 'unspecified');
  if (isLoopback && access !== undefined && caller?.owner.HostConfig?.NetworkMode !== 'host')
    return caller === undefined ? { kind: 'self', name: address, port } : inContainer('self', caller);
  const neighbor = containerAt(address, access?.containers ?? []);
  if (neighbor !== undefined) return inContainer('neighbor', neighbor);
  const isOwn = system.interfaces().some((each) => each.address === address);
  if (!isLoopback && !isOwn && access?.gateways.includes(address) !== true) {
    const node = isRead ? members.find(({ Addr }) => Addr === address)?.Name : undefined;
    if (node !== undefined) return serviceOnNode(agent, node, port);
    return { kind: 'outside', name: address, port, sockets: unreadSockets('it is outside of the cluster') };
  }

  const tables = isRead ? await Promise.all(socketTablePaths.map((path) => system.readFile(path))) : [];
  const sockets =
    access?.isOnHostNetwork === false
      ? unreadSockets("this command does not run on the host's network")
      : parseSocketTables(tables.join('\n'), port);
  // A port that Docker publishes only on loopback refuses the connection before it reaches the container.
  const isLoopbackOnly = sockets.listeners.some((it) => it.port === port && inRange(it.address, 'loopback'));
  const publisher = access?.containers.find((container) => publishedPortOf(container, port) !== undefined);
  if (publisher === undefined || (isLoopbackOnly && !isLoopback))
    return { kind: 'host', name: 'the host', port, sockets };
  return inContainer('host', publisher, publishedPortOf(publisher, port));
}

async function serviceOnNode(agent: AgentClient, node: string, port: number): Promise<Target> {
  const listed = await agent
    .json<{ readonly Services: readonly NodeService[] | null } | null>('GET', `/v1/catalog/node-services/${node}`)
    .catch(() => null);
  const service = listed?.Services?.find(({ Port }) => Port === port);
  if (service === undefined)
    return {
      kind: 'outside',
      name: node,
      port,
      sockets: unreadSockets('none of its services is registered with that port'),
    };
  const sockets = await askForSockets(agent, node, service);
  return {
    kind: 'outside',
    name: `the service ${service.Service} on ${node}`,
    port: containerPortOf(service),
    sockets,
  };
}
