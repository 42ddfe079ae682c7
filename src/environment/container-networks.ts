/**
 * Tracks the host's routes and the bridges of its container networks. Virtual addresses and container DNS serve only
 * these networks, so a bridge counts only if an engine lists it. Another bridge may lead to virtual machines or a LAN.
 */
import type { Clock, DockerEngine, NetworkInspect } from '../interfaces/index.ts';
import { type Cidr, cidrContains, formatIp, parseIp } from '../lib/index.ts';
import type { InterfaceAddress } from '../model/index.ts';
import { withProbeTimeout } from './probe-dependencies.ts';
import { parseRoutes, type Route } from './routes.ts';

/** The routes are read again if they are older than this, in ms. A container takes longer to start on a new network. */
const routesAgeMsMax = 100;
/** The timeout for listing an engine's networks, in ms. A DNS query may be waiting for it. */
const listTimeoutMs = 2000;
/** The pause before the engines are asked again after a failure, in ms. */
const listRetryMs = 10_000;
/** The minimum pause between two listings that look for the same bridge, in ms. A container takes longer to start. */
const relistPauseMsMin = 200;
/**
 * The pauses between the listings that follow a new interface, in ms. Docker creates a bridge before it lists its
 * network, and a busy daemon can take seconds in between.
 */
const relistPausesMs: readonly number[] = [relistPauseMsMin, 500, 1000, 5000];

/** The bridges of the default networks, which are never internal. */
export const defaultBridges: readonly string[] = ['docker0', 'podman0'];
const swarmBridge = 'docker_gwbridge';
/** Matches the name that Docker gives to the bridge of a user-defined network, unless the user has chosen one. */
const dockerBridge = /^br-[0-9a-f]{12}$/;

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
  /** `container_interfaces`: the bridges that count although no engine lists them. */
  readonly extraInterfaces: readonly string[];
}

export class ContainerNetworks {
  readonly #options: ContainerNetworksOptions;
  /** The bridge networks that each engine last listed. */
  readonly #listed = new Map<DockerEngine, readonly NetworkInspect[]>();
  #routesText = '';
  #routes: readonly Route[] = [];
  #bridges: readonly ContainerBridge[] | undefined;
  #ownAddresses: readonly InterfaceAddress[] | undefined;
  #readAtMs = Number.NEGATIVE_INFINITY;
  #listedAtMs = Number.NEGATIVE_INFINITY;
  #listAtMs = Number.POSITIVE_INFINITY;
  #remainingPausesMs: readonly number[] = [];
  /** The listing for which queries wait. */
  #listing: Promise<void> | undefined;
  #isAnswered = false;

  constructor(options: ContainerNetworksOptions) {
    this.#options = options;
  }

