/**
 * The state store applies commands in log order and serves queries. It is synchronous and deterministic.
 *
 * A query returns its result together with an index for blocking queries. It also adds the keys that the result depends
 * on to its optional `watch` list. Pass that list to {@link StateStore.watch} to be notified of changes.
 *
 * Rows are frozen. Repeated queries return the same row objects and the same result object until the data changes.
 * Three results are rebuilt for each request: the entries under a KV prefix, the dump of one node, and the services of
 * selected nodes (see catalog.ts and kv.ts).
 */
import { type ByteString, invariant, runSync } from '../../base/lib/index.ts';
import {
  type ByName,
  type CatalogListName,
  type CheckServiceNode,
  type DirEntry,
  type FederationState,
  type HealthCheck,
  type Intention,
  type Node,
  type NodeCoordinate,
  type NodeInfo,
  type NodeService,
  type PreparedQuery,
  type ServiceNode,
  type Session,
  type TagsByService,
  type TxnOp,
  type TxnResponse,
  isTxnRead,
} from '../../base/model/index.ts';
import { commandFailure } from './command-failure.ts';
import type { CommandName, CommandOf, CommandResult } from './commands/command.ts';
import { applyDeregister } from './commands/deregister.ts';
import { applyKvs, applyTombstone } from './commands/kvs.ts';
import { applyRegister } from './commands/register.ts';
import { applySession } from './commands/session.ts';
import { applyTxn, runTxn } from './commands/txn.ts';
import type { IndexedResult } from './indexed-result.ts';
import { type IndexRows, type IndexRow, serviceLastExtinction, serviceRow } from './storage/index-rows.ts';
import { noRows } from './storage/list-cache.ts';
import { type SessionChange, Transaction } from './storage/transaction.ts';
import { watchKeys, Watches } from './storage/watches.ts';
import { newTables, type Tables } from './tables.ts';
import { aclAppliers, type AclSnapshot, type AclTables } from './tables/acl.ts';
import { applyAutopilot, type AutopilotRow } from './tables/autopilot.ts';
import type { Catalog, LongCatalogRead, NodeEntry, ServiceGroup, ServiceInstances } from './tables/catalog.ts';
import { applyConfigEntry, type ConfigEntryTable } from './tables/config-entry.ts';
import { applyCaLeaf, applyConnectCa, type ConnectCaTables } from './tables/connect-ca.ts';
import { applyCoordinates, type CoordinateTable } from './tables/coordinates.ts';
import { applyFederationState, type FederationStateTable } from './tables/federation-states.ts';
import { applyIntention, type IntentionTable } from './tables/intention.ts';
import type { Tombstone } from './tables/kv-tombstones.ts';
import type { KvTable } from './tables/kv.ts';
import { applyPreparedQuery, type PreparedQueryTable } from './tables/prepared-query.ts';
import type { SessionTable } from './tables/session.ts';
import type { TrackedList } from './tables/tracked-list.ts';

/** The state at one index, for a snapshot. Later commands do not affect it. */
export interface StateSnapshot {
  readonly lastIndex: number;
  readonly nodes: readonly NodeInfo[];
  readonly nodeRows: readonly Node[];
  readonly kv: KvTable;
  readonly sessions: readonly Session[];
  readonly coordinates: readonly NodeCoordinate[];
  readonly queries: readonly PreparedQuery[];
  readonly intentions: readonly Intention[];
  readonly configEntries: ConfigEntryTable['all'];
  readonly autopilot: AutopilotRow['config'];
  readonly connectCa: ReturnType<ConnectCaTables['snapshot']>;
  readonly federationStates: readonly FederationState[];
  readonly acl: AclSnapshot;
  readonly indexRows: Iterable<IndexRow>;
  /** The highest value in `indexRows`. */
  readonly highestRow: number;
}

type WatchList = string[] | undefined;

/** The kinds of read whose result can be a long list: catalog lists and the KV keys under a prefix. */
export type LongRead = LongCatalogRead | 'keys';

