/**
 * Gives a service a stable address at its first lookup, and keeps the kernel's rules for that address current. The
 * rules stay in place when the agent stops, so connections do not depend on its process.
 */
import { setMaxListeners } from 'node:events';
import { isDeepStrictEqual } from 'node:util';
import {
  type DnsOptions,
  endpointsOf,
  type InstanceEndpoint,
  type VirtualName,
  type VirtualZone,
} from '../dns/index.ts';
import type { ContainerNetworks } from '../environment/index.ts';
import { Backoff, type Metrics, sleep, withTimeout } from '../interfaces/index.ts';
import type { CallReply, NamedCaller, VirtualAddress } from '../model/index.ts';
import { AddressBook, type AddressBookOptions, type Entry, keyOf } from './address-book.ts';
import { hostRulesOf, reportLimit } from './host-conditions.ts';
import { KernelTable, type KernelTableOptions } from './kernel-table.ts';
import { addressText, type HostRules } from './ruleset.ts';
import { type HostFacts, type Selection, selectTargets } from './targets.ts';

/** The interval at which the table and the host's networks are checked, in ms. */
const checkIntervalMs = 2000;
/** The interval at which the counters are read for the metrics, in ms. */
const countIntervalMs = 10_000;
/** The backoff after a failed read of a service, in ms. The last known instances stay in use meanwhile. */
const retryFirstMs = 250;
const retryMaxMs = 5000;
/** How long a lookup waits for the disk, or for the instances of a stored name, in ms. It then succeeds without them. */
const lookupWaitMs = 1000;

export interface VirtualAddressesOptions extends AddressBookOptions, KernelTableOptions {
  readonly caller: NamedCaller;
  /** Returns the token for DNS lookups. */
  readonly token: () => string;
  readonly dns: () => DnsOptions;
  readonly networks: ContainerNetworks;
  readonly hasUserlandProxy: () => Promise<boolean>;
  readonly metrics: Metrics;
}

type Instances = CallReply<'Health.ServiceNodes'>;

interface WatchedName {
  readonly entry: Entry;
  readonly stop: AbortController;
  /** Resolves when a response may be sent for the first time. */
  prepared: Promise<void>;
  /** The healthy instances. They are unknown until the first read after a start. */
  endpoints?: readonly InstanceEndpoint[];
  instances?: Selection['instances'];
  isRegistered: boolean;
  connections: number;
}

export class VirtualAddresses implements VirtualZone {
  readonly #options: VirtualAddressesOptions;
  readonly #book: AddressBook;
  readonly #kernel: KernelTable;
  readonly #names = new Map<string, WatchedName>();
  readonly #stop = new AbortController();
  #host: HostRules;
  #facts: HostFacts | undefined;
  #counting: Promise<void> | undefined;

