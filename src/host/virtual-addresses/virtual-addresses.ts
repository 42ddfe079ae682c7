/**
 * Connects the parts of calls by name: the names, this host's networks and containers, and the kernel's table and routing
 * rules. These stay in place when the agent stops, so connections do not depend on its process.
 */
import { setMaxListeners } from 'node:events';
import type { ShortNames, VirtualName, VirtualZone } from '../../dns/index.ts';
import type { HostSnapshot } from '../host-model/index.ts';
import { type ClusterPortTable, type Metrics, sleep } from '../../base/interfaces/index.ts';
import { waitAtMost } from '../../base/lib/index.ts';
import type { VirtualAddress } from '../../base/model/index.ts';
import { CatalogReader, type CatalogReaderOptions } from './catalog-reader.ts';
import { DeadHosts, type DeadHostsOptions } from './failures/dead-hosts.ts';
import { FailedCalls } from './failures/failed-calls.ts';
import { HostRules, type HostRulesOptions } from './host/host-rules.ts';
import { memberMetaOf } from './host/members.ts';
import { NameTable, type NameTableOptions } from './names/name-table.ts';
import type { HostFacts } from './names/targets.ts';
import { domainNameOf } from './names/watched-name.ts';
import { RoutingPolicy, type RoutingPolicyOptions } from './routing/routing-policy.ts';
import { KernelTable, type KernelTableOptions } from './table/kernel-table.ts';
import { Nft } from './table/nft.ts';

/** The interval at which the table and the host's networks are checked, in ms. */
const checkIntervalMs = 2000;
/** The interval at which the kernel is asked about failed calls, in ms: after it has had some, with names, and without. */
const failedCallsIntervalMs = { reported: checkIntervalMs, usual: 10_000, unused: 60_000 } as const;
/** The interval at which the counters are read while names are called, and while they are not, in ms. */
const countIntervalMs = { busy: 60_000, idle: 3_600_000 } as const;
/** How long the kernel hides the closed DNS port of a stopped agent, in seconds. A second resolver waits meanwhile. */
const restartSeconds = 15;
/** How long the agent's stop waits for the table, in ms. Docker kills a container after ten seconds. */
const stopWaitMs = 3000;

type PartOptions = CatalogReaderOptions &
  DeadHostsOptions &
  KernelTableOptions &
  HostRulesOptions &
  NameTableOptions &
  RoutingPolicyOptions;

export interface VirtualAddressesOptions extends Omit<PartOptions, 'nft'> {
  /** `virtual_addresses.last_resort`. */
  readonly usesLastResort: boolean;
  readonly nodeAddress: string;
  /** Receives the node metadata that tells other hosts this one's addresses. */
  readonly onNodeMeta: (meta: Readonly<Record<string, string>>) => void;
  readonly metrics: Metrics;
  /** Removes all series of a gauge. */
  readonly resetGauge: (name: readonly string[]) => void;
}

export class VirtualAddresses implements VirtualZone, ClusterPortTable {
  readonly #options: VirtualAddressesOptions;
  readonly #stop = new AbortController();
  readonly #catalog: CatalogReader;
  readonly #kernel: KernelTable;
  readonly #routing: RoutingPolicy;
  readonly #rules: HostRules;
  readonly #names: NameTable;
  readonly #deadHosts: DeadHosts;
  readonly #failedCalls: FailedCalls;
  #host: { readonly bridges: HostSnapshot['bridges']; readonly facts: HostFacts } | undefined;
  #hasInheritedTable = false;
  #isStarted = false;
  #failedCallsAtMs = Number.NEGATIVE_INFINITY;
  #countedAtMs = Number.NEGATIVE_INFINITY;
  #wasCalledSinceCount = false;

