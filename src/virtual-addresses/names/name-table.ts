/** Gives a name a stable address at its first lookup, and updates the names that a change affects. */
import type { DnsOptions, VirtualName } from '../../dns/index.ts';
import type { ProblemReporter } from '../../interfaces/index.ts';
import { baseNameOf, belongsTo, type Cidr, inNetwork, waitAtMost } from '../../lib/index.ts';
import type { CatalogReader } from '../catalog-reader.ts';
import { cidrText } from '../ipv4.ts';
import { reportLimit } from '../limits.ts';
import { nameElements } from '../table/elements.ts';
import type { InheritedRoutes } from '../table/inheritance.ts';
import { noRoutes } from '../table/routes.ts';
import { AddressBook, type AddressBookOptions, type Entry, keyOf } from './address-book.ts';
import { CatalogWatches, type FirstRead } from './catalog-watches.ts';
import { OwnServices, type OwnServicesOptions } from './own-services.ts';
import { domainNameOf, type NameContext, ownerOf, WatchedName } from './watched-name.ts';

/** How long a lookup waits for the disk or the catalog if it can succeed without them, in ms. */
const lookupWaitMs = 1000;
/**
 * How long an address without a name waits for its service, in ms. Each service that appears meanwhile could have the
 * same hash by chance, so the time is limited.
 */
const adoptionMs = 600_000;

export interface NameTableOptions extends AddressBookOptions, OwnServicesOptions {
  readonly dns: () => DnsOptions;
  readonly problems: ProblemReporter;
  /** Is called when a name has lost its address, so that no cached response keeps it. */
  readonly onReleased: () => void;
}

export interface NameTableParts extends Pick<NameContext, 'kernel' | 'facts' | 'isLocalAddress' | 'onNodes'> {
  readonly catalog: CatalogReader;
  readonly signal: AbortSignal;
  readonly realNetworks: () => readonly Cidr[];
}

export class NameTable {
  readonly #options: NameTableOptions;
  readonly #parts: NameTableParts;
  readonly #context: NameContext;
  readonly #book: AddressBook;
  readonly #names = new Map<string, WatchedName>();
  readonly #byService = new Map<string, Set<WatchedName>>();
  /** For each name, the promise that resolves when a response may be sent for the first time. */
  readonly #prepared = new WeakMap<WatchedName, Promise<void>>();
  /** The short names that have or had an address, without their projects. */
  readonly #shortNames = new Set<string>();
  /** The inherited addresses that the address book lacks, because its file was damaged or lost. */
  readonly #orphans = new Map<string, InheritedRoutes>();
  #adoptionEndsMs: number | undefined;
  #connections: ReadonlyMap<string, number> = new Map();
  #counting: Promise<void> | undefined;
  #isOwnUpdateDue = false;

  constructor(options: NameTableOptions, parts: NameTableParts) {
    this.#options = options;
    this.#parts = parts;
    this.#book = new AddressBook(options);
    const watches = new CatalogWatches(parts.catalog, parts.signal, (datacenter, changed) => {
      this.#adoptOrphans(datacenter, changed);
      this.#updateServices(changed === 'all' ? [...this.#byService.keys()] : changed);
    });
    this.#context = { ...parts, book: this.#book, watches, own: new OwnServices(options), dns: options.dns };
  }

