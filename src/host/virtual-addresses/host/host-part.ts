/** Derives the host's part of the table from a snapshot: its bridges, its real networks and the ports of its containers. */
import type { Route } from '../../environment/index.ts';
import { type HostSnapshot, unknownRun } from '../../host-model/index.ts';
import type { ContainerPort } from '../../../base/interfaces/index.ts';
import { type Cidr, cidrContains } from '../../../base/lib/index.ts';
import { isInterfaceName } from '../../../base/model/index.ts';
import { networkPrefixMin } from '../ipv4.ts';
import type { FilterState } from './docker-filter.ts';

/** How the kernel reaches a container port. With `proxy`, Docker's userland proxy passes connections on from the published port. */
export type PortPath =
  | { readonly kind: 'direct' | 'proxy'; readonly port: ContainerPort }
  | { readonly kind: 'none'; readonly port: ContainerPort; readonly reason: string };

/** What the agent has found out and configured outside of the table. */
export interface Preparation {
  readonly range: Cidr;
  /** The ports for whose containers Docker's filter and the bridge table are ready. */
  readonly ports: readonly ContainerPort[];
  /** Whether the kernel accepts the rules for containers. */
  readonly hasRules: boolean;
  readonly passage: FilterState['passage'];
  readonly hasUserlandProxy: boolean;
}

export interface HostPart {
  readonly routes: readonly Route[];
  /** The routes that overlap the range. Their addresses must not be used for names. */
  readonly realNetworks: readonly Route[];
  /** The bridges whose containers may connect. */
  readonly bridges: readonly string[];
  /** The paths by service ID. It omits the containers for which the host is not yet prepared. */
  readonly paths: ReadonlyMap<string, PortPath>;
}

export const emptyPart: HostPart = { routes: [], realNetworks: [], bridges: [], paths: new Map() };

/** @param previous the last result, which saves a pass over routes that have not changed. */
export function hostPartOf(
  { routes, bridges, ports }: HostSnapshot,
  preparation: Preparation,
  previous: HostPart,
): HostPart {
  const { range } = preparation;
  const overlapsRange = ({ destination }: Route): boolean =>
    destination.prefixLength >= networkPrefixMin &&
    (cidrContains(range, destination.network) || cidrContains(destination, range.network));
  // A service ID changes with `docker rename`, so the host is prepared for a run, or for an interface if that is unknown.
  const interfaceOf = ({ address, hardwareAddress }: ContainerPort): string => `${address} ${hardwareAddress}`;
  const runs = new Set(preparation.ports.map((port) => (port.run === unknownRun ? interfaceOf(port) : port.run)));
  const prepared = ports.filter((port) => runs.has(port.run) || runs.has(interfaceOf(port)));
  return {
    routes,
    realNetworks: routes === previous.routes ? previous.realNetworks : routes.filter(overlapsRange),
    bridges: bridges.flatMap(({ name, isInternal }) => (isInternal === false && isInterfaceName(name) ? name : [])),
    paths: new Map(prepared.map((port) => [port.serviceId, pathOf(port, preparation)])),
  };
}

function pathOf(port: ContainerPort, { hasRules, passage, hasUserlandProxy }: Preparation): PortPath {
  const { engine, publishedOn } = port;
  // Docker's proxy does not depend on forwarding, so it is the safer path if the filter is uncertain.
  const isTried = passage === 'uncertain' && (publishedOn === undefined || !hasUserlandProxy);
  if (hasRules && (engine === 'podman' || passage === 'open' || isTried)) return { kind: 'direct', port };
  if (publishedOn === undefined) return { kind: 'none', port, reason: "Docker's filter drops packets to its port." };
  // The kernel translates a connection only once, so only Docker's proxy can pass it on from a published port.
  if (engine === 'docker' && hasUserlandProxy) return { kind: 'proxy', port };
  return {
    kind: 'none',
    port,
    reason: 'It is a container of this host, and its published port has no userland proxy.',
  };
}