  constructor(base: VirtualAddressesOptions) {
    const options = { ...base, nft: new Nft(base.programs) };
    const { signal } = this.#stop;
    setMaxListeners(0, signal);
    const catalog = new CatalogReader(options);
    const kernel = new KernelTable(options);
    this.#options = options;
    this.#catalog = catalog;
    this.#kernel = kernel;
    this.#routing = new RoutingPolicy(options, kernel);
    this.#failedCalls = new FailedCalls(options, kernel, (refused) => this.#names.noteRefusals(refused));
    this.#deadHosts = new DeadHosts(options, kernel, signal);
    const onChange = (serviceIds: readonly string[]): void => this.#names.ownServicesChanged(serviceIds);
    this.#rules = new HostRules(options, { kernel, catalog, signal, onChange });
    this.#names = new NameTable(options, {
      kernel,
      catalog,
      signal,
      facts: () => this.#host!.facts,
      realNetworks: () => this.#rules.part.realNetworks.map(({ destination }) => destination),
      containersSettled: () => this.#rules.derived(),
      isLocalAddress: (address) => this.#isLocalAddress(address),
      onPrivateAccess: (address, access) => this.#rules.privateCalls.setName(address, access),
      onNodes: (name, failed, alive) =>
        this.#deadHosts.report(name, name.entry.name.datacenter === options.datacenter, failed, alive),
    });
  }

  readonly shortNames: ShortNames = {
    isKnown: (name) => this.#isStarted && this.#names.mayBeShortName(name),
    addressOf: (label, shortName) => {
      const project = label.toLowerCase();
      const name = { datacenter: this.#options.datacenter, service: `${project}-${shortName}`, tag: '', project };
      return this.#isStarted && this.#names.mayExist(name) ? this.addressOf(name) : undefined;
    },
  };

  get hasClusterPorts(): boolean {
    return this.#kernel.has('containers');
  }

  get hasPrivatePorts(): boolean {
    return this.#kernel.has('private');
  }

  onSupportChange(listener: () => void): void {
    let known = this.hasClusterPorts;
    this.#kernel.onRewrite(() => {
      if (known === this.hasClusterPorts) return;
      known = this.hasClusterPorts;
      listener();
    });
  }

  applied(serviceIds: readonly string[]): Promise<void> {
    return this.#rules.portsApplied(serviceIds);
  }

  /** Tells the model of the host what the table of an earlier process has. The local services must have been restored. */
  async restore(): Promise<void> {
    this.#hasInheritedTable = await this.#rules.restore();
  }

  /** Replaces the table of an earlier process. Its targets stay until the catalog responds, even during an outage. */
  async start(): Promise<void> {
    const { host } = this.#options;
    const inheritance = this.#hasInheritedTable ? this.#kernel.inherit() : undefined;
    const [inherited] = await Promise.all([inheritance, this.#names.load(), host.networks.refresh()]);
    this.#followNetworks();
    this.#followMembers();
    this.#rules.start();
    this.#names.start(inherited);
    host.onChange(({ kind }) => kind === 'networks' && !this.#stop.signal.aborted && this.#followNetworks());
    this.#isStarted = true;
    // A failure is reported as a problem, and the write is repeated.
    await this.#kernel.applied().catch(() => undefined);
    await this.#routing.update(true);
    void this.#checkUntilStopped();
  }

  stop(): void {
    this.#stop.abort();
    void this.#names.save();
  }

  addressOf(name: VirtualName): Promise<string | undefined> {
    return this.#names.addressOf(name);
  }

  /** Returns a promise if the table does not serve the client yet. It rejects if the table cannot serve the client's network. */
  prepareFor(client: string): Promise<void> | undefined {
    const bridge = this.#options.host.networks.bridgeOf(client);
    if (!this.#isStarted || bridge === undefined) return undefined;
    const waits = [this.#rules.bridgeApplied(bridge.name), this.#rules.privateCalls.prepareFor(client)];
    return waits.every((wait) => wait === undefined)
      ? undefined
      : Promise.all(waits.flatMap((wait) => wait ?? [])).then(() => undefined);
  }

  /** Makes the resolvers of containers wait for the next agent, instead of failing at its closed port. */
  async holdLookups(gateway: string): Promise<void> {
    if (!this.#isStarted) return;
    this.#kernel.setExpiring('restarting', [gateway], restartSeconds);
    await waitAtMost(this.#options.clock, stopWaitMs, this.#kernel.applied());
  }

  async status(): Promise<readonly VirtualAddress[]> {
    await this.#names.count();
    return this.#names.all
      .map((watched) => ({
        name: domainNameOf(watched.entry.name, this.#options.dns()),
        ...watched.entry.name,
        address: watched.entry.address,
        connections: this.#names.connectionsOf(watched),
        instances: watched.instances ?? null,
      }))
      .sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  setGauges(): void {
    const { metrics, resetGauge, dns } = this.#options;
    for (const gauge of ['connections', 'instances']) resetGauge(['virtual', gauge]);
    metrics.gauge(['virtual', 'names'], this.#names.size);
    const inUse = this.#names.all.filter(({ isIdle }) => !isIdle);
    // The number of series is limited, so the names that have instances come first.
    for (const watched of inUse.toSorted((a, b) => Number(b.isRegistered) - Number(a.isRegistered))) {
      const { entry, instances } = watched;
      const labels = [
        { name: 'name', value: domainNameOf(entry.name, dns()) },
        { name: 'address', value: entry.address },
      ];
      metrics.gauge(['virtual', 'connections'], this.#names.connectionsOf(watched), labels);
      if (instances === undefined) continue;
      metrics.gauge(['virtual', 'instances'], instances.filter(({ excluded }) => excluded === '').length, labels);
    }
  }

  /** A restored port tells the address of a container whose network was removed while no agent was running. */
  #isLocalAddress(address: string): boolean {
    const { host, nodeAddress } = this.#options;
    if (address === nodeAddress || host.interfaces.has(address)) return true;
    return (
      host.networks.bridgeOf(address) !== undefined || host.snapshot.ports.some((port) => port.address === address)
    );
  }

  /** Announces the host's addresses, and chooses all targets again if its container networks have changed. */
  #followNetworks(): void {
    const { host, dns, range, usesLastResort, nodeAddress, onNodeMeta } = this.#options;
    const { bridges, interfaces } = host.snapshot;
    const bridgeNames = bridges.map(({ name }) => name);
    onNodeMeta(memberMetaOf(interfaces, bridgeNames, nodeAddress));
    if (bridges === this.#host?.bridges) return;
    const { nodeName, datacenter } = dns();
    const facts: HostFacts = {
      nodeName,
      datacenter,
      range,
      usesLastResort,
      containerSubnets: bridges.flatMap(({ subnets }) => subnets),
      pathTo: (serviceId) => this.#rules.pathTo(serviceId),
      ownerOf: (target) => this.#rules.ownerOf(target),
      isDead: (address) => this.#deadHosts.isDead(address),
      members: this.#deadHosts.members,
    };
    this.#host = { bridges, facts };
    for (const name of this.#names.all) name.update();
  }

  /** Only the last resort depends on the members. */
  #followMembers(): void {
    if (this.#options.usesLastResort) this.#deadHosts.updateMembers();
  }

  async #checkUntilStopped(): Promise<void> {
    const { clock, logger } = this.#options;
    const { signal } = this.#stop;
    for (;;) {
      await sleep(clock, checkIntervalMs, signal).catch(() => undefined);
      if (signal.aborted) return;
      await this.#check().catch((error: unknown) => logger.error('failed to check the virtual addresses', { error }));
    }
  }

  async #check(): Promise<void> {
    this.#catalog.checkToken();
    this.#options.host.refresh();
    this.#followMembers();
    this.#names.updateIdleNames();
    void this.#names.save();
    // A host that uses neither names nor container ports does not need the table yet.
    const isUsed = this.#names.size > 0 || this.#rules.part.paths.size > 0;
    if (isUsed || this.#kernel.needsRepair) await this.#kernel.repair();
    await this.#rules.update();
    await this.#routing.update(isUsed);
    if (!this.#kernel.needsRepair) await this.#observeCalls(isUsed && this.#kernel.isQuiet);
  }

  /** @param isQuiet whether the kernel is known to remember no call. One more reading then ends the last reports. */
  async #observeCalls(isQuiet: boolean): Promise<void> {
    const { clock, logger } = this.#options;
    const nowMs = clock.monotonicMs();
    const state = this.#names.size === 0 ? 'unused' : 'usual';
    const isDue =
      nowMs - this.#failedCallsAtMs >= failedCallsIntervalMs[this.#failedCalls.hasReports ? 'reported' : state];
    if (isDue && (!isQuiet || this.#failedCalls.hasSeenCalls)) {
      this.#failedCallsAtMs = nowMs;
      await this.#failedCalls.update(this.#names.all).catch((error: unknown) => {
        logger.debug('cannot read the failed calls', { error });
      });
      this.#wasCalledSinceCount ||= this.#failedCalls.hasSeenCalls;
    }
    if (nowMs - this.#countedAtMs < countIntervalMs[this.#wasCalledSinceCount ? 'busy' : 'idle']) return;
    this.#countedAtMs = nowMs;
    this.#wasCalledSinceCount = false;
    await this.#names.count();
  }
}
