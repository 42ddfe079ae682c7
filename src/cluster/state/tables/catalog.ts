/**
 * The catalog tables store nodes, their services, and the checks of both. Secondary indexes by service name, Connect
 * target, address and check state make the time of each read proportional to the size of its result.
 *
 * Results are cached. A joined row ({@link CheckServiceNode}, {@link ServiceNode}) stays the same frozen object until
 * its content changes. A result stays the same frozen array until one of its rows changes. An encoded row or result can
 * therefore be cached in a WeakMap, where it never becomes stale.
 *
 * Names are case-insensitive. Lists are ordered by node name, then by service or check ID. This file only stores rows.
 * catalog-writes.ts updates the Raft indexes that blocking queries use.
 */
import { invariant, runSync } from '../../../base/lib/index.ts';
import {
  type CheckServiceNode,
  connectProxyKind,
  type HealthCheck,
  type Node,
  type NodeInfo,
  type NodeService,
  type ServiceNode,
  serviceNodeOf,
} from '../../../base/model/index.ts';
import { joinKey } from '../composite-key.ts';
import { type RowMapping, ListCache, longListMin, noRows } from '../storage/list-cache.ts';
import { OrderedMap } from '../storage/ordered-map.ts';

/** Sorted rows with a cached list of them. */
class Rows<T> {
  readonly map: OrderedMap<T>;
  readonly #listCache: ListCache<T, T>;

  constructor(keyOf: (row: T) => string) {
    this.map = new OrderedMap();
    this.#listCache = new ListCache(this.map, { rowOf: identity, keyOf });
  }

  get list(): readonly T[] {
    return this.#listCache.rows;
  }

  /** See {@link ListCache.prebuild}. */
  prebuild(): Generator<void, void> | undefined {
    return this.#listCache.prebuild();
  }

  set(key: string, row: T): void {
    this.map.set(key, row);
    this.#listCache.touch(key);
  }

  delete(key: string): void {
    this.map.delete(key);
    this.#listCache.touch(key);
  }
}

const identity = <T>(row: T): T => row;

const idOfCheck = ({ CheckID }: HealthCheck): string => CheckID.toLowerCase();
const keyOfCheck = (check: HealthCheck): string => joinKey(check.Node.toLowerCase(), idOfCheck(check));

const nameOfNode = ({ Node: name }: { readonly Node: string }): string => name.toLowerCase();
const nodeRows: RowMapping<NodeEntry, Node> = { rowOf: (entry) => entry.node, keyOf: nameOfNode };
const infoRows: RowMapping<NodeEntry, NodeInfo> = {
  rowOf: (entry) => entry.info,
  keyOf: nameOfNode,
  prebuild: (entry) => entry.prebuild(),
};
const serviceRows: RowMapping<Instance, NodeService> = {
  rowOf: (instance) => instance.service,
  keyOf: ({ ID }) => ID.toLowerCase(),
};
const healthRows: RowMapping<Instance, CheckServiceNode> = {
  rowOf: (instance) => instance.health,
  keyOf: ({ Node: { Node: name }, Service: { ID } }) => joinKey(name.toLowerCase(), ID.toLowerCase()),
};
const catalogRows: RowMapping<Instance, ServiceNode> = {
  rowOf: (instance) => instance.catalog,
  keyOf: ({ Node: name, ServiceID }) => joinKey(name.toLowerCase(), ServiceID.toLowerCase()),
};
/** Instances of a service, by its lower-cased name. */
export type ServiceInstances = readonly [key: string, instances: readonly CheckServiceNode[]];
const groupRows: RowMapping<ServiceGroup, ServiceInstances> = {
  rowOf: (group) => [group.name, group.health],
  keyOf: ([name]) => name,
};

/** A node with its services and checks. */
export class NodeEntry {
  readonly key: string;
  node: Node;
  /** The node's service instances, by lower-cased service ID. */
  readonly services = new OrderedMap<Instance>();
  /** All checks of the node, by lower-cased check id. */
  readonly checks = new Rows(idOfCheck);
  /** The checks that do not belong to a service. */
  readonly nodeChecks = new Rows(idOfCheck);
  /** The node's services, keyed by service ID with its original letter case. */
  readonly #byId = new OrderedMap<NodeService>();
  readonly #serviceList = new ListCache(this.services, serviceRows);
  #serviceMap: OrderedMap<NodeService> | undefined;
  #info: NodeInfo | undefined;

  constructor(key: string, node: Node) {
    this.key = key;
    this.node = node;
  }

