/**
 * Keeps the routes of one name current: with the catalog's instances on other hosts, and the local state's on this one.
 * An idle name watches only the services that exist, because the list of services tells when another one returns.
 */
import { type DnsOptions, endpointsOf, type VirtualName } from '../../../dns/index.ts';
import type { SocketAddress } from '../../../base/interfaces/index.ts';
import {
  belongsTo,
  type CheckServiceNode,
  nodeMaintenanceCheckId,
  type VirtualInstance,
} from '../../../base/model/index.ts';
import { nameElements } from '../table/elements.ts';
import type { InheritedRoutes } from '../table/inheritance.ts';
import type { KernelTable } from '../table/kernel-table.ts';
import { endpointText, noRoutes, type PrivateAccess, privateNetworksOf, type Routes } from '../table/routes.ts';
import type { AddressBook, Entry } from './address-book.ts';
import type { CatalogWatches, FirstRead, ServiceWatch } from './catalog-watches.ts';
import { hasFailedNode, LastResort } from './last-resort.ts';
import type { OwnServices } from './own-services.ts';
import { inheritedCandidates, select } from './selection.ts';
import { type Candidate, candidatesOf, type HostFacts, isOwn } from './targets.ts';

/** The service that the leader registers for each server. It is not in the local state. */
const serverServiceId = 'consul';
/** Thousands of names may be idle, so they share one empty map. */
const noWatches: ReadonlyMap<string, ServiceWatch> = new Map();

/** What all names share. */
export interface NameContext {
  readonly book: AddressBook;
  readonly kernel: KernelTable;
  /** Receives who may call a name's private targets, or undefined if it has none. */
  readonly onPrivateAccess: (address: string, access: PrivateAccess | undefined) => void;
  readonly watches: CatalogWatches;
  readonly own: OwnServices;
  readonly dns: () => DnsOptions;
  readonly facts: () => HostFacts;
  /** Returns whether the address belongs to this host or to one of its containers. */
  readonly isLocalAddress: (address: string) => boolean;
  /** Receives the targets of a name that are on failed nodes, and the addresses of its healthy ones. */
  readonly onNodes: (name: WatchedName, failed: readonly SocketAddress[], alive: readonly string[]) => void;
}

export class WatchedName {
  readonly entry: Entry;
  routes: Routes = noRoutes;
  /** It is undefined until the catalog has responded. */
  instances: readonly VirtualInstance[] | undefined;
  /** Whether the name has an instance, healthy or not. */
  isRegistered = false;
  /** The nodes of the targets that the name had last. */
  lastNodes: readonly string[] = [];
  /** The nodes that have an instance of the name and are in maintenance mode. */
  nodesInMaintenance: readonly string[] = [];
  readonly #context: NameContext;
  /** It exists only while the name has instances. */
  #lastResort: LastResort | undefined;
  #watches = noWatches;
  /** The routes in the table of an earlier process. They stay in use until the catalog responds. */
  readonly #inherited: InheritedRoutes | undefined;
  /** Its targets on other hosts. A local one stays out after its network is removed, because another may get the address. */
  #inheritedRemote: readonly Candidate[] | undefined;
  /** These exist only if a lookup has waited for the catalog. */
  #firstRead: Promise<void> | undefined;
  #onRead: (() => void) | undefined;

  /** @param known.reads the results that the caller has just read, by service. */
  constructor(
    entry: Entry,
    context: NameContext,
    known: { readonly inherited?: InheritedRoutes | undefined; readonly reads?: ReadonlyMap<string, FirstRead> },
  ) {
    this.entry = entry;
    this.#context = context;
    const hasTargets = known.inherited !== undefined && inheritedCandidates(known.inherited).length > 0;
    this.#inherited = hasTargets ? known.inherited : undefined;
    // The file is outdated if the earlier process has ended just after the name got an instance.
    if (hasTargets) context.book.change(entry, { state: 'active' });
    this.update(known.reads);
  }

  /** The name of its elements in the table. */
  get owner(): string {
    return ownerOf(this.entry.address);
  }

  get isIdle(): boolean {
    return this.entry.state === 'idle';
  }

