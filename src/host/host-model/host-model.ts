/**
 * The agent's one view of its host. It has no loop of its own: its users call {@link HostModel.refresh} in their periodic
 * checks, and a question that it cannot answer causes a refresh that concurrent questions share.
 */
import type { Route } from '../environment/index.ts';
import type { ContainerPort, ProblemReporter } from '../../base/interfaces/index.ts';
import type { InterfaceAddress } from '../../base/model/index.ts';
import { type HostContainer, HostContainers } from './containers.ts';
import { HostInterfaces, type HostInterfacesOptions } from './interfaces.ts';
import { type ContainerBridge, HostNetworks, type HostNetworksOptions } from './networks.ts';
import { PortHolders } from './port-holders.ts';
import { type HostChange, Registrations } from './registrations.ts';

const podmanProblem = {
  code: 'virtual_addresses_limited',
  subject: 'short-names',
  cause:
    "A short name was looked up from the host's own address. Podman's resolver forwards its containers' queries from there, so the agent cannot tell their Compose project.",
  remedy: 'Use the full name PROJECT-SERVICE.virtual.consul in containers on this host, or run them on Docker.',
} as const;
/** How long the problem with Podman is reported after the last query that showed it, in ms. */
const podmanProblemMs = 600_000;

/** What the host looks like at one moment. `routes` and `bridges` stay the same objects until their content changes. */
export interface HostSnapshot {
  /** It increases with each change. */
  readonly revision: number;
  readonly interfaces: readonly InterfaceAddress[];
  readonly routes: readonly Route[];
  readonly bridges: readonly ContainerBridge[];
  /** The running containers by their addresses. */
  readonly containers: ReadonlyMap<string, HostContainer>;
  /** The ports of the registered services, and those among them that only an earlier process has seen. */
  readonly ports: readonly ContainerPort[];
  readonly restoredPorts: ReadonlySet<ContainerPort>;
}

interface HostModelOptions extends HostInterfacesOptions, HostNetworksOptions {
  readonly problems: ProblemReporter;
  /** The endpoints of the engines that have a registrator. */
  readonly scannedEngines: readonly string[];
}

export class HostModel {
  readonly interfaces: HostInterfaces;
  readonly networks: HostNetworks;
  readonly containers: HostContainers;
  readonly registrations: Registrations;
  readonly portHolders: PortHolders;
  readonly #options: HostModelOptions;
  readonly #listeners: ((change: HostChange) => void)[] = [];
  #revision = 0;
  #snapshot: HostSnapshot | undefined;
  #podmanProblemEndsMs = Infinity;

  constructor(options: HostModelOptions) {
    const notify = (change: HostChange): void => {
      this.#revision++;
      for (const listener of this.#listeners) listener(change);
    };
    this.#options = options;
    this.interfaces = new HostInterfaces(options, () => this.networks.update());
    this.networks = new HostNetworks(options, this.interfaces, () => notify({ kind: 'networks', serviceIds: [] }));
    this.containers = new HostContainers({
      ...options,
      generation: () => this.refresh().interfaces.generation,
      onOwner: (address, owner) => {
        this.#revision++;
        if (owner !== undefined) this.registrations.onOwner(address, owner.run);
        notify({ kind: 'containers', serviceIds: [] });
      },
    });
    this.registrations = new Registrations(options.scannedEngines, this.containers, notify);
    this.portHolders = new PortHolders(options);
  }

  /** It is built at the first use after a change, so that a burst of changes costs one copy. */
  get snapshot(): HostSnapshot {
    if (this.#snapshot?.revision === this.#revision) return this.#snapshot;
    const entries = [...this.registrations.ports.values()];
    return (this.#snapshot = {
      revision: this.#revision,
      interfaces: this.interfaces.connected,
      routes: this.interfaces.routes,
      bridges: this.networks.bridges,
      containers: new Map(this.containers.byAddress.entries()),
      ports: entries.map(({ port }) => port),
      restoredPorts: new Set(entries.flatMap(({ port, container }) => (container === undefined ? port : []))),
    });
  }

  onChange(listener: (change: HostChange) => void): void {
    this.#listeners.push(listener);
  }

  refresh(): this {
    const { clock, problems } = this.#options;
    if (clock.monotonicMs() >= this.#podmanProblemEndsMs) problems.clear(podmanProblem.code, podmanProblem.subject);
    void this.networks.refresh();
    return this;
  }

  /**
   * Returns the Compose project of the container at an address, or undefined for the host and any other caller.
   * @throws Error if an engine does not respond.
   */
  async projectOf(address: string): Promise<string | undefined> {
    this.interfaces.refresh('indexes');
    if (!this.interfaces.has(address)) return (await this.containers.find(address))?.project;
    void this.#reportPodman();
    return undefined;
  }

  /** Podman's resolver forwards its containers' queries from the host's own address, which hides the caller. */
  async #reportPodman(): Promise<void> {
    const { clock, engines, problems } = this.#options;
    const versions = await Promise.all(engines.map((engine) => engine.version().catch(() => undefined)));
    if (!versions.some((version) => version?.Components?.some(({ Name = '' }) => /podman/i.test(Name)))) return;
    problems.raise(podmanProblem);
    this.#podmanProblemEndsMs = clock.monotonicMs() + podmanProblemMs;
  }
}
