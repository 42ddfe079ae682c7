/**
 * Tracks the host's routes and the bridges of its container networks. Virtual addresses and container DNS serve only
 * these networks, so a bridge is recognized by the names that Docker and Podman give it, and not by its type.
 */
import type { Clock, DockerEngine } from '../interfaces/index.ts';
import { type Cidr, cidrContains, parseIp } from '../lib/index.ts';
import type { InterfaceAddress } from '../model/index.ts';
import { withProbeTimeout } from './probe-dependencies.ts';

/** The routes are read again if they are older than this, in ms. A container takes longer to start on a new network. */
const routesAgeMsMax = 100;
/** The timeout for asking the engine about a network, in ms. A DNS query may be waiting for it. */
const inspectTimeoutMs = 1000;
/** The pause before the engine is asked again about a network, in ms. */
const inspectRetryMs = 10_000;

/** The bridges of the default networks, which are never internal. */
export const defaultBridges: readonly string[] = ['docker0', 'podman0'];
const swarmBridge = 'docker_gwbridge';
/** Matches the bridge of a user-defined network. The name ends with the start of the network's ID. */
const userDefinedBridge = /^br-([0-9a-f]{12})$/;

export interface Route {
  readonly device: string;
  readonly destination: Cidr;
  /** Whether the route has no gateway. */
  readonly isDirect: boolean;
}

export interface ContainerBridge {
  readonly name: string;
  readonly subnets: readonly Cidr[];
  /** Whether the network was created with `--internal`. It is undefined until the engine has told. */
  readonly isInternal: boolean | undefined;
}

export interface ContainerNetworksOptions {
  readonly clock: Clock;
  readonly engines: readonly DockerEngine[];
  /** Returns the content of `/proc/net/route`, or "" if there is no such file. */
  readonly readRoutes: () => string;
  readonly interfaces: () => readonly InterfaceAddress[];
  /** `container_interfaces`: the bridges that have other names. */
  readonly extraInterfaces: readonly string[];
}

export class ContainerNetworks {
  readonly #options: ContainerNetworksOptions;
  /** The state of each user-defined network, by the name of its bridge. */
  readonly #inspections = new Map<string, { isInternal?: boolean; atMs: number; done: Promise<void> }>();
  #routes: readonly Route[] = [];
  #bridges: { readonly routes: readonly Route[]; readonly list: readonly ContainerBridge[] } | undefined;
  #ownAddresses: readonly InterfaceAddress[] | undefined;
  #readAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: ContainerNetworksOptions) {
    this.#options = options;
  }

  get routes(): readonly Route[] {
    const { clock, readRoutes } = this.#options;
    if (clock.monotonicMs() - this.#readAtMs > routesAgeMsMax) {
      this.#routes = parseRoutes(readRoutes());
      this.#readAtMs = clock.monotonicMs();
      this.#ownAddresses = undefined;
    }
    return this.#routes;
  }

  get bridges(): readonly ContainerBridge[] {
    const { routes } = this;
    if (this.#bridges?.routes !== routes) this.#bridges = { routes, list: this.#findBridges(routes) };
    return this.#bridges.list;
  }

  /** Returns the bridges after the engine has responded about the new ones, or has failed to. */
  async inspectedBridges(): Promise<readonly ContainerBridge[]> {
    await Promise.all(this.bridges.flatMap(({ name }) => this.#inspections.get(name)?.done ?? []));
    return this.bridges;
  }

  /** Returns whether the address belongs to this host, or to a container on a network that is not known to be internal. */
  isLocal(address: string): boolean {
    const ip = parseIp(address);
    const bridge = ip && this.bridges.find(({ subnets }) => subnets.some((subnet) => cidrContains(subnet, ip)));
    if (bridge !== undefined) return bridge.isInternal !== true;
    // Docker's masquerading gives the host's own packets to a bridge the address of another interface.
    return (this.#ownAddresses ??= this.#options.interfaces()).some((own) => own.address === address);
  }

  #findBridges(routes: readonly Route[]): readonly ContainerBridge[] {
    const subnets = new Map<string, Cidr[]>();
    for (const { device, destination, isDirect } of routes) {
      if (isDirect) subnets.set(device, [...(subnets.get(device) ?? []), destination]);
    }
    const external = [...defaultBridges, swarmBridge, ...this.#options.extraInterfaces];
    for (const name of this.#inspections.keys()) if (!subnets.has(name)) this.#inspections.delete(name);
    return [...subnets].flatMap(([name, subnets]): ContainerBridge[] => {
      if (external.includes(name)) return [{ name, subnets, isInternal: false }];
      const id = userDefinedBridge.exec(name)?.[1];
      return id === undefined ? [] : [{ name, subnets, isInternal: this.#isInternal(name, id) }];
    });
  }

  /** Starts an inspection if the result is unknown. A network cannot change between internal and external. */
  #isInternal(name: string, id: string): boolean | undefined {
    const { clock, engines } = this.#options;
    const known = this.#inspections.get(name);
    if (known !== undefined && (known.isInternal !== undefined || clock.monotonicMs() - known.atMs < inspectRetryMs)) {
      return known.isInternal;
    }
    const inspect = (signal: AbortSignal) => Promise.any(engines.map((engine) => engine.inspectNetwork(id, signal)));
    const done = withProbeTimeout(clock, inspectTimeoutMs, new AbortController().signal, inspect).then(
      ({ Internal }) => {
        this.#inspections.set(name, { isInternal: Internal === true, atMs: 0, done });
        this.#bridges = undefined;
      },
      () => undefined,
    );
    // Only the first inspection is awaited, so that a daemon that hangs does not delay queries again and again.
    this.#inspections.set(name, { atMs: clock.monotonicMs(), done: known?.done ?? done });
    return undefined;
  }
}

/** Parses `/proc/net/route`, which prints addresses as little-endian hex. */
function parseRoutes(text: string): readonly Route[] {
  const numberOf = (hex: string): number => Buffer.from(hex, 'hex').readUInt32LE();
  return text
    .split('\n')
    .map((line) => line.trim().split(/\s+/))
    .filter((fields) => /^[0-9A-F]{8}$/.test(fields[7] ?? ''))
    .map(([device = '', network = '', gateway = '', , , , , mask = '']) => ({
      device,
      destination: {
        network: { family: 4, value: BigInt(numberOf(network)) },
        prefixLength: Math.clz32(~numberOf(mask)),
      },
      isDirect: numberOf(gateway) === 0,
    }));
}
