/**
 * What kind of network a container is on, and which one's address stands for it. The engine lists no ports for macvlan
 * and ipvlan, where the container has an address of its own on the LAN, but none for an internal bridge or overlay
 * either, where nobody outside reaches it: only the network itself tells them apart.
 */
import type { ContainerInspect } from '../../interfaces/index.ts';
import { composeLabels, type ContainerFacts, labelsOf, networkModeOf } from '../engine/container-facts.ts';
import type { Applied } from '../labels/parse.ts';
import type { Settings } from '../settings.ts';

/** Drivers whose addresses only the host and its containers know. Others put the container on the LAN. */
const hiddenDrivers: ReadonlySet<string> = new Set(['bridge', 'overlay', 'host', 'null', 'none', '']);
/** Swarm's ingress network carries published ports between nodes; clients cannot reach addresses on it. */
export const ingressNetwork = 'ingress';

/** Networks that give the container an address on the LAN, by name. */
export function lanNetworksOf(facts: ContainerFacts, network: ContainerInspect, podman: boolean): readonly string[] {
  const mode = networkModeOf(network);
  return [...addressesOn(network).keys()].filter((name) => {
    const kind = facts.networks?.get(name);
    if (kind !== undefined) return kind.Internal !== true && !hiddenDrivers.has(kind.Driver ?? '');
    // A proxy hides networks. Podman leaves unpublished ports out of every network's list, so it says nothing.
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
  // Engines before networks were objects, and some proxies, give only the top-level address.
  if (attached.size === 0 && top !== '') attached.set('bridge', { address: top, ipv6: '', id: '' });
  return attached;
}

/**
 * The network whose container address is used; undefined when none has an address.
 * @param only the networks to choose from; all when not given.
 */
export function chooseNetwork(
  network: ContainerInspect,
  applied: Applied | undefined,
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
  // Compose puts the project's name before the network's: `web` is `shop_web` to the engine.
  const project = labelsOf(network)[composeLabels.project];
  const fullName = (name: string): string | undefined =>
    [name, ...(project === undefined ? [] : [`${project}_${name}`])].find((each) => names.includes(each));
  const asked = applied?.filled('network');
  if (asked !== undefined) {
    const found = pick(fullName(asked.value), asked.source);
    if (found) return found;
    notes.push(`${asked.source}: not attached to network "${asked.value}" (attached: ${names.join(', ')})`);
  }
  for (const name of settings.networks) {
    const found = pick(fullName(name), '-network');
    if (found) return found;
  }
  if (names.length <= 1) return pick(names[0], 'its only network');
  const mode = networkModeOf(network);
  const named = names.find((name) => name === mode || attached.get(name)!.id === mode);
  return pick(named, 'its network mode') ?? pick(names[0], 'lowest name of its networks');
}
