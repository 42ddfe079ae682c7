import { atOnce } from '../../interfaces/index.ts';
/**
 * The catalog's tables: nodes, the services on them, and the checks of both. Secondary structures answer every read in
 * time proportional to its result: by service name, by Connect target, by address, by check state.
 *
 * Answers are cached. A joined row ({@link CheckServiceNode}, {@link ServiceNode}) is the same frozen object until
 * something it shows has changed, and an answer is the same frozen array until one of its rows has. So encoded forms
 * can be kept in a WeakMap keyed by a row, or by a whole answer, and never go stale.
 *
 * Names compare lower-cased; lists are ordered by node name, then service or check id. This file knows where rows are;
 * which index rows a write moves is in catalog-writes.ts.
 */
import { invariant } from '../../lib/index.ts';
import {
  type CheckServiceNode,
  connectProxyKind,
  type HealthCheck,
  type Node,
  type NodeInfo,
  type NodeService,
  type ServiceNode,
} from '../../model/index.ts';
import { joinKey } from '../join-key.ts';
import { type Listed, Listing, longMin, noRows } from '../storage/list-cache.ts';
import { OrderedMap } from '../storage/ordered-map.ts';

/** Rows in order, and the answer made of them. */
class Rows<T> {
  readonly map: OrderedMap<T>;
  readonly #listing: Listing<T, T>;

  constructor(keyOf: (row: T) => string) {
    this.map = new OrderedMap();
    this.#listing = new Listing(this.map, { rowOf: itself, keyOf });
  }

  get answer(): readonly T[] {
    return this.#listing.rows;
  }

  /** See {@link Listing.making}. */
  making(): Generator<void, void> | undefined {
    return this.#listing.making();
  }

  set(key: string, row: T): void {
    this.map.set(key, row);
    this.#listing.touch(key);
  }

  delete(key: string): void {
    this.map.delete(key);
    this.#listing.touch(key);
  }
}

const itself = <T>(row: T): T => row;

const idOfCheck = ({ CheckID }: HealthCheck): string => CheckID.toLowerCase();
const placeOfCheck = (check: HealthCheck): string => joinKey(check.Node.toLowerCase(), idOfCheck(check));

const nameOfNode = ({ Node: name }: { readonly Node: string }): string => name.toLowerCase();
const nodeRows: Listed<NodeEntry, Node> = { rowOf: (entry) => entry.node, keyOf: nameOfNode };
const infoRows: Listed<NodeEntry, NodeInfo> = {
  rowOf: (entry) => entry.info,
  keyOf: nameOfNode,
  making: (entry) => entry.making(),
};
const serviceRows: Listed<Instance, NodeService> = {
  rowOf: (instance) => instance.service,
  keyOf: ({ ID }) => ID.toLowerCase(),
};
const healthRows: Listed<Instance, CheckServiceNode> = {
  rowOf: (instance) => instance.health,
  keyOf: ({ Node: { Node: name }, Service: { ID } }) => joinKey(name.toLowerCase(), ID.toLowerCase()),
};
const catalogRows: Listed<Instance, ServiceNode> = {
  rowOf: (instance) => instance.catalog,
  keyOf: ({ Node: name, ServiceID }) => joinKey(name.toLowerCase(), ServiceID.toLowerCase()),
};
/** Instances of a service, by its lower-cased name. */
export type ServiceInstances = readonly [key: string, instances: readonly CheckServiceNode[]];
const groupRows: Listed<ServiceGroup, ServiceInstances> = {
  rowOf: (group) => [group.name, group.health],
  keyOf: ([name]) => name,
};

/** The node's columns and everything on it. */
export class NodeEntry {
  readonly key: string;
  node: Node;
  /** By lower-cased service id. */
  readonly services = new OrderedMap<Instance>();
  /** All checks of the node, by lower-cased check id. */
  readonly checks = new Rows(idOfCheck);
  /** Those that belong to no service. */
  readonly nodeChecks = new Rows(idOfCheck);
  /** By service id as written. */
  readonly #byId = new OrderedMap<NodeService>();
  readonly #serviceList = new Listing(this.services, serviceRows);
  #serviceMap: OrderedMap<NodeService> | undefined;
  #info: NodeInfo | undefined;

