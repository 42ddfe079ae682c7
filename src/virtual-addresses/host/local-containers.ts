/** Makes this host's containers reachable: for its own callers, and through cluster ports for other hosts. */
import { isDeepStrictEqual } from 'node:util';
import type { ContainerPort, ContainerPortSource, SocketAddress, FileStore, Logger } from '../../interfaces/index.ts';
import { type StateFile, waitAtMost } from '../../lib/index.ts';
import { CatalogList, type CatalogListOptions } from '../catalog-list.ts';
import type { CatalogReader } from '../catalog-reader.ts';
import { reportLimit } from '../limits.ts';
import { clusterPortElements, localTargetElements, markElements, memberElements } from '../table/elements.ts';
import { readMarking } from '../table/inheritance.ts';
import type { KernelTable } from '../table/kernel-table.ts';
import { endpointText } from '../table/routes.ts';
import { BridgePorts, type BridgePortsOptions } from './bridge-ports.ts';
import { DockerFilter, type DockerFilterOptions, type FilterState, openFilter } from './docker-filter.ts';
import { type LocalService, readInheritedPorts, unknownRun } from './inherited-ports.ts';
import { memberAddressesOf } from './members.ts';
import { isValidPort, type SavedState, savedStateFile } from './saved-state.ts';

/** How long the registration of the first unpublished port waits for the list of members, in ms. */
const membersWaitMs = 1000;
/** Docker creates its chains within this time after a reload of the firewall, in ms. */
const filterGraceMs = 10_000;

const missingPart = {
  cause: 'The kernel lacks a part of the table',
  remedy: 'Use a kernel with NFT_FIB_IPV4 and NF_CONNTRACK_LABELS, and restart the agent.',
};

export interface LocalContainersOptions extends BridgePortsOptions, CatalogListOptions, DockerFilterOptions {
  readonly containerPorts: ContainerPortSource;
  readonly localServices: () => readonly LocalService[];
  readonly datacenter: string;
  readonly files: FileStore | undefined;
  readonly logger: Logger;
}

/** How the kernel reaches the container of a local service. */
export type LocalPath =
  | { readonly kind: 'direct'; readonly port: ContainerPort }
  /** Docker's userland proxy passes connections on from the published port. */
  | { readonly kind: 'proxy' }
  /** The service has no container on a bridge. It may use the host's network or have an address of its own. */
  | { readonly kind: 'other' }
  /** The engine has not confirmed a registration from before a restart, or the host is not yet prepared for it. */
  | { readonly kind: 'unconfirmed' }
  | { readonly kind: 'none'; readonly reason: string };

export class LocalContainers {
  readonly #options: LocalContainersOptions;
  readonly #kernel: KernelTable;
  readonly #catalog: CatalogReader;
  readonly #signal: AbortSignal;
  readonly #onChange: () => void;
  readonly #filter: DockerFilter;
  readonly #bridgePorts: BridgePorts;
  readonly #file: StateFile<SavedState>;
  /** The ports by service ID, and by their own address and port. */
  #ports = new Map<string, ContainerPort>();
  #byEndpoint = new Map<string, ContainerPort>();
  /** The services that the source has listed or has yet to compare, or undefined before its first list. */
  #listedIds: ReadonlySet<string> | undefined;
  #members: readonly string[] = [];
  #firstMembers: Promise<void> | undefined;
  /** If the saved state was lost, these services are called at their registered port until the first list. */
  #withoutSavedPort: ReadonlySet<string> = new Set();
  #filterState: FilterState = openFilter;
  #hasUserlandProxy = true;
  /** The end of the queue of updates, and the one that has not started yet. */
  #updates: Promise<void> = Promise.resolve();
  #nextUpdate: Promise<void> | undefined;