  get all(): readonly WatchedName[] {
    return [...this.#names.values()];
  }

  get size(): number {
    return this.#names.size;
  }

  load(): Promise<void> {
    return this.#book.load();
  }

  save(): Promise<void> {
    return this.#book.save();
  }

  /** @param inherited the routes in the kernel, by address. */
  start(inherited: ReadonlyMap<string, InheritedRoutes>): void {
    const { ownInstances, dns, range } = this.#options;
    const { own, watches, kernel } = this.#context;
    own.refresh();
    ownInstances.onChange(() => this.ownServicesChanged());
    const known = new Set(this.#book.entries.map(({ address }) => address));
    for (const [address, routes] of inherited) {
      if (known.has(address) || !inNetwork(address, cidrText(range))) continue;
      this.#orphans.set(address, routes);
      kernel.set(ownerOf(address), (numberOf) => nameElements(address, { ...noRoutes, ...routes }, numberOf));
    }
    for (const entry of this.#book.entries) this.#watch(entry, { inherited: inherited.get(entry.address) });
    // Short names are recognized by this list, so that a name from outside never waits for the catalog.
    watches.directoryOf(dns().datacenter);
  }

  /** Updates the names of this node's services before the next write of the table. */
  ownServicesChanged(): void {
    if (this.#isOwnUpdateDue) return;
    this.#isOwnUpdateDue = true;
    queueMicrotask(() => {
      this.#isOwnUpdateDue = false;
      this.#updateServices(this.#context.own.refresh());
    });
  }

  /** Resolves when the kernel translates the address. @throws Error if the catalog does not respond, or at the limit. */
  async addressOf(name: VirtualName): Promise<string | undefined> {
    const watched = this.#names.get(keyOf(name)) ?? (await this.#assign(name));
    if (watched === undefined) return undefined;
    this.#book.markUsed(watched.entry);
    const prepared = this.#prepared.get(watched) ?? this.#prepare(watched, watched.firstRead);
    await prepared;
    await this.#context.kernel.ready(watched.owner);
    return watched.entry.address;
  }

  mayBeShortName(name: string): boolean {
    const { own, watches } = this.#context;
    const { names } = watches.directoryOf(this.#options.dns().datacenter);
    return this.#shortNames.has(name) || own.names.hasEnding(name) || names?.hasEnding(name) === true;
  }

  /** Returns whether the name has an address, or a service exists that it may cover. */
  mayExist(name: VirtualName): boolean {
    const { own, watches } = this.#context;
    const { names } = watches.directoryOf(name.datacenter);
    return this.#names.has(keyOf(name)) || own.names.covers(name.service) || names?.covers(name.service) === true;
  }

  connectionsOf({ entry }: WatchedName): number {
    return this.#connections.get(entry.address) ?? 0;
  }

  /** Reads the counters, and records which names are in use. Concurrent callers share one run of nft. */
  count(): Promise<void> {
    return (this.#counting ??= (async () => {
      if (this.#names.size === 0) return;
      const { kernel } = this.#context;
      const before = this.#connections;
      this.#connections = await kernel.connections();
      for (const watched of this.#names.values()) {
        const { entry, isRegistered, instances } = watched;
        const count = this.connectionsOf(watched);
        if (count > 0 || !kernel.has('counters')) this.#book.change(entry, { wasCalled: true });
        if (isRegistered || instances === undefined || count !== (before.get(entry.address) ?? 0))
          this.#book.markUsed(entry);
      }
    })().finally(() => (this.#counting = undefined)));
  }

  /** @returns undefined if the name has no instance. */
  async #assign(name: VirtualName): Promise<WatchedName | undefined> {
    const { problems, namesMax, dns } = this.#options;
    const reads = await this.#findInstances(name);
    if (reads !== undefined && this.#names.size >= namesMax) await this.count();
    const concurrent = this.#names.get(keyOf(name));
    if (concurrent !== undefined || reads === undefined) return concurrent;
    if (this.#names.size >= namesMax) this.#releaseOne();
    const entry = this.#book.assign(name, this.#parts.realNetworks());
    reportLimit(
      problems,
      'max_names',
      entry === undefined && {
        cause: `${this.#names.size} names have a virtual address, and there is no room for ${domainNameOf(name, dns())}.`,
        remedy: 'Raise virtual_addresses.max_names or use a larger virtual_addresses.range, and restart the agent.',
      },
    );
    if (entry === undefined) throw new Error('no virtual address is free');
    const watched = this.#watch(entry, { reads });
    void this.#prepare(watched, this.#book.save());
    return watched;
  }

  /** Returns what the catalog has told about the name's services, or undefined if the name has no instance. */
  async #findInstances(name: VirtualName): Promise<ReadonlyMap<string, FirstRead> | undefined> {
    const { clock, dns } = this.#options;
    const { own, watches } = this.#context;
    const { datacenter, service } = name;
    const reads = new Map<string, FirstRead>();
    const isFound = (): boolean => [...reads.values()].some(({ Nodes }) => Nodes.some((row) => belongsTo(name, row)));
    const readOne = async (each: string): Promise<void> => void reads.set(each, await watches.read(datacenter, each));
    const readAll = async (): Promise<void> => {
      // This fails for an unknown datacenter, whose list of services must not be followed.
      await readOne(service);
      const directory = watches.directoryOf(datacenter);
      if (!isFound()) await waitAtMost(clock, lookupWaitMs, directory.firstRead);
      if (!isFound() && directory.names === undefined) throw new Error('the list of services is unknown');
      await Promise.all((directory.names?.suffixedOf(service) ?? []).map(readOne));
    };
    const isLocal = datacenter === dns().datacenter && own.instancesOf(service, []).some((row) => belongsTo(name, row));
    // Most services have no short name, and their project's lookups must be forwarded in an outage too.
    if (isLocal || name.project !== undefined) await waitAtMost(clock, lookupWaitMs, readAll());
    else await readAll();
    return isLocal || isFound() ? reads : undefined;
  }

  #prepare(watched: WatchedName, needed: Promise<void>): Promise<void> {
    const prepared = waitAtMost(this.#options.clock, lookupWaitMs, needed).then(() => this.#context.kernel.flushed());
    this.#prepared.set(watched, prepared);
    return prepared;
  }

  #watch(entry: Entry, known: ConstructorParameters<typeof WatchedName>[2]): WatchedName {
    const { name } = entry;
    this.#orphans.delete(entry.address);
    const watched = new WatchedName(entry, this.#context, known);
    this.#names.set(keyOf(name), watched);
    this.#byService.set(name.service, (this.#byService.get(name.service) ?? new Set<WatchedName>()).add(watched));
    if (name.project !== undefined) this.#shortNames.add(domainNameOf(name, this.#options.dns()));
    return watched;
  }

  #releaseOne(): void {
    const empty = this.all.filter(({ isRegistered, instances }) => !isRegistered && instances !== undefined);
    const name = this.#book.release(empty.map(({ entry }) => entry))?.name;
    if (name === undefined) return;
    const watched = this.#names.get(keyOf(name))!;
    const siblings = this.#byService.get(name.service)!;
    watched.release();
    this.#names.delete(keyOf(name));
    siblings.delete(watched);
    if (siblings.size === 0) this.#byService.delete(name.service);
    this.#options.onReleased();
  }

  #updateServices(services: Iterable<string>): void {
    const covering = new Set([...services].flatMap((service) => [service, baseNameOf(service) ?? service]));
    for (const service of covering) for (const watched of this.#byService.get(service) ?? []) watched.update();
  }

  /**
   * An address is a hash, so the catalog's names reveal the names of most orphans. The others lose their targets, but
   * are remembered for a while, because the catalog of a new cluster fills gradually.
   */
  #adoptOrphans(datacenter: string, changed: readonly string[] | 'all'): void {
    const { clock, dns } = this.#options;
    const { watches, kernel } = this.#context;
    if (this.#orphans.size === 0 || datacenter !== dns().datacenter) return;
    this.#adoptionEndsMs ??= clock.monotonicMs() + adoptionMs;
    if (clock.monotonicMs() > this.#adoptionEndsMs) return this.#orphans.clear();
    const { all } = watches.directoryOf(datacenter).names!;
    const services = changed === 'all' ? [...all] : changed.filter((service) => all.has(service));
    const realNetworks = this.#parts.realNetworks();
    const claims = new Map<string | undefined, VirtualName[]>();
    for (const name of untaggedNamesOf(datacenter, services)) {
      const address = this.#names.has(keyOf(name)) ? undefined : this.#book.freeAddressFor(name, realNetworks);
      if (address !== undefined) claims.set(address, [...(claims.get(address) ?? []), name]);
    }
    for (const [address, inherited] of this.#orphans) {
      const [name, ...rivals] = claims.get(address) ?? [];
      const entry = name !== undefined && rivals.length === 0 ? this.#book.assign(name, realNetworks) : undefined;
      if (entry !== undefined) {
        this.#watch(entry, { inherited });
        continue;
      }
      kernel.set(ownerOf(address), () => []);
      this.#orphans.set(address, noRoutes);
    }
  }
}

/** Returns the full names that cover the services, and their short names for each project that they may belong to. */
function untaggedNamesOf(datacenter: string, services: readonly string[]): readonly VirtualName[] {
  const covering = new Set(services.flatMap((service) => [service, baseNameOf(service) ?? service]));
  return [...covering].flatMap((service) => {
    const name = { datacenter, service, tag: '' };
    return [name, ...[...service.matchAll(/-/g)].map(({ index }) => ({ ...name, project: service.slice(0, index) }))];
  });
}
