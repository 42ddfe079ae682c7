/**
 * Gives a name a stable address at its first lookup, and updates the names that a change affects. A name without
 * instances becomes idle when it is not used, and is released when a new name needs its place.
 */
import type { DnsOptions, VirtualName } from '../../../dns/index.ts';
import type { ProblemReporter } from '../../../base/interfaces/index.ts';
import { type Cidr, inNetwork, waitAtMost } from '../../../base/lib/index.ts';
import { belongsTo } from '../../../base/model/index.ts';
import type { CatalogListOptions } from '../catalog-list.ts';
import type { CatalogReader } from '../catalog-reader.ts';
import { cidrText } from '../ipv4.ts';
import { reportLimit } from '../limits.ts';
import type { Inheritance } from '../table/inheritance.ts';
import type { ListedElement, Nft } from '../table/nft.ts';
import { AddressBook, type AddressBookOptions, type Entry, keyOf } from './address-book.ts';
import { CatalogWatches, type FirstRead } from './catalog-watches.ts';
import { coveringServicesOf, Orphans } from './orphans.ts';
import { OwnServices, type OwnServicesOptions } from './own-services.ts';
import { Counts } from './service-names.ts';
import { domainNameOf, type NameContext, WatchedName } from './watched-name.ts';

/** How long a lookup waits for the disk, the catalog or local containers if it can succeed without them, in ms. */
const lookupWaitMs = 1000;
/** A name without instances becomes idle after this long without use, in ms. Its only container may be restarting. */
const idleAfterMs = 30_000;
/** The number of names without instances that keep their watch while the list of services is delayed. */
const delayedListWatchesMax = 128;

export interface NameTableOptions extends AddressBookOptions, CatalogListOptions, OwnServicesOptions {
  readonly nft: Nft;
  readonly dns: () => DnsOptions;
  readonly problems: ProblemReporter;
  /** Is called when a name has lost its address, so that no cached response keeps it. */
  readonly onReleased: () => void;
}

export interface NameTableParts extends Pick<
  NameContext,
  'kernel' | 'facts' | 'isLocalAddress' | 'onNodes' | 'onPrivateAccess'
> {
  readonly catalog: CatalogReader;
  readonly signal: AbortSignal;
  readonly realNetworks: () => readonly Cidr[];
  /** Resolves when the host is prepared for the local containers that are known so far. */
  readonly containersSettled: () => Promise<void>;
}

export class NameTable {
  readonly #options: NameTableOptions;
  readonly #parts: NameTableParts;
  readonly #context: NameContext;
  readonly #book: AddressBook;
  readonly #names = new Map<string, WatchedName>();
  readonly #byService = new Map<string, readonly WatchedName[]>();
  /** For each name, the revision of the table that its first response needs. */
  readonly #firstRevisions = new WeakMap<WatchedName, Promise<number>>();
  /** The short names that have an address, without their projects. */
  readonly #shortNames = new Counts();
  readonly #orphans: Orphans;
  #connections: ReadonlyMap<string, number> = new Map();
  #readingRefusals: Promise<void> | undefined;
  #counting: Promise<void> | undefined;
  /** The IDs of this node's services whose names are about to be updated. The empty ID stands for all. */
  readonly #changedIds = new Set<string>();

