/** Selects the instances that a call may reach, by the rules of the kernel's table. */
import { hostPort, splitServerAddress } from '../../../base/lib/index.ts';
import {
  belongsTo,
  portRulesOf,
  readServiceMeta,
  routeOf,
  routesByPort,
  type VirtualAddress,
} from '../../../base/model/index.ts';
import { type DisplayedHealth, healthOf, type Instance, isDiscoverable } from '../../../views/index.ts';
import type { Endpoint } from '../probe/system.ts';

export interface SelectedInstance {
  readonly instance: Instance;
  readonly health: DisplayedHealth;
  /** The address and port to which calls from this host go. */
  readonly endpoint: Endpoint;
  /** Whether this host sends the call to the instance. */
  readonly isUsed: boolean;
  readonly isLastResort: boolean;
  /** Why a healthy instance gets no calls from this host, or "". */
  readonly excluded: string;
  /** Set if the instance is registered with its address on an internal network. */
  readonly internalNetwork?: InternalNetwork;
}

interface InternalNetwork {
  readonly name: string;
  /** Whether it is a bridge of another host. A network of this host with the same name or subnet is a different one. */
  readonly isRemote: boolean;
  /** Whether this command has an address on it. A host has none in the gateway mode `isolated`, or on an overlay. */
  readonly isReachable: boolean;
}

interface Selector {
  readonly service: string;
  readonly tag: string;
  readonly project: string | undefined;
  readonly port: number | undefined;
  readonly isVirtual: boolean;
}

export const endpointText = ({ host, port }: Endpoint): string => (port === 0 ? host : hostPort(host, port));

/** Returns the instances that get the call, and those that would get it if they were usable. */
export function selectInstances(
  all: readonly Instance[],
  { service, tag, project, port, isVirtual }: Selector,
  virtualAddress: VirtualAddress | undefined,
): readonly SelectedInstance[] {
  const name = { service: service.toLowerCase(), tag: tag.toLowerCase(), project };
  // Only a virtual name covers the services `NAME-PORT`.
  const named = all.filter(
    (it) => belongsTo(name, it) && (isVirtual || it.Service.Service.toLowerCase() === name.service),
  );
  const described = named.map((instance) => describeInstance(instance, virtualAddress));
  if (!isVirtual) return withoutRepeatedTasks(described);
  if (port === undefined) return withoutRepeatedTasks(withoutUnusedServices(described));
  const candidates = portRulesOf(name, named).map((rule, index) => ({ ...rule, ...described[index]! }));
  type Candidate = (typeof candidates)[number];
  const reached = (choose: (group: readonly Candidate[]) => readonly Candidate[]): ReadonlySet<Candidate> =>
    new Set(
      routeOf(
        routesByPort(candidates, choose, ({ isLastResort }) => isLastResort),
        port,
      ),
    );
  const used = reached((group) => group.filter(({ isUsed }) => isUsed));
  const possible = reached((group) => group);
  const selected = candidates
    .filter((each) => used.has(each) || possible.has(each))
    .map((each) => ({ ...each, isUsed: used.has(each) }));
  return withoutRepeatedTasks(selected);
}

/** A call without a port tests all ports of a virtual name. An unused one matters only if the name has no other. */
function withoutUnusedServices(selected: readonly SelectedInstance[]): readonly SelectedInstance[] {
  const used = new Set(selected.flatMap(({ instance, health }) => (health.isUnused ? [] : instance.Service.Service)));
  return used.size === 0 ? selected : selected.filter(({ instance }) => used.has(instance.Service.Service));
}

/** The virtual name of an ECS family covers both a task's service `FAMILY-PORT` and its alias `FAMILY`. */
function withoutRepeatedTasks(selected: readonly SelectedInstance[]): readonly SelectedInstance[] {
  const metas = selected.map(({ instance }) => readServiceMeta(instance.Service.Meta));
  const withService = new Set(metas.filter((meta) => !meta.isOptionalAlias).map(({ container }) => container));
  return selected.filter((_, index) => !(metas[index]!.isOptionalAlias && withService.has(metas[index]!.container)));
}

function describeInstance(instance: Instance, virtualAddress: VirtualAddress | undefined): SelectedInstance {
  const { Node, Service, Checks } = instance;
  const health = healthOf(Checks, Service.ID);
  const routes = virtualAddress?.instances ?? undefined;
  const route = routes?.find(({ node, id }) => node === Node.Node && id === Service.ID);
  const registered = { host: route?.address ?? (Service.Address || Node.Address), port: route?.port ?? Service.Port };
  const isHealthy = isDiscoverable(health.state);
  const isMissing = isHealthy && routes !== undefined && route === undefined;
  const excluded = isMissing
    ? "The agent does not list it as healthy. It may be new, have a warning with dns_config.only_passing, or be hidden from the agent's DNS token."
    : (route?.excluded ?? '');
  return {
    instance,
    health,
    endpoint: splitServerAddress(route?.target ?? '') ?? registered,
    // A route to an unhealthy instance exists if it is the last resort.
    isUsed: excluded === '' && (route !== undefined || isHealthy),
    isLastResort: route?.isLastResort === true,
    excluded,
  };
}

/** Returns whether a TCP connection can test the instance. */
export function isConnectable({ instance, endpoint, excluded }: SelectedInstance): boolean {
  return endpoint.port > 0 && !isUdpInstance(instance) && excluded === '';
}

export const isUdpInstance = ({ Service }: Instance): boolean =>
  readServiceMeta(Service.Meta).protocol === 'udp' || Service.ID.endsWith(':udp');

export const containerPortOf = ({ Meta, Port }: Instance['Service']): number =>
  readServiceMeta(Meta).containerPort || Port;

export function portsOf(selected: readonly SelectedInstance[]): readonly number[] {
  return [...new Set(selected.map(({ instance }) => containerPortOf(instance.Service)))].sort((a, b) => a - b);
}