  constructor(key: string, node: Node) {
    this.key = key;
    this.node = node;
  }

  get serviceList(): readonly NodeService[] {
    return this.#serviceList.rows;
  }

  /** See {@link Listing.making}. */
  makingServices(): Generator<void, void> | undefined {
    return this.#serviceList.making();
  }

  /** Makes what {@link info} consists of in steps, as far as it is long. */
  *making(): Generator<void, void> {
    yield* this.#serviceList.making() ?? [];
    yield* this.checks.making() ?? [];
  }

  /** By service id as written. */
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

  /** @param id of any case; nothing happens when there is none. */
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
      Checks: this.checks.answer,
    }));
  }

  /** Forgets what was made of rows that have changed. */
  forget(): void {
    this.#serviceMap = undefined;
    this.#info = undefined;
  }
}

/** One service on one node. */
export class Instance {
  readonly on: NodeEntry;
  /** Orders by node name, then service id. */
  readonly key: string;
  readonly service: NodeService;
  readonly checks: Rows<HealthCheck>;
  /** The lists it is in. */
  readonly groups: ServiceGroup[] = [];
  #health: CheckServiceNode | undefined;
  #catalog: ServiceNode | undefined;

  constructor(on: NodeEntry, service: NodeService, checks: Rows<HealthCheck>) {
    this.on = on;
    this.key = joinKey(on.key, service.ID.toLowerCase());
    this.service = service;
    this.checks = checks;
  }

  /** Node checks by id, then the service's by id. */
  get health(): CheckServiceNode {
    return (this.#health ??= Object.freeze({
      Node: this.on.node,
      Service: this.service,
      Checks: Object.freeze([...this.on.nodeChecks.answer, ...this.checks.answer]),
    }));
  }

  get catalog(): ServiceNode {
    const { node } = this.on;
    const { service } = this;
    return (this.#catalog ??= Object.freeze({
      ID: node.ID,
      Node: node.Node,
      Address: node.Address,
      Datacenter: node.Datacenter,
      TaggedAddresses: node.TaggedAddresses,
      NodeMeta: node.Meta,
      ServiceKind: service.Kind,
      ServiceID: service.ID,
      ServiceName: service.Service,
      ServiceTags: service.Tags ?? noTags,
      ServiceAddress: service.Address,
      ServiceTaggedAddresses: service.TaggedAddresses,
      ServiceWeights: service.Weights ?? defaultWeights,
      ServiceMeta: service.Meta ?? noMeta,
      ServicePort: service.Port,
      ...(service.SocketPath && { ServiceSocketPath: service.SocketPath }),
      ...(service.Locality && { ServiceLocality: service.Locality }),
      ServiceEnableTagOverride: service.EnableTagOverride,
      ServiceProxy: service.Proxy,
      ServiceConnect: service.Connect,
      CreateIndex: service.CreateIndex,
      ModifyIndex: service.ModifyIndex,
    }));
  }

  /** A check changed: only the health row shows it. */
  forgetHealth(): void {
    this.#health = undefined;
    for (const group of this.groups) group.forgetHealth(this.key);
  }

  forget(): void {
    this.#catalog = undefined;
    this.#health = undefined;
    for (const group of this.groups) group.forget(this.key);
  }
}

/** Instances that are listed together: those of one service name, of one Connect target, at one address. */
export class ServiceGroup {
  /** Name as in the secondary structure, lower-cased. */
  readonly name: string;
  readonly instances = new OrderedMap<Instance>();
  readonly #health = new Listing(this.instances, healthRows);
  readonly #catalog = new Listing(this.instances, catalogRows);
  readonly #onTouch: (name: string) => void;
  #tags: ReadonlyMap<string, readonly string[]> | undefined;
  /** Another one when an instance has changed since. */
  #tagsUnderWay: object | undefined;