  get serviceList(): readonly NodeService[] {
    return this.#serviceList.rows;
  }

  /** See {@link ListCache.prebuild}. */
  prebuildServices(): Generator<void, void> | undefined {
    return this.#serviceList.prebuild();
  }

  /** Builds the node's service list and check list in steps, so that a later read of {@link info} is fast. */
  *prebuild(): Generator<void, void> {
    yield* this.#serviceList.prebuild() ?? [];
    yield* this.checks.prebuild() ?? [];
  }

  /** Returns a snapshot of the node's services, keyed by service ID with its original letter case. */
  get serviceMap(): OrderedMap<NodeService> {
    return (this.#serviceMap ??= this.#byId.clone());
  }

  putInstance(instance: Instance): void {
    this.dropInstance(instance.service.ID);
    const key = instance.service.ID.toLowerCase();
    this.services.set(key, instance);
    this.#serviceList.touch(key);
    this.#byId.set(instance.service.ID, instance.service);
  }

  /** @param id case-insensitive. An unknown ID is ignored. */
  dropInstance(id: string): void {
    const key = id.toLowerCase();
    const before = this.services.get(key);
    if (before === undefined) return;
    this.services.delete(key);
    this.#serviceList.touch(key);
    this.#byId.delete(before.service.ID);
  }

  get info(): NodeInfo {
    const { ID, Node, Address, TaggedAddresses, Meta } = this.node;
    return (this.#info ??= Object.freeze({
      ID,
      Node,
      Address,
      TaggedAddresses,
      Meta,
      Services: this.serviceList,
      Checks: this.checks.list,
    }));
  }

  /** Drops the cached values after a row has changed. */
  invalidate(): void {
    this.#serviceMap = undefined;
    this.#info = undefined;
  }
}

/** One service on one node. */
export class Instance {
  readonly nodeEntry: NodeEntry;
  /** The instance's key in sorted lists, which orders by node name and then by service ID. */
  readonly key: string;
  readonly service: NodeService;
  readonly checks: Rows<HealthCheck>;
  /** The secondary-index groups (by service name, Connect target, kind or address) that contain this instance. */
  readonly groups: ServiceGroup[] = [];
  #health: CheckServiceNode | undefined;
  #catalog: ServiceNode | undefined;

  constructor(nodeEntry: NodeEntry, service: NodeService, checks: Rows<HealthCheck>) {
    this.nodeEntry = nodeEntry;
    this.key = joinKey(nodeEntry.key, service.ID.toLowerCase());
    this.service = service;
    this.checks = checks;
  }

  /**
   * The instance as a row of a health query. `Checks` has the node checks first and then the service checks, each
   * ordered by ID.
   */
  get health(): CheckServiceNode {
    return (this.#health ??= Object.freeze({
      Node: this.nodeEntry.node,
      Service: this.service,
      Checks: Object.freeze([...this.nodeEntry.nodeChecks.list, ...this.checks.list]),
    }));
  }

  get catalog(): ServiceNode {
    return (this.#catalog ??= Object.freeze(serviceNodeOf(this.nodeEntry.node, this.service)));
  }

  /**
   * Drops the cached health row after a check has changed. The cached catalog row stays valid, because it contains no
   * checks.
   */
  invalidateHealth(): void {
    this.#health = undefined;
    for (const group of this.groups) group.invalidateHealth(this.key);
  }

  invalidate(): void {
    this.#catalog = undefined;
    this.#health = undefined;
    for (const group of this.groups) group.invalidate(this.key);
  }
}

/** Instances that share a service name, a Connect target or an address. */
export class ServiceGroup {
  /**
   * The value that the instances share. It is a service name, a Connect target, a kind or an address. Service names and
   * Connect targets are lower-cased.
   */
  readonly name: string;
  readonly instances = new OrderedMap<Instance>();
  readonly #health = new ListCache(this.instances, healthRows);
  readonly #catalog = new ListCache(this.instances, catalogRows);
  readonly #onTouch: (name: string) => void;
  #tags: ReadonlyMap<string, readonly string[]> | undefined;
  /** The key of the last instance that added a name or a tag to `#tags`. Later instances only repeat them. */
  #lastNewTagKey = '';
  /**
   * Identifies the run of `#mergeTagsSteps` that is in progress. A change to an instance clears it, which cancels that
   * run.
   */
  #tagsBuildId: object | undefined;