  constructor(options: NameTableOptions, parts: NameTableParts) {
    this.#options = options;
    this.#parts = parts;
    this.#book = new AddressBook(options);
    this.#orphans = new Orphans(options.clock, parts.kernel);
    const watches = new CatalogWatches(options, parts.catalog, parts.signal, (datacenter, update, isFirst) => {
      if (datacenter === options.dns().datacenter) this.#adoptOrphans(datacenter, update.added);
      this.#updateServices(isFirst ? this.#byService.keys() : [...update.added, ...update.removed]);
      this.#restoreReleased(datacenter, update.added);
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

  /** @param inheritance what the table of an earlier process has. */
  start(inheritance: Inheritance | undefined): void {
    const { ownInstances, dns, range } = this.#options;
    const { own, watches } = this.#context;
    own.refresh();
    ownInstances.onChange((serviceId) => this.ownServicesChanged([serviceId]));
    this.#connections = inheritance?.connections ?? new Map();
    for (const [address, routes] of inheritance?.routes ?? []) {
      const isOrphan = this.#book.entryAt(address) === undefined && inNetwork(address, cidrText(range));
      if (isOrphan) this.#orphans.add(address, routes);
    }
    for (const entry of this.#book.entries) this.#watch(entry, { inherited: inheritance?.routes.get(entry.address) });
    // Short names are recognized by this list, so that a name from outside never waits for the catalog.
    watches.directoryOf(dns().datacenter);
  }

  /** Updates the names of this node's services before the next write of the table. */
  ownServicesChanged(serviceIds: readonly string[]): void {
    const changed = this.#changedIds;
    const isDue = changed.size > 0;
    for (const id of serviceIds) changed.add(id);
    if (isDue || changed.size === 0) return;
    queueMicrotask(() => {
      const services = this.#context.own.refresh(changed.has('') ? undefined : changed);
      changed.clear();
      this.#updateServices(services);
    });
  }

  /** Resolves when the kernel translates the address. @throws Error if the catalog does not respond, or at the limit. */
  async addressOf(name: VirtualName): Promise<string | undefined> {
    const watched = this.#names.get(keyOf(name)) ?? (await this.#assign(name));
    if (watched === undefined) return undefined;
    this.#book.markUsed(watched.entry);
    watched.setIdle(false);
    const revision = await (this.#firstRevisions.get(watched) ?? this.#prepare(watched, watched.firstRead()));
    await this.#context.kernel.applied(revision, [watched.owner]);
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
        const { entry, isRegistered } = watched;
        const count = this.connectionsOf(watched);
        if (count > 0 || !kernel.has('counters')) this.#book.change(entry, { wasCalled: true });
        if (isRegistered || count > (before.get(entry.address) ?? 0)) this.#book.markUsed(entry);
      }
    })().finally(() => (this.#counting = undefined)));
  }

  /** Records the addresses to which the kernel has lately refused connections. Programs still have them. */
  noteRefusals(refused: readonly ListedElement[]): void {
    for (const address of new Set(refused.map(({ key }) => key[0]!))) {
      const entry = this.#book.entryAt(address);
      if (entry === undefined || this.#names.get(keyOf(entry.name))?.isRegistered === true) continue;
      this.#book.markDialed(entry);
      if (entry.state === 'released' && this.mayExist(entry.name)) this.#restore(entry);
    }
  }

  /** Ends the watches of the names that have no instance and are not in use, and resumes those of the others. */
  updateIdleNames(): void {
    const { watches } = this.#context;
    const unregistered = this.all.filter(({ isRegistered }) => !isRegistered);
    const delayed = unregistered.filter(({ entry }) => watches.directoryOf(entry.name.datacenter).list.isDelayed);
    const kept = new Set(this.#byUse(delayed).slice(-delayedListWatchesMax));
    for (const watched of unregistered) {
      if (watched.isEmpty) watched.setIdle(this.#book.unusedMs(watched.entry) >= idleAfterMs && !kept.has(watched));
    }
  }

  /** @returns undefined if the name has no instance. */
  async #assign(name: VirtualName): Promise<WatchedName | undefined> {
    const { problems, dns } = this.#options;
    const reads = await this.#findInstances(name);
    const concurrent = (): WatchedName | undefined => this.#names.get(keyOf(name));
    if (reads === undefined || concurrent() !== undefined) return concurrent();
    let entry = this.#book.assign(name, this.#parts.realNetworks());
    if (entry === undefined) {
      await this.#readRefusals();
      if (concurrent() !== undefined) return concurrent();
      entry = this.#assignAfterRelease(name);
    }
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

  #prepare(watched: WatchedName, needed: Promise<void>): Promise<number> {
    // A local container without a cluster port is registered before it can be a target.
    const known = needed.then(() => this.#parts.containersSettled());
    const revision = waitAtMost(this.#options.clock, lookupWaitMs, known).then(() =>
      this.#context.kernel.revisionOf(watched.owner),
    );
    this.#firstRevisions.set(watched, revision);
    return revision;
  }

  #watch(entry: Entry, known: ConstructorParameters<typeof WatchedName>[2]): WatchedName {
    const { name } = entry;
    this.#orphans.delete(entry.address);
    const watched = new WatchedName(entry, this.#context, known);
    this.#names.set(keyOf(name), watched);
    this.#byService.set(name.service, (this.#byService.get(name.service) ?? []).concat(watched));
    if (name.project !== undefined) this.#shortNames.add(domainNameOf(name, this.#options.dns()), 1);
    return watched;
  }

  /** Tells which names are being dialed, so that none of them is released first. Concurrent callers share one run of nft. */
  #readRefusals(): Promise<void> {
    return (this.#readingRefusals ??= this.#options.nft
      .list('refused')
      .then(
        (refused) => this.noteRefusals(refused),
        (error: unknown) => this.#options.logger.debug('cannot read the refused calls', { error }),
      )
      .finally(() => (this.#readingRefusals = undefined)));
  }

  /** Releases names without instances if the limit or the range requires it. @returns undefined if that makes no room. */
  #assignAfterRelease(name: VirtualName): Entry | undefined {
    const book = this.#book;
    const assign = (): Entry | undefined => book.assign(name, this.#parts.realNetworks());
    const empty = this.#byUse(this.all.filter(({ isEmpty }) => isEmpty));
    for (const watched of empty.splice(0, book.excess)) this.#release(watched);
    const entry = assign();
    if (entry !== undefined || empty.length === 0 || !book.isReusable(empty[0]!.entry)) return entry;
    this.#release(empty[0]!);
    return assign();
  }

  #byUse(names: readonly WatchedName[]): WatchedName[] {
    return names.toSorted((a, b) => this.#book.compareUse(a.entry, b.entry));
  }

  #release(watched: WatchedName): void {
    const { name } = watched.entry;
    const siblings = this.#byService.get(name.service)!.filter((each) => each !== watched);
    watched.release();
    this.#book.release(watched.entry);
    this.#names.delete(keyOf(name));
    if (siblings.length === 0) this.#byService.delete(name.service);
    else this.#byService.set(name.service, siblings);
    if (name.project !== undefined) this.#shortNames.add(domainNameOf(name, this.#options.dns()), -1);
    this.#options.onReleased();
  }

  /** The list does not tell whether a tag has returned, so a name with a tag waits for a lookup or a connection. */
  #restoreReleased(datacenter: string, appeared: readonly string[]): void {
    const services = coveringServicesOf(appeared);
    for (const entry of this.#book.released) {
      const { name } = entry;
      if (services.has(name.service) && name.datacenter === datacenter && name.tag === '') this.#restore(entry);
    }
  }

  /** Makes the address of a released name work again, unless it has just gone to another name. */
  #restore(released: Entry): void {
    if (this.#book.entryAt(released.address) !== released) return;
    const entry = this.#assignAfterRelease(released.name);
    if (entry !== undefined) this.#watch(entry, {});
  }

  #updateServices(services: Iterable<string>): void {
    for (const service of coveringServicesOf(services)) {
      for (const watched of this.#byService.get(service) ?? []) watched.update();
    }
  }

  #adoptOrphans(datacenter: string, appeared: readonly string[]): void {
    const realNetworks = this.#parts.realNetworks();
    this.#orphans.match(datacenter, appeared, {
      freeAddressFor: (name) =>
        this.#names.has(keyOf(name)) ? undefined : this.#book.freeAddressFor(name, realNetworks),
      adopt: (name, inherited) => {
        const entry = this.#book.assign(name, realNetworks);
        if (entry !== undefined) this.#watch(entry, { inherited });
        return entry !== undefined;
      },
    });
  }
}
