/**
 * Classifies a container's networks and chooses the one whose address is registered. The engine lists no ports for
 * macvlan and ipvlan, where the container has its own LAN address. It also lists none for an internal bridge or
 * overlay, which is unreachable from outside. Only inspecting the network distinguishes the two cases.
 */
import type { ContainerInspect } from '../../../interfaces/index.ts';
import { composeLabels, type ContainerFacts, labelsOf, networkModeOf } from '../../engine/container-facts.ts';
import type { EffectiveVariables } from '../../labels/parse.ts';
import type { Settings } from '../../settings.ts';

/**
 * The drivers whose addresses only the host and its containers can reach. Other drivers attach the container to the
 * LAN.
 */
const hostLocalDrivers: ReadonlySet<string> = new Set(['bridge', 'overlay', 'host', 'null', 'none', '']);
/** Swarm's ingress network carries published ports between nodes. Clients cannot reach addresses on it. */
export const ingressNetwork = 'ingress';

/** Returns the names of the networks that give the container a LAN address. */
export function lanNetworksOf(facts: ContainerFacts, network: ContainerInspect, podman: boolean): readonly string[] {
  const mode = networkModeOf(network);
  return [...addressesOn(network).keys()].filter((name) => {
    const kind = facts.networks?.get(name);
    if (kind !== undefined) return kind.Internal !== true && !hostLocalDrivers.has(kind.Driver ?? '');
    // A socket proxy may block network inspection. On Podman, an empty port list is no evidence, because it always
    // omits unpublished ports.
    return !podman && mode !== 'bridge' && mode !== 'host' && name !== ingressNetwork;
  });
}

/** Whether every network of the container is known to be internal. */
export function onlyInternalNetworks(facts: ContainerFacts): boolean {
  const names = Object.keys(facts.inspect.NetworkSettings?.Networks ?? {});
  return names.length > 0 && names.every((name) => facts.networks?.get(name)?.Internal === true);
}

export interface NetworkChoice {
  readonly name: string;
  readonly address: string;
  readonly ipv6: string;
  readonly because: string;
  readonly notes: readonly string[];
}

interface Attached {
  readonly address: string;
  readonly ipv6: string;
  readonly id: string;
}

function addressesOn(network: ContainerInspect): ReadonlyMap<string, Attached> {
  const attached = new Map<string, Attached>();
  for (const [name, endpoint] of Object.entries(network.NetworkSettings?.Networks ?? {})) {
    const ipv4 = endpoint?.IPAddress ?? '';
    const ipv6 = endpoint?.GlobalIPv6Address ?? '';
    if (name === ingressNetwork || (ipv4 === '' && ipv6 === '')) continue;
    attached.set(name, { address: ipv4 === '' ? ipv6 : ipv4, ipv6, id: endpoint?.NetworkID ?? '' });
  }
  const top = network.NetworkSettings?.IPAddress ?? '';
  // Engines that predate named networks, and some proxies, report only the top-level address.
  if (attached.size === 0 && top !== '') attached.set('bridge', { address: top, ipv6: '', id: '' });
  return attached;
}

/**
 * Chooses the network whose container address is used. Returns undefined if no network has an address.
 * @param only The networks to choose from. The default is all networks.
 */
export function chooseNetwork(
  network: ContainerInspect,
  applied: EffectiveVariables | undefined,
  settings: Settings,
  only?: readonly string[],
): NetworkChoice | undefined {
  const attached = addressesOn(network);
  const names = [...attached.keys()].filter((name) => only === undefined || only.includes(name)).sort();
  const notes: string[] = [];
  const pick = (name: string | undefined, because: string): NetworkChoice | undefined => {
    const found = name !== undefined && names.includes(name) ? attached.get(name) : undefined;
    return found && { name: name!, address: found.address, ipv6: found.ipv6, because, notes };
  };
  // Compose prefixes network names with the project name, so `web` is `shop_web` in the engine.
  const project = labelsOf(network)[composeLabels.project];
  const fullName = (name: string): string | undefined =>
    [name, ...(project === undefined ? [] : [`${project}_${name}`])].find((each) => names.includes(each));
  const requested = applied?.nonEmpty('network');
  if (requested !== undefined) {
    const found = pick(fullName(requested.value), requested.source);
    if (found) return found;
    notes.push(`${requested.source}: not attached to network "${requested.value}" (attached: ${names.join(', ')})`);
  }
  for (const name of settings.networks) {
    const found = pick(fullName(name), '-network');
    if (found) return found;
  }
  if (names.length <= 1) return pick(names[0], 'its only network');
  const mode = networkModeOf(network);
  const named = names.find((name) => name === mode || attached.get(name)!.id === mode);
  return pick(named, 'its network mode') ?? pick(names[0], 'the first of its networks by name');
}