  /** @param onTouch is called with the group's name when its health list changes. */
  constructor(name: string, onTouch: (name: string) => void) {
    this.name = name;
    this.#onTouch = onTouch;
  }

  get health(): readonly CheckServiceNode[] {
    return this.#health.rows;
  }

  get catalog(): readonly ServiceNode[] {
    return this.#catalog.rows;
  }

  /** See {@link ListCache.prebuild}. */
  prebuild(list: 'health' | 'catalog'): Generator<void, void> | undefined {
    return (list === 'health' ? this.#health : this.#catalog).prebuild();
  }

  /**
   * Maps the service name to the union of its instances' tags, in order of first appearance. Names that differ only in
   * case have separate entries.
   */
  get tags(): ReadonlyMap<string, readonly string[]> {
    if (this.#tags === undefined) runSync(this.#mergeTagsSteps());
    return this.#tags!;
  }

  /**
   * Builds {@link tags} in steps. If an instance changes meanwhile, the build stops and the next read computes the tags
   * synchronously, because a build that restarts on every change might never finish.
   */
  prebuildTags(): Generator<void, void> | undefined {
    return this.#tags !== undefined || this.instances.size < longListMin ? undefined : this.#mergeTagsSteps();
  }

  *#mergeTagsSteps(): Generator<void, void> {
    const buildId = {};
    this.#tagsBuildId = buildId;
    const tags = new Map<string, Set<string>>();
    let lastNewTagKey = '';
    for (const { key, service } of this.instances.snapshotValues()) {
      const sizeBefore = tags.get(service.Service)?.size;
      const union = tags.get(service.Service) ?? new Set();
      tags.set(service.Service, union);
      for (const tag of service.Tags ?? noTags) union.add(tag);
      if (union.size !== sizeBefore) lastNewTagKey = key;
      yield;
      if (this.#tagsBuildId !== buildId) return;
    }
    this.#tags = new Map([...tags].map(([name, union]) => [name, Object.freeze([...union])]));
    this.#lastNewTagKey = lastNewTagKey;
  }

  /** @param key identifies the instance whose checks have changed. */
  invalidateHealth(key: string): void {
    this.#health.touch(key);
    this.#onTouch(this.name);
  }

  /** @param key identifies the instance that was added, changed or removed. */
  invalidate(key: string): void {
    this.invalidateHealth(key);
    this.#catalog.touch(key);
  }

  /** Whether {@link tags} is up to date. */
  get hasTags(): boolean {
    return this.#tags !== undefined;
  }

  /** Discards the merged tags, unless the instance that was added or removed only repeats those of earlier ones. */
  invalidateTags({ key, service }: Instance): void {
    const union = key > this.#lastNewTagKey ? this.#tags?.get(service.Service) : undefined;
    if (union !== undefined && (service.Tags ?? noTags).every((tag) => union.includes(tag))) return;
    this.#tags = undefined;
    this.#tagsBuildId = undefined;
  }
}

const noTags: readonly string[] = Object.freeze([]);

/** The pseudo-state under which every check is listed, whatever its status. */
const anyState = 'any';

/** The kinds of catalog read whose result can be a long list, which {@link Catalog.prebuild} builds in steps. */
export type LongCatalogRead =
  | 'nodes'
  | 'nodeInfos'
  | 'nodeInfo'
  | 'servicesOfNode'
  | 'checksOfNode'
  | 'health'
  | 'catalog'
  | 'checksInState'
  | 'checksOfService'
  | 'tags'
  | 'everything';

/**
 * A secondary index that maps a name to the group of instances that share it. A group is removed when it becomes empty.
 */
class Groups {
  readonly #groups = new Map<string, ServiceGroup>();
  /** The same groups sorted by name, for listing. */
  readonly #inOrder = new OrderedMap<ServiceGroup>();
  readonly #listCache = new ListCache(this.#inOrder, groupRows);
  readonly #onTouch = (name: string): void => this.#listCache.touch(name);

  get(name: string): ServiceGroup | undefined {
    return this.#groups.get(name);
  }

  /** The instances of every group. */
  get health(): readonly ServiceInstances[] {
    return this.#listCache.rows;
  }

  /** Builds the health lists of all groups in steps. */
  *prebuild(): Generator<void, void> {
    for (const group of this.#inOrder.snapshotValues()) {
      yield* group.prebuild('health') ?? [];
      yield;
    }
    yield* this.#listCache.prebuild() ?? [];
  }

  add(name: string, instance: Instance): void {
    let group = this.#groups.get(name);
    if (group === undefined) {
      group = new ServiceGroup(name, this.#onTouch);
      this.#groups.set(name, group);
      this.#inOrder.set(name, group);
    }
    group.instances.set(instance.key, instance);
    instance.groups.push(group);
    group.invalidateTags(instance);
    group.invalidate(instance.key);
  }

  remove(name: string, instance: Instance): void {
    const group = this.#groups.get(name);
    invariant(group !== undefined && group.instances.delete(instance.key), `${instance.key} must be in group ${name}`);
    instance.groups.splice(instance.groups.indexOf(group), 1);
    group.invalidateTags(instance);
    group.invalidate(instance.key);
    if (group.instances.size > 0) return;
    this.#groups.delete(name);
    this.#inOrder.delete(name);
  }
}

/**
 * A secondary index that groups checks by the value of one field, such as the status. A list is removed when it becomes
 * empty.
 */
class CheckLists {
  readonly #lists = new Map<string, Rows<HealthCheck>>();

  list(column: string): readonly HealthCheck[] {
    return this.#lists.get(column)?.list ?? noRows;
  }

  /** See {@link ListCache.prebuild}. */
  prebuild(column: string): Generator<void, void> | undefined {
    return this.#lists.get(column)?.prebuild();
  }

  add(column: string, key: string, check: HealthCheck): void {
    let list = this.#lists.get(column);
    if (list === undefined) this.#lists.set(column, (list = new Rows(keyOfCheck)));
    list.set(key, check);
  }

  remove(column: string, key: string): void {
    const list = this.#lists.get(column);
    list?.delete(key);
    if (list?.map.size === 0) this.#lists.delete(column);
  }
}

/** Returns the mesh service that an instance serves: a proxy's destination, or its own name if it is Connect-native. */
export function connectTargetOf(service: NodeService): string | undefined {
  if (service.Kind === connectProxyKind) return service.Proxy.DestinationServiceName?.toLowerCase();
  return service.Connect.Native ? service.Service.toLowerCase() : undefined;
}

export class Catalog {
  readonly #nodes = new Rows<NodeEntry>(({ key }) => key);
  readonly #nodeList = new ListCache(this.#nodes.map, nodeRows);
  readonly #nodeInfos = new ListCache(this.#nodes.map, infoRows);
  /** Nodes by lower-cased ID. Nodes without an ID are omitted. */
  readonly #nodeIds = new OrderedMap<NodeEntry>();
  readonly #services = new Groups();
  readonly #connect = new Groups();
  /** Instances by their address, which defaults to the address of their node. */
  readonly #addresses = new Groups();
  /** Proxies and gateways, by their kind. */
  readonly #kinds = new Groups();
  readonly #checksInState = new CheckLists();
  readonly #checksOfService = new CheckLists();
  /** Tags by service name in its original case. */
  readonly #tags = new OrderedMap<readonly string[]>();
  /** Maps a lower-cased service name to the keys in {@link #tags} that differ from it only in case. */
  readonly #namesOfTags = new Map<string, readonly string[]>();
  /** The lower-cased names of the existing services whose tags may have changed since {@link #tags} was updated. */
  readonly #staleTags = new Set<string>();
  #tagsByService: OrderedMap<readonly string[]> | undefined;
  /**
   * Lets `#prebuildAll`, which builds the cached lists in advance, skip an unchanged catalog. The field holds the node
   * list from the last run. Any change to the catalog replaces that array.
   */
  #prebuiltFor: readonly NodeInfo[] | undefined;

  /** Looks up a node by its case-insensitive name. */
  node(name: string): NodeEntry | undefined {
    return this.#nodes.map.get(name.toLowerCase());
  }

  nodeById(id: string): NodeEntry | undefined {
    return this.#nodeIds.get(id.toLowerCase());
  }

  /** The node whose id begins with `prefix`, if there is exactly one. */
  nodeByIdPrefix(prefix: string): NodeEntry | undefined {
    const found = this.#nodeIds.firstOfPrefix(prefix.toLowerCase(), 2);
    return found.length === 1 ? found[0] : undefined;
  }

  /** Looks up the instances of a service by its case-insensitive name. */
  service(name: string): ServiceGroup | undefined {
    return this.#services.get(name) ?? this.#services.get(name.toLowerCase());
  }

  connect(name: string): ServiceGroup | undefined {
    return this.#connect.get(name.toLowerCase());
  }

  atAddress(address: string): ServiceGroup | undefined {
    return this.#addresses.get(address);
  }

  /** Proxies or gateways of a kind. */
  ofKind(kind: string): ServiceGroup | undefined {
    return this.#kinds.get(kind);
  }

  /** @param state a check state, or `any` for all checks. */
  checksInState(state: string): readonly HealthCheck[] {
    return this.#checksInState.list(state);
  }

  checksOfService(name: string): readonly HealthCheck[] {
    return this.#checksOfService.list(name.toLowerCase());
  }

  get nodeList(): readonly Node[] {
    return this.#nodeList.rows;
  }

  get nodeInfos(): readonly NodeInfo[] {
    return this.#nodeInfos.rows;
  }

  /** Maps each service name to the union of its instances' tags. Only changed services are recomputed. */
  get tagsByService(): OrderedMap<readonly string[]> {
    runSync(this.#refreshTagsSteps());
    return (this.#tagsByService ??= this.#tags.clone());
  }

  /** Instances of each service, by its lower-cased name. */
  get healthOfServices(): readonly ServiceInstances[] {
    return this.#services.health;
  }

  /**
   * Precomputes the large result lists that a read will need, so that the read itself is fast. The generator yields
   * after each row, so that the caller can let the event loop run. If rows change in the meantime, the read updates the
   * lists.
   * @returns undefined if there is too little work to need a generator.
   */
  prebuild(read: LongCatalogRead, name: string): Generator<void, void> | undefined {
    switch (read) {
      case 'nodes':
        return this.#nodeList.prebuild();
      case 'nodeInfos':
        return this.#nodeInfos.prebuild();
      case 'nodeInfo':
        return this.node(name)?.prebuild();
      case 'servicesOfNode':
        return (this.node(name) ?? this.nodeByIdPrefix(name))?.prebuildServices();
      case 'checksOfNode':
        return this.node(name)?.checks.prebuild();
      case 'health':
      case 'catalog':
        return this.service(name)?.prebuild(read);
      case 'checksInState':
        return this.#checksInState.prebuild(name);
      case 'checksOfService':
        return this.#checksOfService.prebuild(name.toLowerCase());
      case 'tags':
        return this.#staleTags.size === 0 ? undefined : this.#refreshTagsSteps();
      case 'everything':
        return this.#prebuildAll();
    }
  }

  *#prebuildAll(): Generator<void, void> {
    yield* this.#nodeInfos.prebuild() ?? [];
    const infos = this.nodeInfos;
    if (infos === this.#prebuiltFor) return;
    yield* this.#services.prebuild();
    yield* this.#refreshTagsSteps();
    this.#prebuiltFor = infos;
  }

  *#refreshTagsSteps(): Generator<void, void> {
    for (const key of this.#staleTags) {
      yield* this.#services.get(key)?.prebuildTags() ?? [];
      this.#refreshTagsOf(key);
      yield;
    }
  }

  #touchTags(key: string): void {
    const group = this.#services.get(key);
    // A service without instances is removed at once, because the tags may never be read.
    if (group === undefined) this.#refreshTagsOf(key);
    else if (!group.hasTags) this.#staleTags.add(key);
  }

  #refreshTagsOf(key: string): void {
    for (const name of this.#namesOfTags.get(key) ?? []) this.#tags.delete(name);
    const tags = this.#services.get(key)?.tags;
    if (tags === undefined) this.#namesOfTags.delete(key);
    else this.#namesOfTags.set(key, [...tags.keys()]);
    for (const [name, union] of tags ?? []) this.#tags.set(name, union);
    this.#staleTags.delete(key);
    this.#tagsByService = undefined;
  }

  /** Writes the node's fields and keeps its services and checks. */
  putNode(node: Node): NodeEntry {
    const key = node.Node.toLowerCase();
    let entry = this.#nodes.map.get(key);
    if (entry === undefined) {
      entry = new NodeEntry(key, node);
      this.#nodes.set(key, entry);
    } else {
      this.#removeId(entry);
      const moved = entry.node.Address !== node.Address;
      const instances = entry.services.values();
      if (moved) for (const instance of instances) this.#addresses.remove(addressOf(instance), instance);
      entry.node = node;
      if (moved) for (const instance of instances) this.#addresses.add(addressOf(instance), instance);
      for (const instance of instances) instance.invalidate();
      entry.invalidate();
    }
    if (node.ID !== '') this.#nodeIds.set(node.ID.toLowerCase(), entry);
    this.#nodeList.touch(key);
    this.#nodeInfos.touch(key);
    return entry;
  }

  /** Removes a node, which must have no services or checks. */
  dropNode(entry: NodeEntry): void {
    invariant(
      entry.services.size === 0 && entry.checks.map.size === 0,
      `node ${entry.key} must be empty when it is deleted`,
    );
    this.#nodes.delete(entry.key);
    this.#removeId(entry);
    this.#nodeList.touch(entry.key);
    this.#nodeInfos.touch(entry.key);
  }

  putService(entry: NodeEntry, service: NodeService): void {
    const key = service.ID.toLowerCase();
    const before = entry.services.get(key);
    if (before !== undefined) this.#unlink(before);
    const instance = new Instance(entry, service, before?.checks ?? new Rows(idOfCheck));
    entry.putInstance(instance);
    this.#services.add(service.Service.toLowerCase(), instance);
    this.#touchTags(service.Service.toLowerCase());
    const target = connectTargetOf(service);
    if (target !== undefined) this.#connect.add(target, instance);
    if (service.Kind !== '') this.#kinds.add(service.Kind, instance);
    this.#addresses.add(addressOf(instance), instance);
    this.#invalidateServices(entry);
  }

  /** Removes a service instance, which must have no checks. */
  dropService(instance: Instance): void {
    invariant(instance.checks.map.size === 0, `service ${instance.key} must have no checks when it is deleted`);
    instance.nodeEntry.dropInstance(instance.service.ID);
    this.#unlink(instance);
    this.#invalidateServices(instance.nodeEntry);
  }

  putCheck(entry: NodeEntry, check: HealthCheck): void {
    const id = check.CheckID.toLowerCase();
    const before = entry.checks.map.get(id);
    if (before !== undefined) this.#unlinkCheck(entry, before);
    entry.checks.set(id, check);
    const key = joinKey(entry.key, id);
    for (const state of [check.Status, anyState]) this.#checksInState.add(state, key, check);
    if (check.ServiceName !== '') this.#checksOfService.add(check.ServiceName.toLowerCase(), key, check);
    if (check.ServiceID === '') {
      entry.nodeChecks.set(id, check);
    } else {
      const instance = entry.services.get(check.ServiceID.toLowerCase());
      invariant(instance !== undefined, `service ${check.ServiceID} of check ${check.CheckID} must exist`);
      instance.checks.set(id, check);
    }
    this.#invalidateCheck(entry, check);
  }

  dropCheck(entry: NodeEntry, check: HealthCheck): void {
    entry.checks.delete(check.CheckID.toLowerCase());
    this.#unlinkCheck(entry, check);
  }

  #unlink(instance: Instance): void {
    this.#services.remove(instance.service.Service.toLowerCase(), instance);
    this.#touchTags(instance.service.Service.toLowerCase());
    const target = connectTargetOf(instance.service);
    if (target !== undefined) this.#connect.remove(target, instance);
    if (instance.service.Kind !== '') this.#kinds.remove(instance.service.Kind, instance);
    this.#addresses.remove(addressOf(instance), instance);
  }

  #unlinkCheck(entry: NodeEntry, check: HealthCheck): void {
    const id = check.CheckID.toLowerCase();
    const key = joinKey(entry.key, id);
    for (const state of [check.Status, anyState]) this.#checksInState.remove(state, key);
    if (check.ServiceName !== '') this.#checksOfService.remove(check.ServiceName.toLowerCase(), key);
    if (check.ServiceID === '') entry.nodeChecks.delete(id);
    else entry.services.get(check.ServiceID.toLowerCase())?.checks.delete(id);
    this.#invalidateCheck(entry, check);
  }

  #invalidateCheck(entry: NodeEntry, check: HealthCheck): void {
    if (check.ServiceID === '') entry.services.forEach((instance) => instance.invalidateHealth());
    else entry.services.get(check.ServiceID.toLowerCase())?.invalidateHealth();
    entry.invalidate();
    this.#nodeInfos.touch(entry.key);
  }

  #invalidateServices(entry: NodeEntry): void {
    entry.invalidate();
    this.#nodeInfos.touch(entry.key);
  }

  #removeId(entry: NodeEntry): void {
    const id = entry.node.ID.toLowerCase();
    if (id !== '' && this.#nodeIds.get(id) === entry) this.#nodeIds.delete(id);
  }
}

function addressOf(instance: Instance): string {
  return instance.service.Address === '' ? instance.nodeEntry.node.Address : instance.service.Address;
}
