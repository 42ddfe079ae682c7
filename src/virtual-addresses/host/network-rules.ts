/** Keeps the table's view of the host's networks current: its container bridges, and real networks in the range. */
import type { ContainerNetworks } from '../../environment/index.ts';
import type { ProblemReporter } from '../../interfaces/index.ts';
import { type Cidr, cidrContains } from '../../lib/index.ts';
import { isInterfaceName } from '../../model/index.ts';
import { cidrText, networkPrefixMin, outermost } from '../ipv4.ts';
import { reportLimit } from '../limits.ts';
import { interfaceElements } from '../table/elements.ts';
import type { KernelTable } from '../table/kernel-table.ts';

/** An engine that is starting needs up to this long to respond, in ms. */
const unknownNetworkGraceMs = 30_000;
/** Docker turns forwarding on within this time after it has created its bridge, in ms. */
const forwardingGraceMs = 2000;

export interface NetworkRulesOptions {
  readonly range: Cidr;
  /** `cluster_ports.allowed_networks`. */
  readonly allowedNetworks: readonly Cidr[];
  readonly networks: ContainerNetworks;
  readonly problems: ProblemReporter;
  readonly readFile: (path: string) => Promise<string | undefined>;
}

export class NetworkRules {
  readonly #options: NetworkRulesOptions;
  readonly #kernel: KernelTable;
  /** The bridges whose containers may connect. They stay allowed while the engine does not respond. */
  #interfaces: readonly string[] = [];
  /** The batches that are still to add a bridge to the table. */
  readonly #batches = new Map<string, Promise<void>>();

  constructor(options: NetworkRulesOptions, kernel: KernelTable) {
    this.#options = options;
    this.#kernel = kernel;
  }

  /** The parts of the range that must not be used for names. */
  get realNetworks(): readonly Cidr[] {
    return this.#overlappingRoutes().map(({ destination }) => destination);
  }

  /** Allows a new bridge. @returns a promise until the write of the table that contains it has succeeded or failed. */
  admit(bridge: string): Promise<void> | undefined {
    if (!this.#interfaces.includes(bridge)) this.update();
    return this.#batches.get(bridge);
  }

  inherit(interfaces: readonly string[]): void {
    this.#interfaces = interfaces;
  }

  /** The first call lets the table be written. */
  update(): void {
    const { range, allowedNetworks, networks, problems } = this.#options;
    const { bridges, routes, isAnswered } = networks;
    const exists = (name: string): boolean => routes.some(({ device }) => device === name);
    const isInternal = (name: string): boolean =>
      bridges.some((each) => each.name === name && each.isInternal === true);
    const kept = isAnswered ? [] : this.#interfaces.filter((name) => exists(name) && !isInternal(name));
    const external = bridges.filter((bridge) => bridge.isInternal === false).map(({ name }) => name);
    const before = this.#interfaces;
    this.#interfaces = [...new Set([...external, ...kept])].filter(isInterfaceName);
    this.#kernel.set('the container networks', () => interfaceElements(this.#interfaces));
    this.#kernel.setLayout({
      range: cidrText(range),
      realNetworks: outermost(this.realNetworks),
      allowedNetworks: outermost(allowedNetworks),
    });
    for (const name of this.#interfaces.filter((each) => !before.includes(each))) {
      this.#batches.set(
        name,
        this.#kernel.flushed().then(() => void this.#batches.delete(name)),
      );
    }

    const overlapping = this.#overlappingRoutes().map(
      ({ destination, device }) => `${cidrText(destination)} on ${device}`,
    );
    reportLimit(
      problems,
      'range',
      overlapping.length > 0 && {
        cause: `The range ${cidrText(range)} overlaps the route to ${overlapping.join(', ')}. New names get no address there.`,
        remedy: 'Set virtual_addresses.range to a network that this host does not use, and restart the agent.',
      },
    );
    const unknown = bridges.filter(
      ({ name, isInternal }) => isInternal === undefined && !this.#interfaces.includes(name),
    );
    reportLimit(
      problems,
      'networks',
      unknown.length > 0 && {
        cause: `Docker has not told whether the network of ${unknown.map(({ name }) => name).join(', ')} is internal, so its containers cannot use virtual addresses.`,
        remedy: 'Let the agent list Docker networks, or list the interface in container_interfaces.',
        graceMs: unknownNetworkGraceMs,
      },
    );
    void this.#checkForwarding();
  }

  /** `ip_forward` sets the flag of every interface, so one bridge stands for all. */
  async #checkForwarding(): Promise<void> {
    const { readFile, problems } = this.#options;
    const [bridge] = this.#interfaces;
    const flag = bridge === undefined ? undefined : await readFile(`/proc/sys/net/ipv4/conf/${bridge}/forwarding`);
    if (flag?.trim() !== '0') return problems.clear('ip_forwarding_disabled');
    problems.raise({
      code: 'ip_forwarding_disabled',
      cause: `The kernel forwards no packets of ${bridge}, so this host's containers can neither call other hosts nor be called from them.`,
      remedy:
        'Run "sysctl -w net.ipv4.ip_forward=1" on the host, and remove any setting in /etc/sysctl.d that turns it off.',
      graceMs: forwardingGraceMs,
    });
  }

  #overlappingRoutes(): ContainerNetworks['routes'] {
    const { range, networks } = this.#options;
    return networks.routes.filter(({ destination }) => {
      const overlaps = cidrContains(range, destination.network) || cidrContains(destination, range.network);
      return overlaps && destination.prefixLength >= networkPrefixMin;
    });
  }
}