  /** @param onChange is called when the path to a container is about to change. */
  constructor(
    options: LocalContainersOptions,
    parts: { kernel: KernelTable; catalog: CatalogReader; signal: AbortSignal; onChange: () => void },
  ) {
    this.#options = options;
    this.#kernel = parts.kernel;
    this.#catalog = parts.catalog;
    this.#signal = parts.signal;
    this.#onChange = parts.onChange;
    this.#filter = new DockerFilter(options);
    this.#bridgePorts = new BridgePorts(options, parts.kernel);
    this.#file = savedStateFile(options.files, options.logger);
  }

  get hasPorts(): boolean {
    return this.#ports.size > 0;
  }

  /** @param hasTable whether the kernel has a table. After a restart of the host, the saved containers are gone. */
  async start(hasTable: boolean): Promise<void> {
    const saved = (await this.#file.read()).value ?? (hasTable ? await this.#readKernel() : undefined);
    this.#setMembers(saved?.members ?? []);
    if (hasTable) {
      // The rule that an earlier process has left may need the mark, until this one has checked it.
      this.#setFilterState({ ...openFilter, needsMark: await readMarking(this.#options.nft) });
      if (saved !== undefined) await this.#restorePorts(saved);
    }
    this.#kernel.onRewrite(() => {
      this.#bridgePorts.forgetTable();
      this.#writePorts();
      void this.update();
    });
    this.#options.containerPorts.onChange(() => void this.update());
    void this.update();
  }

  pathTo(serviceId: string): LocalPath {
    const { containerPorts } = this.#options;
    const port = this.#ports.get(serviceId);
    if (port === undefined) {
      if (this.#listedIds === undefined && this.#withoutSavedPort.has(serviceId)) return { kind: 'proxy' };
      if (this.#listedIds?.has(serviceId) !== false) return { kind: 'unconfirmed' };
      if (!containerPorts.isRoutingMesh(serviceId)) return { kind: 'other' };
      return { kind: 'none', reason: "It is a port of this host's routing mesh, which calls by name cannot enter." };
    }
    if (this.#isDirect(port)) return { kind: 'direct', port };
    if (port.publishedOn === undefined) return { kind: 'none', reason: "Docker's filter drops packets to its port." };
    // The kernel translates a connection only once, so only Docker's proxy can pass it on from a published port.
    if (port.engine === 'docker' && this.#hasUserlandProxy) return { kind: 'proxy' };
    return { kind: 'none', reason: 'It is a container of this host, and its published port has no userland proxy.' };
  }

  /** Returns the hardware address that must answer at a target, if that is a container port. */
  ownerOf(target: SocketAddress): string | undefined {
    return this.#byEndpoint.get(endpointText(target))?.hardwareAddress;
  }

  /** Takes over the current container ports, and repairs the host's settings for them. */
  update(): Promise<void> {
    if (this.#signal.aborted) return this.#updates;
    // A stopped container leaves the table at once. A new one enters it when the host is prepared for it.
    const current = this.#currentPorts();
    if (current !== undefined) {
      const listedIds = current.filter(isValidPort).map(({ serviceId }) => serviceId);
      const ids = new Set([...listedIds, ...this.#options.containerPorts.uncomparedIds()]);
      if (!isDeepStrictEqual(ids, this.#listedIds)) this.#onChange();
      this.#listedIds = ids;
      this.#setPorts(inSameRuns(current, [...this.#ports.values()]));
    }
    return (this.#nextUpdate ??= this.#updates =
      this.#updates.then(async () => {
        this.#nextUpdate = undefined;
        if (this.#signal.aborted) return;
        await this.#prepareHost().catch((error: unknown) => {
          this.#options.logger.error('failed to update the rules for local containers', { error });
        });
      }));
  }

  /** Resolves when the changes so far have been passed to the table. */
  async settled(): Promise<void> {
    await this.#updates;
    await this.#firstMembers;
  }

  /** Returns the listed ports, and those that the table still has for containers that could not be inspected yet. */
  #currentPorts(): readonly ContainerPort[] | undefined {
    const listed = this.#options.containerPorts.list();
    return listed && [...listed, ...this.#unconfirmedPorts(listed)];
  }

  #unconfirmedPorts(listed: readonly ContainerPort[]): readonly ContainerPort[] {
    const isReplaced = (kept: ContainerPort): boolean =>
      listed.some(
        ({ serviceId, address, run, clusterPort }) =>
          serviceId === kept.serviceId ||
          (address === kept.address && run !== kept.run) ||
          (clusterPort !== undefined && clusterPort === kept.clusterPort),
      );
    const kept = [...this.#options.containerPorts.uncomparedIds()].flatMap((id) => this.#ports.get(id) ?? []);
    return kept.filter((port) => !isReplaced(port));
  }

  /** The file may be older than the bridge table, which then lets another container reply at a saved address. */
  async #restorePorts({ ports, bridgePorts }: SavedState): Promise<void> {
    await this.#bridgePorts.inherit(ports);
    const { guarded } = this.#bridgePorts;
    const isCurrent = ({ address }: ContainerPort): boolean =>
      bridgePorts === undefined || bridgePorts[address] === guarded.get(address);
    this.#setPorts(ports.filter(isCurrent));
  }

  async #readKernel(): Promise<SavedState> {
    const { withoutClusterPort, ...state } = await readInheritedPorts(this.#options.nft, this.#options.localServices());
    this.#withoutSavedPort = withoutClusterPort;
    return state;
  }

  async #prepareHost(): Promise<void> {
    const { readFile, containerPorts } = this.#options;
    const listed = containerPorts.list()?.filter(isValidPort);
    const unconfirmed = listed === undefined ? [] : this.#unconfirmedPorts(listed);
    const prepared = listed && [...listed, ...unconfirmed];
    const ports = prepared ?? [...this.#ports.values()];
    const dockerPort = ports.find(({ engine, run }) => engine === 'docker' && run !== unknownRun);
    const hasRules = this.#kernel.has('containers');
    const before = [this.#filterState.passage, this.#hasUserlandProxy];
    if (dockerPort === undefined) {
      if (prepared !== undefined) this.#setFilterState(openFilter);
    } else if (hasRules || dockerPort.firewall === 'nftables') {
      // The state of the nftables backend needs no program, so it is known before the first write.
      await this.#openFilter(dockerPort.firewall);
    }
    if (dockerPort !== undefined && (!hasRules || this.#filterState.passage !== 'open')) {
      // Without its userland proxy, Docker lets the bridge route loopback addresses. It has no API for the setting.
      this.#hasUserlandProxy = (await readFile('/proc/sys/net/ipv4/conf/docker0/route_localnet'))?.trim() !== '1';
    }
    if (listed !== undefined && hasRules) await this.#bridgePorts.update(listed, unconfirmed);
    if (prepared !== undefined) this.#setPorts(inSameRuns(this.#currentPorts() ?? [], prepared));
    if (!isDeepStrictEqual(before, [this.#filterState.passage, this.#hasUserlandProxy])) this.#writePorts();
    this.#report();
    this.#save();
  }

  async #openFilter(firewall: ContainerPort['firewall']): Promise<void> {
    if (!this.#filterState.needsMark && this.#filter.requiresMarkRule(firewall)) {
      // The packets must have the mark before its rule replaces the one with the label.
      this.#setFilterState({ ...this.#filterState, needsMark: true });
      await this.#kernel.flushed();
    }
    this.#setFilterState(await this.#filter.open(firewall));
  }

  #setFilterState(state: FilterState): void {
    this.#filterState = state;
    this.#kernel.set("the mark for Docker's filter", () => (state.needsMark ? markElements : []));
  }

  #setPorts(list: readonly ContainerPort[]): void {
    const ports = new Map(list.filter(isValidPort).map((port) => [port.serviceId, port]));
    if (isDeepStrictEqual(ports, this.#ports)) return;
    this.#ports = ports;
    this.#byEndpoint = new Map([...ports.values()].map((port) => [endpointText(port), port]));
    if (list.some(({ publishedOn }) => publishedOn === undefined)) this.#firstMembers ??= this.#followMembers();
    this.#writePorts();
  }

  #writePorts(): void {
    const ports = [...this.#ports.values()];
    // Docker's filter lets other hosts reach a published port in any case. Any other port is refused, so that no call hangs.
    const reachable = ports.filter((port) => port.publishedOn !== undefined || this.#isDirect(port));
    this.#kernel.set("this host's containers", (numberOf) => [
      ...reachable.flatMap((port) => clusterPortElements(port, numberOf)),
      ...ports.filter((port) => this.#isDirect(port)).flatMap((port) => localTargetElements(port, numberOf)),
    ]);
    this.#onChange();
  }

  #isDirect({ engine, publishedOn }: ContainerPort): boolean {
    if (!this.#kernel.expects('containers')) return false;
    const { passage } = this.#filterState;
    if (engine === 'podman' || passage === 'open') return true;
    // Docker's proxy does not depend on forwarding, so it is the safer path where it exists.
    return passage === 'uncertain' && (publishedOn === undefined || !this.#hasUserlandProxy);
  }

  #followMembers(): Promise<void> {
    const { clock, datacenter } = this.#options;
    const list = new CatalogList(this.#options, this.#catalog, 'members', datacenter);
    const first = new Promise<void>((resolve) => {
      list.follow(this.#signal, () => {
        // The catalog of a new or restored cluster is empty until the leader has added the members.
        if (list.entries.size > 0) this.#setMembers(memberAddressesOf(list.entries.values()));
        this.#save();
        resolve();
      });
    });
    return waitAtMost(clock, membersWaitMs, first);
  }

  #setMembers(members: readonly string[]): void {
    this.#members = members;
    this.#kernel.set('the members', () => memberElements(members));
  }

  #save(): void {
    void this.#file.tryWrite((): SavedState => ({
      ports: [...this.#ports.values()],
      members: this.#members,
      bridgePorts: Object.fromEntries(this.#bridgePorts.guarded),
    }));
  }

  /** A published port that Docker's proxy serves still works, so it is no problem. */
  #report(): void {
    const { problems } = this.#options;
    const leftOut = [...this.#ports.values()].filter(({ serviceId }) => this.pathTo(serviceId).kind === 'none');
    const idsOf = (isPublished: boolean): string =>
      leftOut
        .filter(({ publishedOn }) => (publishedOn !== undefined) === isPublished)
        .map(({ serviceId }) => serviceId)
        .join(', ');
    const { passage, fault } = this.#filterState;
    const { cause, remedy } = fault ?? missingPart;
    const reportOf = (text: string) => ({ cause: text, remedy, graceMs: filterGraceMs });
    reportLimit(problems, 'docker-rules', passage !== 'closed' && fault !== undefined && reportOf(`${cause}.`));
    reportLimit(
      problems,
      'docker-filter',
      idsOf(false) !== '' && reportOf(`${cause}, so these unpublished ports refuse connections: ${idsOf(false)}.`),
    );
    reportLimit(
      problems,
      'userland-proxy',
      idsOf(true) !== '' &&
        reportOf(`${cause}, and there is no userland proxy. This host's own calls leave out ${idsOf(true)}.`),
    );
  }
}

/** Returns the ports of the container runs for which the host is prepared. A service ID changes with `docker rename`. */
function inSameRuns(ports: readonly ContainerPort[], prepared: readonly ContainerPort[]): readonly ContainerPort[] {
  const interfaceOf = ({ address, hardwareAddress }: ContainerPort): string => `${address} ${hardwareAddress}`;
  const runs = new Set(prepared.map((port) => (port.run === unknownRun ? interfaceOf(port) : port.run)));
  return ports.filter((port) => runs.has(port.run) || runs.has(interfaceOf(port)));
}
