/** Decides once what is at the other end of a connection, and reads what it listens on. */
import type { AgentClient } from '../../../api-client/index.ts';
import {
  inRange,
  type ListeningSockets,
  parseSocketTables,
  socketTablePaths,
  unreadSockets,
} from '../../../base/lib/index.ts';
import { type Member, type NodeService, readServiceMeta } from '../../../base/model/index.ts';
import { isConnected, isRejected } from '../probe/call-probe.ts';
import type { Attempt, ProbeSystem } from '../probe/system.ts';
import type { LocalContainer } from './callers.ts';
import type { ContainerAccess } from './container-path.ts';
import { askForSockets, type ObservedSockets, observeSockets } from './evidence.ts';
import { containerPortOf } from './select-instances.ts';

export interface Target {
  /** `cluster` is a virtual or a registered address, `self` the caller's loopback, and `neighbor` a local container. */
  readonly kind: 'cluster' | 'self' | 'neighbor' | 'host' | 'outside';
  readonly name: string;
  /** The port on which it would have to listen. */
  readonly port: number;
  /** Undefined if it is not known to be a container. */
  readonly container?:
    | {
        readonly name: string;
        readonly image?: string;
        readonly state?: string;
        readonly startedAt: string | undefined;
        readonly services?: readonly { readonly containerPort: string }[];
      }
    | undefined;
  readonly sockets?: ObservedSockets | undefined;
  /** Why the sockets of an instance were not requested, as a clause. */
  readonly unreadReason?: string;
  /** The service whose private port was dialed at its host's address. */
  readonly privateService?: NodeService;
}

export const listensOn = ({ sockets }: Target, port: number): boolean =>
  sockets?.listeners.some((it) => it.protocol === 'tcp' && it.port === port) === true;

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
  /** The name of this host's node, if it is known. */
  readonly localNode: string | undefined;
  /** Undefined if the call was made from the host. */
  readonly access: ContainerAccess | undefined;
  readonly caller: LocalContainer | undefined;
}

/** Examines an address that is not the cluster's. */
export async function examineTarget(
  address: string,
  attempt: Attempt | undefined,
  { system, agent, members, localNode, access, caller }: Surroundings,
): Promise<Target> {
  const [port, isRead] = [attempt?.port ?? 0, attempt !== undefined];
  const inContainer = async (kind: Target['kind'], container: LocalContainer, own = port): Promise<Target> => {
    const sockets =
      isRead && container.state === 'running'
        ? await observeSockets(system, () => access!.readSockets(container, own))
        : undefined;
    return { kind, name: container.name, port: own, container, sockets };
  };
  const isLoopback = inRange(address, 'loopback', 'unspecified');
  if (isLoopback && access !== undefined && caller?.owner.HostConfig?.NetworkMode !== 'host')
    return caller === undefined ? { kind: 'self', name: address, port } : inContainer('self', caller);
  const neighbor = containerAt(address, access?.containers ?? []);
  if (neighbor !== undefined) return inContainer('neighbor', neighbor);
  const isOwn = system.interfaces().some((each) => each.address === address);
  const isLocal = isLoopback || isOwn || access?.gateways.includes(address) === true;
  const isFromHost = access === undefined || caller?.owner.HostConfig?.NetworkMode === 'host';
  // A host's own programs reach its private ports directly.
  const ownNode = isFromHost ? undefined : localNode;
  const node = isLocal ? ownNode : members.find(({ Addr }) => Addr === address)?.Name;
  const hasFailed = attempt !== undefined && !isConnected(attempt);
  const service = hasFailed && node !== undefined ? await serviceAtPort(agent, node, port) : undefined;
  if (service !== undefined && readServiceMeta(service.Meta).privateTo !== undefined)
    return { kind: isLocal ? 'host' : 'outside', name: service.Service, port, privateService: service };
  if (!isLocal) {
    if (isRejected(attempt) && node !== undefined) return serviceOnNode(agent, node, port, service);
    return { kind: 'outside', name: address, port, sockets: unreadSockets('it is outside of the cluster') };
  }

  const readOwn = async (): Promise<ListeningSockets> => {
    const tables = isRead ? await Promise.all(socketTablePaths.map((path) => system.readFile(path))) : [];
    return parseSocketTables(tables.join('\n'), port);
  };
  const sockets =
    access?.isOnHostNetwork === false
      ? unreadSockets("this command does not run on the host's network")
      : await observeSockets(system, readOwn);
  // A port that Docker publishes only on loopback refuses the connection before it reaches the container.
  const isLoopbackOnly = sockets.listeners.some((it) => it.port === port && inRange(it.address, 'loopback'));
  const publisher = access?.containers.find((container) => publishedPortOf(container, port) !== undefined);
  if (publisher === undefined || (isLoopbackOnly && !isLoopback))
    return { kind: 'host', name: 'the host', port, sockets };
  return inContainer('host', publisher, publishedPortOf(publisher, port));
}

async function serviceAtPort(agent: AgentClient, node: string, port: number): Promise<NodeService | undefined> {
  const listed = await agent
    .json<{ readonly Services: readonly NodeService[] | null } | null>('GET', `/v1/catalog/node-services/${node}`)
    .catch(() => null);
  return listed?.Services?.find(({ Port }) => Port === port);
}

async function serviceOnNode(
  agent: AgentClient,
  node: string,
  port: number,
  service: NodeService | undefined,
): Promise<Target> {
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