  /** Whether the name has no instance, and no read is pending that could find one. */
  get isEmpty(): boolean {
    if (this.isRegistered || (this.instances === undefined && !this.isIdle)) return false;
    for (const { rows } of this.#watches.values()) if (rows === undefined) return false;
    return true;
  }

  /** Resolves when the catalog has responded about all services of the name. */
  firstRead(): Promise<void> {
    if (this.instances !== undefined) return Promise.resolve();
    return (this.#firstRead ??= new Promise((resolve) => (this.#onRead = resolve)));
  }

  setIdle(isIdle: boolean): void {
    if (isIdle === this.isIdle) return;
    this.#context.book.change(this.entry, { state: isIdle ? 'idle' : 'active' });
    this.update();
  }

  release(): void {
    for (const watch of this.#watches.values()) watch.release();
    this.#context.kernel.set(this.owner, () => []);
    this.#context.onPrivateAccess(this.entry.address, undefined);
    this.#context.onNodes(this, [], []);
  }

  update(reads?: ReadonlyMap<string, FirstRead>): void {
    const { kernel, book, own, dns } = this.#context;
    const { name, address } = this.entry;
    const facts = this.#context.facts();
    const { rows, isComplete } = this.#catalogRows(reads);
    const isFromLocalState = (row: CheckServiceNode): boolean =>
      isOwn(row, name, facts) && row.Service.ID !== serverServiceId;
    const accepted = new Map(rows.filter(isFromLocalState).map((row) => [row.Service.ID, row]));
    if (isComplete) book.change(this.entry, { acceptedIds: [...accepted.keys()].sort() });
    const ownRows = name.datacenter === facts.datacenter ? own.instancesOf(name.service, this.entry.acceptedIds) : [];
    const instances = [
      ...rows.filter((row) => !isFromLocalState(row)),
      ...ownRows.map((row) => withCatalogTags(row, accepted.get(row.Service.ID))),
    ].filter((row) => belongsTo(name, row));
    if (isComplete) this.#onRead?.();
    if (instances.length > 0 || this.isRegistered) book.markUsed(this.entry);
    if (instances.length > 0) book.change(this.entry, { state: 'active', dialedAtMs: undefined });
    // Thousands of former tags may share the watch of one service, so a name that stays empty does no further work.
    else if (!this.isRegistered && this.instances !== undefined) return;

    const inherited = this.#inherited === undefined ? [] : inheritedCandidates(this.#inherited);
    const inheritedTargets = new Set(inherited.map(({ target }) => endpointText(target as SocketAddress)));
    const ordinary = candidatesOf(name, endpointsOf(instances, name.datacenter, dns()), facts, inheritedTargets);
    this.#lastResort = instances.length === 0 ? undefined : (this.#lastResort ?? new LastResort(name));
    const candidates = this.#lastResort?.apply(ordinary, facts, inheritedTargets) ?? [];
    const isRemote = ({ target }: Candidate): boolean =>
      !this.#context.isLocalAddress((target as SocketAddress).address);
    const isRead = isComplete || this.instances !== undefined;
    this.#inheritedRemote = isRead ? undefined : (this.#inheritedRemote ?? inherited).filter(isRemote);
    const selection = select([...candidates, ...(this.#inheritedRemote ?? [])], facts);

    this.isRegistered = instances.length > 0;
    const inMaintenance = instances.filter(({ Checks }) =>
      Checks.some(({ CheckID }) => CheckID === nodeMaintenanceCheckId),
    );
    this.nodesInMaintenance = [...new Set(inMaintenance.map(({ Node }) => Node.Node))];
    this.routes = isRead && !this.isRegistered ? noRoutes : selection.routes;
    if (isRead) this.instances = selection.instances;
    const nodes = selection.instances.filter(({ excluded }) => excluded === '').map(({ node }) => node);
    if (nodes.length > 0) this.lastNodes = [...new Set(nodes)];
    this.#reportAccess(selection.routes, isRead);
    kernel.set(this.owner, (numberOf) => nameElements(address, selection.routes, numberOf));
    this.#reportNodes(candidates);
  }

  /** Returns the instances of the name's own service and of those with a port suffix, as far as they are known. */
  #catalogRows(reads: ReadonlyMap<string, FirstRead> | undefined): {
    readonly rows: readonly CheckServiceNode[];
    readonly isComplete: boolean;
  } {
    const { watches } = this.#context;
    const { datacenter, service } = this.entry.name;
    const { names } = watches.directoryOf(datacenter);
    const watchesOwnService = !this.isIdle || names?.has(service) === true;
    const services = [...(watchesOwnService ? [service] : []), ...(names?.suffixedOf(service) ?? [])];
    for (const [each, watch] of this.#watches) if (!services.includes(each)) watch.release();
    const watchOf = (each: string): ServiceWatch =>
      this.#watches.get(each) ?? watches.watch(datacenter, each, () => this.update(), reads?.get(each));
    this.#watches = services.length === 0 ? noWatches : new Map(services.map((each) => [each, watchOf(each)]));
    const lists = [...this.#watches.values()].map(({ rows }) => rows);
    // Only the list of services tells whether an idle name has returned, and whether the inherited ports still exist.
    const needsNames = names === undefined && (this.isIdle || (this.#inherited?.byPort.size ?? 0) > 0);
    return { rows: lists.flatMap((rows) => rows ?? []), isComplete: !needsNames && !lists.includes(undefined) };
  }

  /** Until the catalog has been read, the stored networks stand in for those of the inherited targets. */
  #reportAccess(routes: Routes, isRead: boolean): void {
    const current = privateNetworksOf(routes);
    if (isRead) this.#context.book.change(this.entry, { privateTo: current });
    const networks = current && [...new Set([...current, ...(this.entry.privateTo ?? [])])];
    this.#context.onPrivateAccess(this.entry.address, networks && { networks, rings: routes.rings });
  }

  #reportNodes(candidates: readonly Candidate[]): void {
    const failed: SocketAddress[] = [];
    const alive: string[] = [];
    for (const { endpoint, target, use } of candidates) {
      if (!('address' in target)) continue;
      if (use === 'always') alive.push(target.address);
      else if (hasFailedNode(endpoint!.instance)) failed.push(target);
    }
    this.#context.onNodes(this, failed, alive);
  }
}

export const ownerOf = (address: string): string => `the address ${address}`;

export function domainNameOf({ tag, service, datacenter, project }: VirtualName, options: DnsOptions): string {
  if (project !== undefined) return service.slice(project.length + 1);
  const labels = [
    tag,
    service,
    'virtual',
    datacenter === options.datacenter ? '' : datacenter,
    ...options.domain.split('.'),
  ];
  return labels.filter((label) => label !== '').join('.');
}

/** With `EnableTagOverride`, the catalog owns the tags. While it is unknown, the local ones may be outdated. */
function withCatalogTags(local: CheckServiceNode, stored: CheckServiceNode | undefined): CheckServiceNode {
  if (!local.Service.EnableTagOverride) return local;
  return { ...local, Service: { ...local.Service, Tags: stored?.Service.Tags ?? [] } };
}