const appliers: {
  readonly [T in CommandName]: (tables: Tables, tx: Transaction, request: CommandOf<T>['request']) => CommandResult<T>;
} = {
  ...aclAppliers,
  Register: applyRegister,
  Deregister: applyDeregister,
  KVS: applyKvs,
  Session: applySession,
  Tombstone: applyTombstone,
  Txn: applyTxn,
  Coordinate: applyCoordinates,
  PreparedQuery: applyPreparedQuery,
  Autopilot: applyAutopilot,
  Intention: applyIntention,
  ConnectCA: applyConnectCa,
  ConnectCALeaf: applyCaLeaf,
  ConfigEntry: applyConfigEntry,
  FederationState: applyFederationState,
};

export class StateStore {
  readonly #watches = new Watches();
  readonly #sessionListeners = new Set<(change: SessionChange) => void>();
  /** A restore replaces all tables, so callers must not keep references to them. */
  #tables: Tables = newTables();
  #lastIndex = 0;
  #replacements = 0;
  readonly #replaceListeners = new Set<(restoredIndex: number, formerIndex: number) => void>();
  readonly #onChange: () => void;
  readonly #runDeferred: (work: Iterator<void, void>) => void;
  #isRunningDeferred = false;

  /**
   * @param onChange is called before each command and each restore, because both can change query results.
   * @param runDeferred runs work that a command leaves behind and that changes no result. A server runs it in time
   * slices; see {@link KvTable.deferredWork}.
   */
  constructor(onChange: () => void = () => undefined, runDeferred: (work: Iterator<void, void>) => void = runSync) {
    this.#onChange = onChange;
    this.#runDeferred = runDeferred;
  }

  /** Index of the last command applied, failed ones included. */
  get lastIndex(): number {
    return this.#lastIndex;
  }

  get coordinates(): CoordinateTable {
    return this.#tables.coordinates;
  }

  get queries(): PreparedQueryTable {
    return this.#tables.queries;
  }

  get intentions(): IntentionTable {
    return this.#tables.intentions;
  }

  get autopilot(): AutopilotRow {
    return this.#tables.autopilot;
  }

  get connectCa(): ConnectCaTables {
    return this.#tables.connectCa;
  }

  get configEntries(): ConfigEntryTable {
    return this.#tables.configEntries;
  }

  get federationStates(): FederationStateTable {
    return this.#tables.federationStates;
  }

  get acl(): AclTables {
    return this.#tables.acl;
  }