  get routes(): readonly Route[] {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - this.#readAtMs > routesAgeMsMax) {
      this.#readAtMs = nowMs;
      this.#ownAddresses = undefined;
      this.#readRoutes();
    }
    return this.#routes;
  }

  /** The list is the same object until a route or a network changes. */
  get bridges(): readonly ContainerBridge[] {
    const { routes } = this;
    return (this.#bridges ??= this.#findBridges(routes));
  }

  /** Whether every engine has listed its networks since the last new interface appeared. */
  get isAnswered(): boolean {
    return this.#isAnswered;
  }

  /** Whether Docker masquerades its default network. With `"iptables": false`, it does not, and writes no rules. */
  get hasMasquerading(): boolean {
    return ![...this.#listed.values()]
      .flat()
      .some(
        ({ Options }) =>
          Options?.['com.docker.network.bridge.default_bridge'] === 'true' &&
          Options['com.docker.network.bridge.enable_ip_masquerade'] === 'false',
      );
  }

  /** Resolves when the engines have responded about the new interfaces, or have failed to. */
  async settled(): Promise<void> {
    if (this.routes.length > 0) await this.#listing;
  }

  bridgeOf(address: string): ContainerBridge | undefined {
    const ip = parseIp(address);
    return ip && this.bridges.find(({ subnets }) => subnets.some((subnet) => cidrContains(subnet, ip)));
  }

  /**
   * Returns whether the address belongs to this host, or to a container on a network that is not known to be internal.
   * The result is a promise if it depends on a response of an engine.
   */
  isLocal(address: string): boolean | Promise<boolean> {
    const decide = (): boolean => {
      const bridge = this.bridgeOf(address);
      if (bridge !== undefined) return bridge.isInternal !== true;
      // Docker's masquerading gives the host's own packets to a bridge the address of another interface.
      return (this.#ownAddresses ??= this.#options.interfaces()).some((own) => own.address === address);
    };
    const bridge = this.bridgeOf(address);
    if (bridge?.isInternal !== undefined) return decide();
    // A container on the bridge shows that Docker has finished its network.
    const mayList = this.#isAnswered && this.#options.clock.monotonicMs() - this.#listedAtMs >= relistPauseMsMin;
    if (bridge !== undefined && this.#listing === undefined && mayList) this.#makeQueriesWait(this.#listNetworks());
    return this.#listing === undefined ? decide() : this.#listing.then(decide);
  }

  #readRoutes(): void {
    const text = this.#options.readRoutes();
    const known = new Set(this.#routes.map(routeKey));
    if (text !== this.#routesText) {
      this.#routesText = text;
      this.#routes = parseRoutes(text);
      this.#bridges = undefined;
    }
    if (this.#routes.some((route) => route.isDirect && !known.has(routeKey(route)))) {
      this.#isAnswered = false;
      this.#remainingPausesMs = relistPausesMs;
      this.#makeQueriesWait(this.#listNetworks());
    } else if (this.#readAtMs >= this.#listAtMs) {
      const listing = this.#listNetworks();
      // No query waits after a failure, so that a daemon that hangs does not delay queries again and again.
      if (this.#isAnswered) this.#makeQueriesWait(listing);
    }
  }

  #makeQueriesWait(work: Promise<void>): void {
    const listing = work.finally(() => {
      if (this.#listing === listing) this.#listing = undefined;
    });
    this.#listing = listing;
  }

  async #listNetworks(): Promise<void> {
    const { clock, engines } = this.#options;
    const [nextMs = Number.POSITIVE_INFINITY, ...laterMs] = this.#remainingPausesMs;
    this.#remainingPausesMs = laterMs;
    this.#listAtMs = Number.POSITIVE_INFINITY;
    const list = async (engine: DockerEngine): Promise<void> => {
      const request = async (signal: AbortSignal): Promise<readonly NetworkInspect[]> =>
        (await engine.listNetworks?.(signal)) ?? [];
      const networks = await withProbeTimeout(clock, listTimeoutMs, new AbortController().signal, request);
      this.#listed.set(
        engine,
        networks.filter(({ Driver }) => Driver === 'bridge'),
      );
      this.#bridges = undefined;
    };
    const results = await Promise.allSettled(engines.map(list));
    this.#isAnswered = results.every(({ status }) => status === 'fulfilled');
    this.#listedAtMs = clock.monotonicMs();
    this.#listAtMs = Math.min(this.#listAtMs, this.#listedAtMs + (this.#isAnswered ? nextMs : listRetryMs));
  }

  #findBridges(routes: readonly Route[]): readonly ContainerBridge[] {
    const subnets = new Map<string, Cidr[]>();
    for (const { device, destination, isDirect } of routes) {
      if (isDirect) subnets.set(device, [...(subnets.get(device) ?? []), destination]);
    }
    const networks = new Map([...this.#listed.values()].flat().map((network) => [deviceOf(network, routes), network]));
    const external = [...defaultBridges, swarmBridge, ...this.#options.extraInterfaces];
    return [...subnets].flatMap(([name, subnets]): ContainerBridge[] => {
      if (external.includes(name)) return [{ name, subnets, isInternal: false }];
      // A network can be put on the bridge of the host's LAN, whose other machines must not count as containers.
      if (routes.some(({ device, destination }) => device === name && destination.prefixLength === 0)) return [];
      const network = networks.get(name);
      if (network !== undefined) return [{ name, subnets, isInternal: network.Internal === true }];
      return dockerBridge.test(name) ? [{ name, subnets, isInternal: undefined }] : [];
    });
  }
}

const subnetText = ({ network, prefixLength }: Cidr): string => `${formatIp(network)}/${prefixLength}`;
const routeKey = ({ device, destination }: Route): string => `${device} ${subnetText(destination)}`;

/** Returns the name of a network's bridge. Podman does not tell it, so its bridges are found by their subnets. */
function deviceOf({ Id = '', Options, IPAM }: NetworkInspect, routes: readonly Route[]): string | undefined {
  const name = Options?.['com.docker.network.bridge.name'] ?? `br-${Id.slice(0, 12)}`;
  if (routes.some(({ device }) => device === name)) return name;
  const subnets = IPAM?.Config?.map(({ Subnet }) => Subnet) ?? [];
  return routes.find(({ destination, isDirect }) => isDirect && subnets.includes(subnetText(destination)))?.device;
}