  constructor(options: VirtualAddressesOptions) {
    this.#options = options;
    this.#book = new AddressBook(options);
    this.#kernel = new KernelTable(options);
    this.#host = { range: options.range, realNetworks: [], interfaces: [] };
    setMaxListeners(0, this.#stop.signal);
  }

  /** The targets in the kernel are kept until the catalog responds, so a restart during an outage loses none. */
  async start(): Promise<void> {
    const [inherited] = await Promise.all([this.#kernel.inherit(), this.#book.load()]);
    for (const { address } of this.#book.entries)
      this.#kernel.setTargets(address, inherited?.targets.get(address) ?? []);
    this.#host = { ...this.#host, interfaces: inherited?.interfaces ?? [] };
    await this.#checkHost();
    for (const entry of this.#book.entries) this.#watch(entry);
    void this.#repeat(checkIntervalMs, async () => {
      await this.#checkHost();
      await this.#kernel.repair();
      void this.#book.save();
    });
    void this.#repeat(countIntervalMs, () => this.#count());
  }

  stop(): void {
    this.#stop.abort();
    for (const { stop } of this.#names.values()) stop.abort();
  }

  async addressOf(name: VirtualName): Promise<string | undefined> {
    const watched = this.#names.get(keyOf(name)) ?? (await this.#assign(name));
    if (watched === undefined) return undefined;
    this.#book.markUsed(watched.entry);
    // The caller may be the first container of a new network.
    await Promise.all([watched.prepared, this.#updateHostRules()]);
    await this.#kernel.ready(watched.entry.address);
    return addressText(watched.entry.address);
  }

  async status(): Promise<readonly VirtualAddress[]> {
    await this.#count();
    return [...this.#names.values()]
      .map(({ entry: { name, address }, instances, connections }) => ({
        name: this.#domainNameOf(name),
        ...name,
        address: addressText(address),
        connections,
        instances: instances ?? null,
      }))
      .sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  setGauges(): void {
    const { metrics } = this.#options;
    metrics.gauge(['virtual', 'names'], this.#names.size);
    for (const { entry, instances, connections } of this.#names.values()) {
      const labels = [
        { name: 'name', value: this.#domainNameOf(entry.name) },
        { name: 'address', value: addressText(entry.address) },
      ];
      metrics.gauge(['virtual', 'connections'], connections, labels);
      if (instances === undefined) continue;
      metrics.gauge(['virtual', 'instances'], instances.filter(({ excluded }) => excluded === '').length, labels);
    }
  }

  #domainNameOf({ tag, service, datacenter }: VirtualName): string {
    const { domain, datacenter: own } = this.#options.dns();
    const labels = [tag, service, 'virtual', datacenter === own ? '' : datacenter, ...domain.split('.')];
    return labels.filter((label) => label !== '').join('.');
  }

  /** @returns undefined if the catalog has no instance of the name. @throws Error if that is unknown, or at the limit. */
  async #assign(name: VirtualName): Promise<WatchedName | undefined> {
    const { problems, namesMax } = this.#options;
    const first = await this.#read(name, 0, this.#stop.signal);
    const concurrent = this.#names.get(keyOf(name));
    if (concurrent !== undefined || first.Nodes.length === 0) return concurrent;
    if (this.#names.size >= namesMax) this.#releaseUnused();
    const entry = this.#book.assign(name, this.#host.realNetworks);
    reportLimit(
      problems,
      'max_names',
      entry === undefined && {
        cause: `${this.#names.size} names have a virtual address, and there is no room for ${this.#domainNameOf(name)}.`,
        remedy: 'Raise virtual_addresses.max_names or use a larger virtual_addresses.range, and restart the agent.',
      },
    );
    if (entry === undefined) throw new Error('no virtual address is free');
    return this.#watch(entry, first);
  }

  #releaseUnused(): void {
    const released = this.#book.releaseUnused();
    if (released === undefined) return;
    this.#names.get(keyOf(released.name))?.stop.abort();
    this.#names.delete(keyOf(released.name));
    this.#kernel.setTargets(released.address, null);
  }

  #watch(entry: Entry, first?: Instances): WatchedName {
    const { clock } = this.#options;
    const stop = new AbortController();
    const watched: WatchedName = { entry, stop, prepared: Promise.resolve(), isRegistered: false, connections: 0 };
    this.#names.set(keyOf(entry.name), watched);
    if (first !== undefined) this.#update(watched, first);
    const firstRead = new Promise<void>((onRead) => void this.#follow(watched, first?.Index ?? 0, onRead));
    const needed = first === undefined ? firstRead : this.#book.save();
    watched.prepared = withTimeout(
      clock,
      lookupWaitMs,
      () => new Error('timeout'),
      stop.signal,
      () => needed,
    )
      .catch(() => undefined)
      .then(() => this.#kernel.flushed());
    return watched;
  }

  /** Follows the changes of a service with blocking queries. */
  async #follow(watched: WatchedName, firstIndex: number, onRead: () => void): Promise<void> {
    const { clock, random, logger } = this.#options;
    const { signal } = watched.stop;
    const backoff = new Backoff(random, retryFirstMs, retryMaxMs);
    let index = firstIndex;
    while (!signal.aborted) {
      try {
        const reply = await this.#read(watched.entry.name, index, signal);
        if (signal.aborted) return;
        this.#update(watched, reply);
        onRead();
        index = Math.max(1, reply.Index);
        backoff.reset();
      } catch (error) {
        if (!signal.aborted) logger.debug('cannot read the instances', { service: watched.entry.name.service, error });
        // A plain read comes next, because a client agent can serve it during an outage.
        index = 0;
        await sleep(clock, backoff.next(), signal).catch(() => undefined);
      }
    }
  }

  #read({ datacenter, service, tag }: VirtualName, index: number, signal: AbortSignal): Promise<Instances> {
    const { caller, token, dns } = this.#options;
    const request = {
      Datacenter: datacenter,
      Token: token(),
      AllowStale: dns().allowStale,
      ServiceName: service,
      ServiceTags: tag === '' ? [] : [tag],
      TagFilter: tag !== '',
      ...(index > 0 && { MinQueryIndex: index }),
    };
    return caller.call('Health.ServiceNodes', request, signal);
  }

  #update(watched: WatchedName, { Nodes }: Instances): void {
    watched.isRegistered = Nodes.length > 0;
    watched.endpoints = endpointsOf(Nodes, watched.entry.name.datacenter, this.#options.dns());
    this.#select(watched);
  }

  #select(watched: WatchedName): void {
    if (watched.endpoints === undefined) return;
    const { targets, instances } = selectTargets(watched.endpoints, this.#facts!);
    watched.instances = instances;
    this.#kernel.setTargets(watched.entry.address, targets);
  }

  async #updateHostRules(): Promise<void> {
    this.#host = await hostRulesOf(this.#options, this.#host.interfaces);
    this.#kernel.setHost(this.#host);
  }

  async #checkHost(): Promise<void> {
    const { range, networks, dns, problems } = this.#options;
    const [hasUserlandProxy] = await Promise.all([this.#options.hasUserlandProxy(), this.#updateHostRules()]);
    const { nodeName, datacenter } = dns();
    const containerSubnets = networks.bridges.flatMap(({ subnets }) => subnets);
    const facts = { nodeName, datacenter, range, containerSubnets, hasUserlandProxy };
    if (!isDeepStrictEqual(facts, this.#facts)) {
      this.#facts = facts;
      for (const watched of this.#names.values()) this.#select(watched);
    }
    reportLimit(
      problems,
      'userland-proxy',
      !hasUserlandProxy && {
        cause:
          "Docker's userland proxy is off, so virtual addresses cannot reach this host's own containers. They use the instances on other hosts.",
        remedy: 'Remove "userland-proxy": false from /etc/docker/daemon.json, and restart the host.',
      },
    );
  }

  /** Reads the counters, and records which names are in use. Concurrent callers share one run of `nft`. */
  #count(): Promise<void> {
    return (this.#counting ??= (async () => {
      const counts = this.#names.size === 0 ? undefined : await this.#kernel.connections().catch(() => undefined);
      for (const watched of this.#names.values()) {
        const count = counts?.get(watched.entry.address) ?? watched.connections;
        const mayBeUsed = watched.isRegistered || watched.endpoints === undefined || count !== watched.connections;
        if (mayBeUsed) this.#book.markUsed(watched.entry);
        watched.connections = count;
      }
    })().finally(() => (this.#counting = undefined)));
  }

  async #repeat(intervalMs: number, work: () => Promise<void>): Promise<void> {
    const { clock, logger } = this.#options;
    const { signal } = this.#stop;
    while (!signal.aborted) {
      await work().catch((error: unknown) => logger.error('failed to check the virtual addresses', { error }));
      await sleep(clock, intervalMs, signal).catch(() => undefined);
    }
  }
}