  get #catalog(): Catalog {
    return this.#tables.catalog;
  }

  get #kv(): KvTable {
    return this.#tables.kv;
  }

  get #sessions(): SessionTable {
    return this.#tables.sessions;
  }

  get #rows(): IndexRows {
    return this.#tables.rows;
  }

  /** Index of the newest deletion in the KV table; 0 when there was none. */
  get tombstoneIndex(): number {
    return this.#rows.get('tombstones');
  }

  /** How many watch keys have watchers; for tests and metrics. */
  get watchedKeys(): number {
    return this.#watches.size;
  }

  /**
   * Applies the command at `index`, which must be greater than the last index, and then notifies the watchers of what
   * changed. A failed command consumes its index and changes nothing.
   * @throws CallError if the command fails, with Consul's error text. Any other error must stop the server.
   */
  apply<T extends CommandName>(index: number, command: CommandOf<T>): CommandResult<T> {
    invariant(index > this.#lastIndex, `command ${index} comes after ${this.#lastIndex}`);
    this.#lastIndex = index;
    this.#onChange();
    const tx = new Transaction(index, this.#watches);
    let result: CommandResult<T>;
    try {
      result = appliers[command.type](this.#tables, tx, command.request);
    } catch (error) {
      tx.rollback();
      throw commandFailure(command.type, error);
    }
    tx.commit();
    for (const change of tx.sessionChanges) for (const listener of this.#sessionListeners) listener(change);
    if (!this.#isRunningDeferred && this.#kv.hasDeferredWork) {
      this.#isRunningDeferred = true;
      this.#runDeferred(this.#deferredSteps());
    }
    return result;
  }

  *#deferredSteps(): Generator<void, void> {
    while (this.#kv.hasDeferredWork) {
      const { replacements } = this;
      const work = this.#kv.deferredWork();
      // The work on a table that a restore has replaced is abandoned, so that its memory is freed.
      while (replacements === this.replacements && work.next().done !== true) yield;
    }
    this.#isRunningDeferred = false;
  }

  /** The number of restores so far. Indexes from before a restore are not comparable with later ones. */
  get replacements(): number {
    return this.#replacements;
  }

  /**
   * Calls `listener` after each restore, with the last indexes of the restored and the replaced state.
   * @returns a function that removes the listener.
   */
  onReplace(listener: (restoredIndex: number, formerIndex: number) => void): () => void {
    this.#replaceListeners.add(listener);
    return () => {
      this.#replaceListeners.delete(listener);
    };
  }

  /**
   * Replaces the state with one restored from a snapshot, and notifies all watchers. Session listeners receive an end
   * event for each old session and a start event for each restored session. The end events list no held keys, so they
   * cause no lock delay.
   * @param restoredIndex the index of the last command in the restored state.
   * @param lastIndex the index after which commands continue.
   */
  replace(tables: Tables, restoredIndex: number, lastIndex = restoredIndex): void {
    const before = this.#sessions.list;
    this.#onChange();
    this.#tables = tables;
    for (const list of Object.values(tables.lists)) list.startHistoryAt(restoredIndex);
    const formerIndex = this.#lastIndex;
    this.#lastIndex = lastIndex;
    this.#replacements++;
    for (const listener of this.#replaceListeners) listener(restoredIndex, formerIndex);
    this.#watches.fireAll();
    const changes: readonly SessionChange[] = [
      ...before.map((session): SessionChange => ({ kind: 'ended', session, heldKeys: [] })),
      ...this.#sessions.list.map((session): SessionChange => ({ kind: 'created', session })),
    ];
    for (const change of changes) for (const listener of this.#sessionListeners) listener(change);
  }

  /**
   * Calls `listener` for every session that starts or ends, in order, after the command has been committed.
   * @returns a function that removes the listener.
   */
  onSessionChange(listener: (change: SessionChange) => void): () => void {
    this.#sessionListeners.add(listener);
    return () => {
      this.#sessionListeners.delete(listener);
    };
  }

  /** See {@link Watches.watch}. */
  watch(keys: readonly string[], callback: () => void): () => void {
    return this.#watches.watch(keys, callback);
  }

  /**
   * Returns a point-in-time view of the state without copying any records. The KV table is cloned in O(1). The catalog
   * is captured as a list of references to its nodes, services and checks. Entries for unchanged nodes are reused from
   * the previous list.
   */
  snapshot(): StateSnapshot {
    return {
      lastIndex: this.#lastIndex,
      nodes: this.#catalog.nodeInfos,
      nodeRows: this.#catalog.nodeList,
      kv: this.#kv.clone(),
      sessions: this.#sessions.list,
      coordinates: this.coordinates.list().result,
      queries: this.queries.list().result,
      intentions: this.intentions.list().result,
      configEntries: this.configEntries.all,
      autopilot: this.autopilot.config,
      connectCa: this.connectCa.snapshot(),
      federationStates: this.federationStates.list().result,
      acl: this.acl.snapshot(),
      indexRows: this.#rows.all(),
      highestRow: this.#rows.highest,
    };
  }

  nodes(watch?: WatchList): IndexedResult<readonly Node[]> {
    watch?.push(watchKeys.nodes);
    return this.#indexed(this.#rows.get('nodes'), this.#catalog.nodeList);
  }

  /** Returns the node with this name. The result has no query index, so it does not support blocking queries. */
  node(name: string): Node | undefined {
    return this.#catalog.node(name)?.node;
  }

  /** Returns the node with exactly this ID. The result has no query index. */
  nodeById(id: string): Node | undefined {
    return this.#catalog.nodeById(id)?.node;
  }

  /** Returns one check of a node. The result has no query index. */
  nodeCheck(node: string, checkId: string): HealthCheck | undefined {
    return this.#catalog.node(node)?.checks.map.get(checkId.toLowerCase());
  }

  /** Returns one service of a node. The result has no query index. */
  nodeService(node: string, serviceId: string): NodeService | undefined {
    return this.#catalog.node(node)?.services.get(serviceId.toLowerCase())?.service;
  }

  nodeServiceCount(node: string): number {
    return this.#catalog.node(node)?.services.size ?? 0;
  }

  /** Returns up to `limit` services of a node, ordered by ID. The result has no query index. */
  firstNodeServices(node: string, limit: number): readonly NodeService[] {
    return (this.#catalog.node(node)?.services.firstOfPrefix('', limit) ?? []).map(({ service }) => service);
  }

  /** Returns the union of the tags for each service name. */
  services(watch?: WatchList): IndexedResult<TagsByService> {
    watch?.push(watchKeys.services);
    return this.#indexed(this.#rows.get('services'), this.#catalog.tagsByService);
  }

  /** Returns the service names or the members, with their latest changes. */
  list(name: CatalogListName): TrackedList {
    return this.#tables.lists[name];
  }

  /** Returns all nodes with their services, for callers that filter services by node. */
  servicesByNode(watch?: WatchList): IndexedResult<readonly NodeInfo[]> {
    watch?.push(watchKeys.services, watchKeys.nodes);
    return this.#indexed(this.#rows.max('services', 'nodes'), this.#catalog.nodeInfos);
  }

  /** Returns whether a service has an instance. The result has no query index. */
  hasService(name: string): boolean {
    return this.#catalog.service(name) !== undefined;
  }

  /** Returns the instances of a service in the catalog format. */
  serviceNodes(name: string, watch?: WatchList): IndexedResult<readonly ServiceNode[]> {
    watch?.push(watchKeys.service(name));
    const group = this.#catalog.service(name);
    return group === undefined
      ? this.#indexed(this.#absentServiceIndex(false), noRows)
      : this.#indexed(this.#rows.get(serviceRow(group.name)), group.catalog);
  }

  /** Returns the instances of a service with their node checks and service checks. */
  serviceHealth(name: string, watch?: WatchList): IndexedResult<readonly CheckServiceNode[]> {
    watch?.push(watchKeys.service(name));
    const group = this.#catalog.service(name);
    return group === undefined
      ? this.#indexed(this.#absentServiceIndex(true), noRows)
      : this.#indexed(this.#rows.get(serviceRow(group.name)), group.health);
  }

  /** Returns the instances that accept Connect traffic for a service: its proxies and its Connect-native instances. */
  connectNodes(name: string, watch?: WatchList): IndexedResult<readonly ServiceNode[]> {
    const group = this.#connectGroup(name, watch);
    return group === undefined
      ? this.#indexed(this.#absentServiceIndex(false), noRows)
      : this.#indexed(this.#indexOfInstances(group), group.catalog);
  }

  connectHealth(name: string, watch?: WatchList): IndexedResult<readonly CheckServiceNode[]> {
    const group = this.#connectGroup(name, watch);
    return group === undefined
      ? this.#indexed(this.#absentServiceIndex(true), noRows)
      : this.#indexed(this.#indexOfInstances(group), group.health);
  }

  /** Returns the instances at an address. An instance without an address uses that of its node. */
  servicesAtAddress(address: string, watch?: WatchList): IndexedResult<readonly ServiceNode[]> {
    watch?.push(watchKeys.services, watchKeys.nodes);
    const group = this.#catalog.atAddress(address);
    return this.#indexed(this.#rows.max('nodes', 'services'), group?.catalog ?? noRows);
  }

  /**
   * Returns a node and a map of its services, keyed by service ID. `nameOrId` is the node's name or a unique prefix of
   * its ID with at least 2 characters.
   */
  nodeServices(
    nameOrId: string,
    watch?: WatchList,
  ): IndexedResult<{ readonly node: Node; readonly map: ByName<NodeService> } | null> {
    return this.#onNode(nameOrId, watch, ({ node, serviceMap: map }) => ({ node, map }));
  }

  /** Like {@link nodeServices}, but returns the services as a list. */
  nodeServiceList(
    nameOrId: string,
    watch?: WatchList,
  ): IndexedResult<{ readonly node: Node; readonly list: readonly NodeService[] } | null> {
    return this.#onNode(nameOrId, watch, ({ node, serviceList: list }) => ({ node, list }));
  }

  nodeChecks(name: string, watch?: WatchList): IndexedResult<readonly HealthCheck[]> {
    watch?.push(watchKeys.checksOfNode(name));
    return this.#indexed(this.#rows.get('checks'), this.#catalog.node(name)?.checks.list ?? noRows);
  }

  serviceChecks(name: string, watch?: WatchList): IndexedResult<readonly HealthCheck[]> {
    watch?.push(watchKeys.checksOfService(name));
    return this.#indexed(this.#rows.get('checks'), this.#catalog.checksOfService(name));
  }

  /** Returns the checks in a state, or all checks for `any`. */
  checksInState(state: string, watch?: WatchList): IndexedResult<readonly HealthCheck[]> {
    watch?.push(state === 'any' ? watchKeys.checks : watchKeys.checksInState(state));
    return this.#indexed(this.#rows.get('checks'), this.#catalog.checksInState(state));
  }

  /**
   * Returns a one-element list that contains the node with its services and checks, or an empty list if the node is
   * unknown.
   */
  nodeInfo(name: string, watch?: WatchList): IndexedResult<readonly NodeInfo[]> {
    watch?.push(watchKeys.node(name), watchKeys.checksOfNode(name));
    const entry: NodeEntry | undefined = this.#catalog.node(name);
    return this.#indexed(this.#rows.max('nodes', 'services', 'checks'), entry === undefined ? noRows : [entry.info]);
  }

  nodeDump(watch?: WatchList): IndexedResult<readonly NodeInfo[]> {
    return this.#indexed(this.dumpIndex(watch), this.#catalog.nodeInfos);
  }

  /** Returns the combined index of nodes, services and checks in O(1). */
  dumpIndex(watch?: WatchList): number {
    watch?.push(watchKeys.nodes, watchKeys.services, watchKeys.checks);
    return this.#indexed(this.#rows.max('nodes', 'services', 'checks'), null).index;
  }

  /** Returns the proxies or gateways of one kind. The result has the same index as {@link dumpIndex}. */
  healthOfKind(kind: string, watch?: WatchList): IndexedResult<readonly CheckServiceNode[]> {
    return this.#indexed(this.dumpIndex(watch), this.#catalog.ofKind(kind)?.health ?? noRows);
  }

  /** Instances of each service, by its lower-cased name. */
  healthOfServices(): readonly ServiceInstances[] {
    return this.#catalog.healthOfServices;
  }

  /**
   * Prepares the result of a large read in small steps and caches it; see {@link Catalog.prebuild}. Call this before
   * the read. Otherwise the read builds its result all at once, which can block the event loop.
   */
  prebuild(read: LongRead, name = ''): Generator<void, void> | undefined {
    return read === 'keys' ? this.#kv.prebuild(name) : this.#catalog.prebuild(read, name);
  }

  /** Returns the entry of a key as a one-element list, or null. */
  kvGet(key: ByteString, watch?: WatchList): IndexedResult<readonly DirEntry[] | null> {
    watch?.push(watchKeys.kv(key));
    const found = this.#kv.getAsList(key);
    return found === undefined ? this.#indexed(this.#kvTableIndex(), null) : this.#indexed(found[0].ModifyIndex, found);
  }

  /** Returns the KV entries under a prefix, sorted by the bytes of their keys, or null if there are none. */
  kvList(prefix: ByteString, watch?: WatchList): IndexedResult<readonly DirEntry[] | null> {
    watch?.push(watchKeys.kvPrefix(prefix));
    const entries = this.#kv.listUnder(prefix);
    return this.#indexed(this.#kvPrefixIndex(prefix, entries), entries.length === 0 ? null : entries);
  }

  /** Returns a sample of the entries under `prefix`, to estimate their size. */
  firstKeys(prefix: ByteString, limit: number): readonly Pick<DirEntry, 'Key' | 'Value'>[] {
    return this.#kv.firstUnder(prefix, limit);
  }

  /**
   * Returns the session as a one-element list, or null.
   * @throws CallError if the ID is not a UUID.
   */
  session(id: string, watch?: WatchList): IndexedResult<readonly [Session] | null> {
    watch?.push(watchKeys.session(id));
    const found = this.#sessions.get(id);
    return this.#indexed(this.#rows.get('sessions'), found === undefined ? null : [found]);
  }

  /** All sessions, ordered by id. */
  sessions(watch?: WatchList): IndexedResult<readonly Session[]> {
    watch?.push(watchKeys.sessions);
    return this.#indexed(this.#rows.get('sessions'), this.#sessions.list);
  }

  nodeSessions(node: string, watch?: WatchList): IndexedResult<readonly Session[]> {
    watch?.push(watchKeys.sessionsOfNode(node));
    return this.#indexed(this.#rows.get('sessions'), this.#sessions.ofNode(node));
  }

  /** Runs a read-only transaction. */
  readTxn(ops: readonly TxnOp[]): TxnResponse {
    invariant(ops.every(isTxnRead), 'operations outside the Raft log must be read-only');
    return runTxn(this.#tables, new Transaction(this.#lastIndex, this.#watches), ops);
  }

  /** Returns all tombstones, for tests. */
  tombstones(): readonly Tombstone[] {
    return [...this.#kv.tombstones()];
  }

  #kvPrefixIndex(prefix: ByteString, entries: readonly DirEntry[]): number {
    if (prefix === '') return this.#kvTableIndex();
    let newest = this.#kv.newestTombstone(prefix);
    for (const { ModifyIndex } of entries) if (ModifyIndex > newest) newest = ModifyIndex;
    return newest === 0 ? this.#kvTableIndex() : newest;
  }

  #kvTableIndex(): number {
    return this.#rows.max('kvs', 'tombstones');
  }

  /**
   * Returns the query index for a service that has no instances. This is the last index at which any service lost its
   * final instance. A later registration of the service therefore always has a higher index.
   */
  #absentServiceIndex(withChecks: boolean): number {
    const extinction = this.#rows.get(serviceLastExtinction);
    if (extinction !== 0) return extinction;
    return withChecks ? this.#rows.max('nodes', 'services', 'checks') : this.#rows.max('nodes', 'services');
  }

  #onNode<T>(nameOrId: string, watch: WatchList, resultOf: (entry: NodeEntry) => T): IndexedResult<T | null> {
    let entry = this.#catalog.node(nameOrId);
    if (entry === undefined && idPrefix.test(nameOrId)) {
      // All nodes are watched, because a new node may match the ID prefix or make it ambiguous.
      watch?.push(watchKeys.nodes);
      entry = this.#catalog.nodeByIdPrefix(nameOrId);
    }
    watch?.push(watchKeys.node(entry?.key ?? nameOrId));
    if (entry === undefined) return this.#indexed(0, null);
    return this.#indexed(this.#rows.max('nodes', 'services'), resultOf(entry));
  }

  #connectGroup(name: string, watch: WatchList): ServiceGroup | undefined {
    watch?.push(watchKeys.connect(name));
    const group = this.#catalog.connect(name);
    if (watch !== undefined && group !== undefined) {
      for (const row of this.#namesOf(group)) watch.push(watchKeys.service(row));
    }
    return group;
  }

  #namesOf(group: ServiceGroup): Set<string> {
    return new Set(group.catalog.map((row) => row.ServiceName));
  }

  #indexOfInstances(group: ServiceGroup): number {
    let index = 0;
    for (const name of this.#namesOf(group)) index = Math.max(index, this.#rows.get(serviceRow(name)));
    return index;
  }

  #indexed<T>(index: number, result: T): IndexedResult<T> {
    return { index: index < 1 ? 1 : index, result };
  }
}

/** Matches the first 2 to 36 characters of a node's UUID. */
const idPrefix = /^[0-9a-f-]{2,36}$/i;