  /** @param onTouch is told its name when its health has changed. */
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

  /** See {@link Listing.making}. */
  making(list: 'health' | 'catalog'): Generator<void, void> | undefined {
    return (list === 'health' ? this.#health : this.#catalog).making();
  }

  /** Service name as written → union of its instances' tags, in order of first appearance. */
  get tags(): ReadonlyMap<string, readonly string[]> {
    if (this.#tags === undefined) atOnce(this.#unitingTags());
    return this.#tags!;
  }

  /** Makes {@link tags} in steps; given up when an instance changes between them, too often to wait for. */
  makingTags(): Generator<void, void> | undefined {
    return this.#tags !== undefined || this.instances.size < longMin ? undefined : this.#unitingTags();
  }

  *#unitingTags(): Generator<void, void> {
    const underWay = {};
    this.#tagsUnderWay = underWay;
    const tags = new Map<string, Set<string>>();
    for (const { service } of this.instances.valuesOfNow()) {
      const union = tags.get(service.Service) ?? new Set();
      tags.set(service.Service, union);
      for (const tag of service.Tags ?? noTags) union.add(tag);
      yield;
      if (this.#tagsUnderWay !== underWay) return;
    }
    this.#tags = new Map([...tags].map(([name, union]) => [name, Object.freeze([...union])]));
  }

  /** @param key of an instance whose checks have changed */
  forgetHealth(key: string): void {
    this.#health.touch(key);
    this.#onTouch(this.name);
  }

  /** @param key of an instance that has changed, come or gone */
  forget(key: string): void {
    this.forgetHealth(key);
    this.#catalog.touch(key);
    this.#tags = undefined;
    this.#tagsUnderWay = undefined;
  }
}

const noTags: readonly string[] = Object.freeze([]);
const noMeta: Readonly<Record<string, string>> = Object.freeze({});
const defaultWeights = Object.freeze({ Passing: 1, Warning: 1 });

/** Stands for all states of checks. */
const anyState = 'any';

/** What of the catalog may take long to read. */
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

/** Groups by name; a group without members does not exist. */
class Groups {
  readonly #groups = new Map<string, ServiceGroup>();
  /** The same in order, for who lists them. */
  readonly #inOrder = new OrderedMap<ServiceGroup>();
  readonly #listing = new Listing(this.#inOrder, groupRows);
  readonly #onTouch = (name: string): void => this.#listing.touch(name);

  get(name: string): ServiceGroup | undefined {
    return this.#groups.get(name);
  }

  /** The instances of each. */
  get health(): readonly ServiceInstances[] {
    return this.#listing.rows;
  }

  /** Makes the health of all in steps. */
  *making(): Generator<void, void> {
    for (const group of this.#inOrder.valuesOfNow()) {
      yield* group.making('health') ?? [];
      yield;
    }
    yield* this.#listing.making() ?? [];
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
    group.forget(instance.key);
  }

  remove(name: string, instance: Instance): void {
    const group = this.#groups.get(name);
    invariant(group !== undefined && group.instances.delete(instance.key), `${instance.key} is in group ${name}`);
    instance.groups.splice(instance.groups.indexOf(group), 1);
    group.forget(instance.key);
    if (group.instances.size > 0) return;
    this.#groups.delete(name);
    this.#inOrder.delete(name);
  }
}

/** Checks by a column; a list without members does not exist. */
class CheckLists {
  readonly #lists = new Map<string, Rows<HealthCheck>>();

  answer(column: string): readonly HealthCheck[] {
    return this.#lists.get(column)?.answer ?? noRows;
  }

  /** See {@link Listing.making}. */
  making(column: string): Generator<void, void> | undefined {
    return this.#lists.get(column)?.making();
  }

  add(column: string, key: string, check: HealthCheck): void {
    let list = this.#lists.get(column);
    if (list === undefined) this.#lists.set(column, (list = new Rows(placeOfCheck)));
    list.set(key, check);
  }

  remove(column: string, key: string): void {
    const list = this.#lists.get(column);
    list?.delete(key);
    if (list?.map.size === 0) this.#lists.delete(column);
  }
}

/** What service an instance stands for in the mesh: a proxy's destination, or itself when it speaks Connect. */
export function connectTargetOf(service: NodeService): string | undefined {
  if (service.Kind === connectProxyKind) return service.Proxy.DestinationServiceName?.toLowerCase();
  return service.Connect.Native ? service.Service.toLowerCase() : undefined;
}

export class Catalog {
  readonly #nodes = new Rows<NodeEntry>(({ key }) => key);
  readonly #nodeList = new Listing(this.#nodes.map, nodeRows);
  readonly #nodeInfos = new Listing(this.#nodes.map, infoRows);
  /** Lower-cased node id → node; only nodes that have one. */
  readonly #nodeIds = new OrderedMap<NodeEntry>();
  readonly #services = new Groups();
  readonly #connect = new Groups();
  /** By the address an instance answers at: its own, else its node's. */
  readonly #addresses = new Groups();
  /** Proxies and gateways, by their kind. */
  readonly #kinds = new Groups();
  readonly #checksInState = new CheckLists();
  readonly #checksOfService = new CheckLists();
  /** By service name as written. */
  readonly #tags = new OrderedMap<readonly string[]>();
  /** Lower-cased service name → as it is written in {@link #tags}. */
  readonly #namesOfTags = new Map<string, readonly string[]>();
  /** Lower-cased names of services that have changed since {@link #tags} was made. */
  readonly #staleTags = new Set<string>();
  #tagsByService: OrderedMap<readonly string[]> | undefined;
  /** The state of which everything has been made. */
  #made: readonly NodeInfo[] | undefined;

  /** By name, without regard to case. */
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

  /** Instances of a service, by name without regard to case; undefined when there is none. */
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

  /** @param state `any` for all */
  checksInState(state: string): readonly HealthCheck[] {
    return this.#checksInState.answer(state);
  }

  checksOfService(name: string): readonly HealthCheck[] {
    return this.#checksOfService.answer(name.toLowerCase());
  }

  get nodeList(): readonly Node[] {
    return this.#nodeList.rows;
  }

  get nodeInfos(): readonly NodeInfo[] {
    return this.#nodeInfos.rows;
  }

  /** Service name → union of its instances' tags. Costs what has changed since it was asked for last. */
  get tagsByService(): OrderedMap<readonly string[]> {
    atOnce(this.#renewingTags());
    return (this.#tagsByService ??= this.#tags.clone());
  }

  /** Instances of each service, by its lower-cased name. */
  get healthOfServices(): readonly ServiceInstances[] {
    return this.#services.health;
  }

  /**
   * Makes what a read needs that may be long, one row after each step; the read makes what changes between them.
   * @returns undefined when it has little to do.
   */
  making(read: LongCatalogRead, name: string): Generator<void, void> | undefined {
    switch (read) {
      case 'nodes':
        return this.#nodeList.making();
      case 'nodeInfos':
        return this.#nodeInfos.making();
      case 'nodeInfo':
        return this.node(name)?.making();
      case 'servicesOfNode':
        return (this.node(name) ?? this.nodeByIdPrefix(name))?.makingServices();
      case 'checksOfNode':
        return this.node(name)?.checks.making();
      case 'health':
      case 'catalog':
        return this.service(name)?.making(read);
      case 'checksInState':
        return this.#checksInState.making(name);
      case 'checksOfService':
        return this.#checksOfService.making(name.toLowerCase());
      case 'tags':
        return this.#staleTags.size === 0 ? undefined : this.#renewingTags();
      case 'everything':
        return this.#makingEverything();
    }
  }

  *#makingEverything(): Generator<void, void> {
    yield* this.#nodeInfos.making() ?? [];
    const infos = this.nodeInfos;
    if (infos === this.#made) return;
    yield* this.#services.making();
    yield* this.#renewingTags();
    this.#made = infos;
  }

  *#renewingTags(): Generator<void, void> {
    for (const key of this.#staleTags) {
      yield* this.#services.get(key)?.makingTags() ?? [];
      for (const name of this.#namesOfTags.get(key) ?? []) this.#tags.delete(name);
      const tags = this.#services.get(key)?.tags;
      if (tags === undefined) this.#namesOfTags.delete(key);
      else this.#namesOfTags.set(key, [...tags.keys()]);
      for (const [name, union] of tags ?? []) this.#tags.set(name, union);
      this.#staleTags.delete(key);
      this.#tagsByService = undefined;
      yield;
    }
  }

  /** Writes the node's columns; what is on it stays. */
  putNode(node: Node): NodeEntry {
    const key = node.Node.toLowerCase();
    let entry = this.#nodes.map.get(key);
    if (entry === undefined) {
      entry = new NodeEntry(key, node);
      this.#nodes.set(key, entry);
    } else {
      this.#forgetId(entry);
      const moved = entry.node.Address !== node.Address;
      const instances = entry.services.values();
      if (moved) for (const instance of instances) this.#addresses.remove(addressOf(instance), instance);
      entry.node = node;
      if (moved) for (const instance of instances) this.#addresses.add(addressOf(instance), instance);
      for (const instance of instances) instance.forget();
      entry.forget();
    }
    if (node.ID !== '') this.#nodeIds.set(node.ID.toLowerCase(), entry);
    this.#nodeList.touch(key);
    this.#nodeInfos.touch(key);
    return entry;
  }

  /** The node must be empty. */
  dropNode(entry: NodeEntry): void {
    invariant(entry.services.size === 0 && entry.checks.map.size === 0, `node ${entry.key} is empty when it goes`);
    this.#nodes.delete(entry.key);
    this.#forgetId(entry);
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
    this.#staleTags.add(service.Service.toLowerCase());
    const target = connectTargetOf(service);
    if (target !== undefined) this.#connect.add(target, instance);
    if (service.Kind !== '') this.#kinds.add(service.Kind, instance);
    this.#addresses.add(addressOf(instance), instance);
    this.#forgetServices(entry);
  }

  /** The service must have no checks. */
  dropService(instance: Instance): void {
    invariant(instance.checks.map.size === 0, `service ${instance.key} has no checks when it goes`);
    instance.on.dropInstance(instance.service.ID);
    this.#unlink(instance);
    this.#forgetServices(instance.on);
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
      invariant(instance !== undefined, `service ${check.ServiceID} of check ${check.CheckID} exists`);
      instance.checks.set(id, check);
    }
    this.#forgetCheck(entry, check);
  }

  dropCheck(entry: NodeEntry, check: HealthCheck): void {
    entry.checks.delete(check.CheckID.toLowerCase());
    this.#unlinkCheck(entry, check);
  }

  #unlink(instance: Instance): void {
    this.#services.remove(instance.service.Service.toLowerCase(), instance);
    this.#staleTags.add(instance.service.Service.toLowerCase());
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
    this.#forgetCheck(entry, check);
  }

  #forgetCheck(entry: NodeEntry, check: HealthCheck): void {
    if (check.ServiceID === '') entry.services.forEach((instance) => instance.forgetHealth());
    else entry.services.get(check.ServiceID.toLowerCase())?.forgetHealth();
    entry.forget();
    this.#nodeInfos.touch(entry.key);
  }

  #forgetServices(entry: NodeEntry): void {
    entry.forget();
    this.#nodeInfos.touch(entry.key);
  }

  #forgetId(entry: NodeEntry): void {
    const id = entry.node.ID.toLowerCase();
    if (id !== '' && this.#nodeIds.get(id) === entry) this.#nodeIds.delete(id);
  }
}

function addressOf(instance: Instance): string {
  return instance.service.Address === '' ? instance.on.node.Address : instance.service.Address;
}
