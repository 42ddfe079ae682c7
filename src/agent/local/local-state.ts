/**
 * Stores this agent's services and checks, and whether each is in sync with the servers. It is the source of truth for
 * this host, and anti-entropy.ts syncs it to the catalog. All methods are synchronous and work without servers.
 */
import { isDeepStrictEqual } from 'node:util';
import { ChangeIndex } from '../../base/lib/index.ts';
import type { Clock, Random, Timer } from '../../base/interfaces/index.ts';
import {
  type CheckDefinition,
  type CheckDetails,
  type DetailedCheck,
  detailedCheckOf,
  type HealthCheck,
  type NodeService,
  portWaitOf,
  type ReportedCheck,
  type ResultDetails,
} from '../../base/model/index.ts';
import { OrderedMap } from '../../cluster/state/index.ts';
import { CaseInsensitiveIds } from './case-insensitive-ids.ts';
import { OutputSyncBudget } from './output-sync-budget.ts';

/** The delay before the new output of a failing check is synced, in ms. Changes within it share one write. */
const earlySyncDelayMs = 2_000;

export interface LocalStateOptions {
  /**
   * A change that affects only a check's output is synced after 0.5 to 1.5 times this interval, in ms. With 0, it is
   * synced immediately. A failing check's output is synced earlier, within its {@link OutputSyncBudget}.
   */
  readonly checkUpdateIntervalMs: number;
  readonly discardCheckOutput: boolean;
}

/**
 * The source of a registration. After a restart, registrations from `file` are read from the configuration again, and
 * the others are restored from the data directory.
 */
export type Origin = 'file' | 'api' | 'registrator';

export interface LocalService {
  readonly service: NodeService;
  readonly token: string;
  readonly origin: Origin;
  /** Whether the catalog is known to contain exactly this record, or the record must not be sent. */
  inSync: boolean;
}

export interface LocalCheck {
  check: HealthCheck;
  details: CheckDetails;
  readonly definition: CheckDefinition | undefined;
  readonly token: string;
  readonly origin: Origin;
  inSync: boolean;
  /** The monotonic time of the first failed result since the check became critical, in ms. */
  criticalSinceMs: number | undefined;
  /** The pending sync of an output-only change, with its monotonic time in ms. */
  deferred: { readonly timer: Timer; readonly dueMs: number } | undefined;
  /** It is created when the output first changes during a failure. */
  outputBudget?: OutputSyncBudget;
}

/** A removed service or check whose removal from the catalog is pending. */
export interface Removal {
  /** The token of the registration. */
  readonly token: string;
  readonly origin: Origin;
  /** Whether the servers rejected the removal. It is retried if the next full sync still finds the item. */
  isRejected: boolean;
  /** The service of a removed check. */
  readonly serviceId?: string;
  /** The checks of a removed service, which the servers delete with it. */
  readonly checks?: ReadonlyMap<string, Removal>;
}

/** A change to the local state. It is recorded in the agent's timeline, which is a list of recent events. */
export type LocalStateEvent =
  | { readonly kind: 'registered' | 'moved' | 'gone'; readonly service: NodeService }
  | { readonly kind: 'turned'; readonly check: DetailedCheck; readonly before: DetailedCheck }
  /** `before` is undefined for a new check. A check that is replaced by one with the same status has no event. */
  | { readonly kind: 'check-set'; readonly check: DetailedCheck; readonly before: DetailedCheck | undefined }
  | { readonly kind: 'check-removed'; readonly check: DetailedCheck }
  | { readonly kind: 'maintenance-started' | 'maintenance-ended'; readonly check: HealthCheck };

/**
 * @param serviceId the changed service or the service of the changed check, or "" for a node check.
 * @param needsSync whether anti-entropy must send the change to the servers now.
 */
type ChangeListener = (serviceId: string, needsSync: boolean) => void;

export class LocalState {
  readonly #clock: Clock;
  readonly #random: Random;
  #options: LocalStateOptions;
  readonly #services = new Map<string, LocalService>();
  readonly #checks = new Map<string, LocalCheck>();
  readonly #serviceSpellings = new CaseInsensitiveIds();
  readonly #checkSpellings = new CaseInsensitiveIds();
  /** The service records without their sync state, for the HTTP API. */
  readonly #serviceRecords = new SnapshotMap<NodeService>();
  readonly #checkRecords = new SnapshotMap<HealthCheck>();
  /** Its index changes with the result of {@link reportedChecks}. */
  readonly detailChanges = new ChangeIndex();
  readonly #checksOfService = new Map<string, Set<string>>();
  readonly #withdrawn = new Set<string>();
  /** The number of services on each port. */
  readonly #ports = new Map<number, number>();
  /**
   * The pending work for anti-entropy. The two sets hold the IDs of changed items, and the two maps hold removed items.
   */
  readonly dirtyServices = new Set<string>();
  readonly dirtyChecks = new Set<string>();
  readonly removedServices = new Map<string, Removal>();
  readonly removedChecks = new Map<string, Removal>();
  readonly #listeners = new Set<ChangeListener>();
  readonly #listenersOf = new Map<string, Set<() => void>>();
  readonly #onDirty: () => void;
  readonly #onEvent: (change: LocalStateEvent) => void;

  constructor(dependencies: {
    readonly clock: Clock;
    readonly random: Random;
    readonly options: LocalStateOptions;
    /** Called when there is a change to sync. */
    readonly onDirty: () => void;
    readonly onEvent?: (change: LocalStateEvent) => void;
  }) {
    this.#clock = dependencies.clock;
    this.#random = dependencies.random;
    this.#options = dependencies.options;
    this.#onDirty = dependencies.onDirty;
    this.#onEvent = dependencies.onEvent ?? (() => undefined);
  }

  setOptions(options: LocalStateOptions): void {
    this.#options = options;
  }

  get services(): ReadonlyMap<string, LocalService> {
    return this.#services;
  }

  get checks(): ReadonlyMap<string, LocalCheck> {
    return this.#checks;
  }

  /** Returns the services whose ID equals `id` if case is ignored. The catalog stores them all under one ID. */
  servicesIgnoringCase(id: string): readonly LocalService[] {
    return this.#serviceSpellings.find(this.#services, id);
  }

  /** Returns the checks whose ID equals `id` if case is ignored. The catalog stores them all under one ID. */
  checksIgnoringCase(id: string): readonly LocalCheck[] {
    return this.#checkSpellings.find(this.#checks, id);
  }

  /** Whether the service was registered as the nested sidecar of another service. */
  isSidecar(id: string): boolean {
    return this.#services.get(id)?.service.LocallyRegisteredAsSidecar === true;
  }

  /** An immutable snapshot of the records, sorted by ID. */
  get serviceRecords(): OrderedMap<NodeService> {
    return this.#serviceRecords.snapshot;
  }

  get checkRecords(): OrderedMap<HealthCheck> {
    return this.#checkRecords.snapshot;
  }

  reportedChecks(): readonly ReportedCheck[] {
    return Array.from(this.#checks.values(), ({ check, details }) => {
      return { id: check.CheckID, service: check.ServiceName, status: check.Status, ...details };
    });
  }

  /** Returns the checks of a service, or those of the node for "", with their details and private outputs. */
  detailedChecksOf(serviceId: string): readonly DetailedCheck[] {
    return Array.from(this.checkIdsOf(serviceId), (id) => detailedCheckOf(this.#checks.get(id)!));
  }

  /** The ports that services use. Only the keys of the map are meaningful. */
  get ports(): ReadonlyMap<number, unknown> {
    return this.#ports;
  }

  /** Returns the IDs of a service's checks. If `serviceId` is "", it returns the IDs of the node-level checks. */
  checkIdsOf(serviceId: string): ReadonlySet<string> {
    return this.#checksOfService.get(serviceId) ?? noIds;
  }

  /** Calls back after every change, until the returned function is called. */
  onChange(callback: ChangeListener): () => void {
    this.#listeners.add(callback);
    return () => this.#listeners.delete(callback);
  }

  /** Like {@link onChange}, but only for changes to one service, its checks and the node's checks. */
  onChangeOf(serviceId: string, callback: () => void): () => void {
    const listeners = this.#listenersOf.getOrInsert(serviceId, new Set()).add(callback);
    return () => {
      if (listeners.delete(callback) && listeners.size === 0) this.#listenersOf.delete(serviceId);
    };
  }

  setService(entry: Omit<LocalService, 'inSync'>): void {
    const id = entry.service.ID;
    const known = this.#services.get(id);
    if (isUnchangedFileDefinition(known, entry)) return;
    const before = known?.service;
    this.#services.set(id, { ...entry, inSync: false });
    this.#serviceRecords.set(id, entry.service);
    this.#serviceSpellings.add(id);
    if (before !== undefined) this.#countPort(before.Port, -1);
    this.#countPort(entry.service.Port, 1);
    this.#cancelRemoval(id);
    this.dirtyServices.add(id);
    if (before === undefined) this.#onEvent({ kind: 'registered', service: entry.service });
    else if (hasMoved(before, entry.service)) this.#onEvent({ kind: 'moved', service: entry.service });
    if (before !== undefined && before.Service !== entry.service.Service) {
      for (const checkId of this.checkIdsOf(id)) this.setCheck(this.#checks.get(checkId)!);
    }
    this.#changed(true, id);
  }

  /** Removes a service and its checks. Returns false if the service is unknown. */
  removeService(id: string): boolean {
    const entry = this.#services.get(id);
    if (!entry) return false;
    const checks = new Map<string, Removal>();
    for (const checkId of this.checkIdsOf(id)) {
      const { token, origin } = this.#checks.get(checkId)!;
      checks.set(checkId, { token, origin, isRejected: false });
      this.#deleteCheck(checkId);
    }
    this.#checksOfService.delete(id);
    this.#services.delete(id);
    this.#serviceRecords.delete(id);
    this.#serviceSpellings.delete(id);
    this.#countPort(entry.service.Port, -1);
    this.dirtyServices.delete(id);
    this.removedServices.set(id, { token: entry.token, origin: entry.origin, isRejected: false, checks });
    this.#onEvent({ kind: 'gone', service: entry.service });
    this.#changed(true, id);
    return true;
  }

  /** Whether the service and its checks are kept out of the catalog. */
  isWithdrawn(serviceId: string): boolean {
    return this.#withdrawn.has(serviceId);
  }

  /** Stops sending a service and its checks to the servers, also if it is registered again. */
  withdrawService(id: string): void {
    this.#withdrawn.add(id);
    this.#changed(true, id);
  }

  /** Removes a withdrawn service from the catalog only. */
  queueServiceRemoval(id: string): void {
    const entry = this.#services.get(id);
    if (entry) this.removedServices.set(id, { token: entry.token, origin: entry.origin, isRejected: false });
  }

  /** Ends the withdrawal of a service. */
  publishService(id: string): void {
    if (!this.#withdrawn.delete(id) || !this.#services.has(id)) return;
    this.#cancelRemoval(id);
    this.markServiceAndChecksDirty(id);
    this.#changed(true, id);
  }

  /** @param knownDetails The details of a status from before a restart, or from another ID. */
  setCheck(given: Pick<LocalCheck, 'check' | 'definition' | 'token' | 'origin'>, knownDetails?: CheckDetails): void {
    // A check such as that of maintenance mode outlives a change of its service's name, also in its saved file.
    const ServiceName = this.#services.get(given.check.ServiceID)?.service.Service ?? given.check.ServiceName;
    const check = ServiceName === given.check.ServiceName ? given.check : { ...given.check, ServiceName };
    const { definition, token, origin } = given;
    const entry = { check, definition, token, origin };
    const previous = this.#checks.get(check.CheckID);
    if (isUnchangedFileDefinition(previous, entry)) return;
    previous?.deferred?.timer.cancel();
    const criticalSinceMs = check.Status === 'critical' ? previous?.criticalSinceMs : undefined;
    if (previous && previous.check.ServiceID !== check.ServiceID) {
      this.#checksOfService.get(previous.check.ServiceID)?.delete(check.CheckID);
      this.#notifyServiceListeners(previous.check.ServiceID);
    }
    // A check without a definition never runs, and a status that replaces another one is no initial status.
    const hasResult = definition === undefined || previous !== undefined;
    const details =
      knownDetails ??
      (previous?.check.Status === check.Status ? previous.details : { hasResult, sinceMs: this.#clock.wallMs() });
    this.#checks.set(check.CheckID, { ...entry, details, inSync: false, criticalSinceMs, deferred: undefined });
    this.detailChanges.increment();
    this.#checkRecords.set(check.CheckID, check);
    this.#checkSpellings.add(check.CheckID);
    this.#checksOfService.getOrInsert(check.ServiceID, new Set()).add(check.CheckID);
    this.removedChecks.delete(check.CheckID);
    this.dirtyChecks.add(check.CheckID);
    const detailed = detailedCheckOf({ check, details });
    if (!previous && check.Type === 'maintenance') this.#onEvent({ kind: 'maintenance-started', check });
    else if (previous?.check.Status !== check.Status)
      this.#onEvent({ kind: 'check-set', check: detailed, before: previous && detailedCheckOf(previous) });
    else if (portWaitOf(previous.check) !== portWaitOf(check)) {
      // The state of the wait for a port is in the check's name, by which the timeline identifies a check.
      this.#onEvent({ kind: 'check-set', check: detailed, before: undefined });
      this.#onEvent({ kind: 'check-removed', check: detailedCheckOf(previous) });
    }
    this.#changed(true, check.ServiceID);
  }

  /** Copies checks with their results to new IDs, by their former ones. The caller replaces or removes the former. */
  copyChecks(newIds: ReadonlyMap<string, string>): void {
    const renamed = [...newIds].map(([formerId, id]) => ({ ...this.#checks.get(formerId)!, id }));
    // The time belongs to the check, not to another one that gets its former ID.
    for (const formerId of newIds.keys()) this.#checks.get(formerId)!.criticalSinceMs = undefined;
    for (const { id, check, details, definition, token, origin, criticalSinceMs } of renamed) {
      this.setCheck({ check: { ...check, CheckID: id }, definition: { ...definition, id }, token, origin }, details);
      this.#checks.get(id)!.criticalSinceMs = criticalSinceMs;
      // A service is sent together with its checks and before removals, so the catalog never lacks a failing check.
      this.markServiceDirty(check.ServiceID);
    }
  }

  /** Removes a check. Returns false if the check is unknown. */
  removeCheck(id: string): boolean {
    const entry = this.#checks.get(id);
    if (!entry) return false;
    this.#checksOfService.get(entry.check.ServiceID)?.delete(id);
    this.#deleteCheck(id);
    const { token, origin, check } = entry;
    this.removedChecks.set(id, { token, origin, isRejected: false, serviceId: check.ServiceID });
    const kind = check.Type === 'maintenance' ? 'maintenance-ended' : 'check-removed';
    this.#onEvent({ kind, check: detailedCheckOf(entry) });
    this.#changed(true, entry.check.ServiceID);
    return true;
  }

  /**
   * Records a check result. A status change is synced at once. An output-only change is synced later, because output
   * changes on every run and would constantly wake all blocking queries. The first output is also synced at once,
   * because a check that starts as critical would otherwise show no reason for minutes. For the same reason, the new
   * output of a failing check is synced within seconds. A caveat changes the meaning of the status, so it is synced like one.
   * @param isProvisional Whether the result is no evidence of a failure, so that it does not start the time until deregistration.
   */
  updateCheck(id: string, status: string, output: string, isProvisional = false, result: ResultDetails = {}): void {
    const entry = this.#checks.get(id);
    if (!entry) return;
    if (status !== 'critical') entry.criticalSinceMs = undefined;
    else if (!isProvisional) entry.criticalSinceMs ??= this.#clock.monotonicMs();
    const Output = this.#options.discardCheckOutput ? '' : output;
    const { check: before, details: detailsBefore } = entry;
    this.#updateDetails(entry, status, result);
    const hasFirstResult = (!detailsBefore.hasResult || detailsBefore.isStarting) && !entry.details.isStarting;
    const turned = (): void => {
      const detailedBefore = detailedCheckOf({ check: before, details: detailsBefore });
      const isFirstFailure = status === 'critical' && hasFirstResult && entry.details.hasResult;
      if (before.Status !== status || isFirstFailure || detailsBefore.expectedCause !== entry.details.expectedCause)
        this.#onEvent({ kind: 'turned', check: detailedCheckOf(entry), before: detailedBefore });
    };
    if (before.Status === status && before.Output === Output) {
      turned();
      if (detailsBefore.hasResult !== entry.details.hasResult) this.#changed(false, before.ServiceID);
      return;
    }
    const change =
      before.Status !== status || before.Output === '' || detailsBefore.caveat?.kind !== entry.details.caveat?.kind;
    entry.check = { ...before, Status: status, Output };
    this.#checkRecords.set(id, entry.check);
    turned();
    if (!change && entry.inSync && this.#options.checkUpdateIntervalMs > 0) {
      this.#deferOutput(entry, before.Output);
      this.#changed(false, before.ServiceID);
      return;
    }
    entry.deferred?.timer.cancel();
    entry.deferred = undefined;
    entry.inSync = false;
    this.dirtyChecks.add(id);
    this.#changed(true, before.ServiceID);
  }

  /** Must be called while the check still has its previous status. */
  #updateDetails(entry: LocalCheck, status: string, result: ResultDetails): void {
    const { hasResult = true, caveat, isStarting, expectedCause, advice, privateOutput } = result;
    const sinceMs = entry.check.Status === status ? entry.details.sinceMs : this.#clock.wallMs();
    const details: CheckDetails = {
      hasResult,
      ...(sinceMs !== undefined && { sinceMs }),
      ...(caveat && { caveat }),
      ...(isStarting && { isStarting }),
      ...(expectedCause && { expectedCause }),
      ...(advice && { advice }),
      ...(privateOutput && !this.#options.discardCheckOutput && { privateOutput }),
    };
    if (entry.check.Status === status && isDeepStrictEqual(details, entry.details)) return;
    entry.details = details;
    this.detailChanges.increment();
  }

  /** Schedules the sync of a check whose output differs from the catalog's. */
  #deferOutput(entry: LocalCheck, before: string): void {
    const { CheckID: id, Status: status, Output: after } = entry.check;
    const intervalMs = this.#options.checkUpdateIntervalMs;
    const nowMs = this.#clock.monotonicMs();
    if (entry.deferred !== undefined && entry.deferred.dueMs - nowMs <= earlySyncDelayMs) return;
    const isEarly =
      status !== 'passing' &&
      (entry.outputBudget ??= new OutputSyncBudget()).take({ before, after }, nowMs, intervalMs);
    if (entry.deferred !== undefined && !isEarly) return;
    const delayMs = Math.min(intervalMs * (0.5 + this.#random.next()), isEarly ? earlySyncDelayMs : Infinity);
    entry.deferred?.timer.cancel();
    const timer = this.#clock.after(delayMs, () => {
      entry.deferred = undefined;
      if (this.#checks.get(id) !== entry) return;
      this.markCheckDirty(id);
      this.#onDirty();
    });
    entry.deferred = { timer, dueMs: nowMs + delayMs };
  }

  /** Finds the services with checks that have been critical for longer than their definition allows. */
  *findServicesToReap(nowMs: number, minimumMs: number): Generator<void, ReadonlySet<string>> {
    const ids = new Set<string>();
    for (const { check, definition, criticalSinceMs } of this.#checks.values()) {
      yield;
      const limit = definition?.deregisterCriticalServiceAfterMs;
      if (limit === undefined || limit <= 0 || check.ServiceID === '' || criticalSinceMs === undefined) continue;
      if (nowMs - criticalSinceMs > Math.max(limit, minimumMs)) ids.add(check.ServiceID);
    }
    return ids;
  }

  markServiceInSync(id: string, service: NodeService): void {
    const entry = this.#services.get(id);
    if (entry?.service !== service) return;
    entry.inSync = true;
    this.dirtyServices.delete(id);
  }

  /** @param check The record that the catalog now has. The local one may have changed during the request. */
  markCheckInSync(id: string, check: HealthCheck): void {
    const entry = this.#checks.get(id);
    if (entry === undefined || (entry.check !== check && !this.#isDeferrable(check, entry.check))) return;
    entry.inSync = true;
    entry.deferred?.timer.cancel();
    entry.deferred = undefined;
    this.dirtyChecks.delete(id);
    // An output that changes faster than the servers respond would otherwise be sent without a pause.
    if (entry.check.Output !== check.Output) this.#deferOutput(entry, check.Output);
  }

  #isDeferrable(sent: HealthCheck, current: HealthCheck): boolean {
    if (this.#options.checkUpdateIntervalMs <= 0 || sent.Output === '' || sent.Output === current.Output) return false;
    return isDeepStrictEqual({ ...sent, Output: current.Output }, current);
  }

  markServiceDirty(id: string): void {
    const entry = this.#services.get(id);
    if (!entry) return;
    entry.inSync = false;
    this.dirtyServices.add(id);
  }

  markServiceAndChecksDirty(id: string): void {
    this.markServiceDirty(id);
    for (const checkId of this.checkIdsOf(id)) this.markCheckDirty(checkId);
  }

  markCheckDirty(id: string): void {
    const entry = this.#checks.get(id);
    if (!entry) return;
    entry.inSync = false;
    this.dirtyChecks.add(id);
  }

  /**
   * Copies the fields that the catalog controls into a local service: its tags if `EnableTagOverride` is set, and the
   * tagged addresses that servers assign.
   */
  adoptCatalogFields(id: string, fields: Partial<Pick<NodeService, 'Tags' | 'TaggedAddresses'>>): void {
    const entry = this.#services.get(id);
    if (!entry) return;
    const service = { ...entry.service, ...fields };
    this.#services.set(id, { ...entry, service });
    this.#serviceRecords.set(id, service);
    this.#changed(false, id);
  }

  /**
   * Cancels the pending removal of a service that is registered again. That removal would also have deleted the
   * service's old checks from the catalog, so a separate removal is queued for each of them.
   */
  #cancelRemoval(serviceId: string): void {
    for (const [id, removal] of this.removedServices.get(serviceId)?.checks ?? []) {
      if (!this.#checks.has(id)) this.removedChecks.set(id, removal);
    }
    this.removedServices.delete(serviceId);
  }

  #countPort(port: number, by: 1 | -1): void {
    const count = (this.#ports.get(port) ?? 0) + by;
    if (count === 0) this.#ports.delete(port);
    else this.#ports.set(port, count);
  }

  #deleteCheck(id: string): void {
    this.#checks.get(id)?.deferred?.timer.cancel();
    this.#checks.delete(id);
    this.#checkRecords.delete(id);
    this.detailChanges.increment();
    this.#checkSpellings.delete(id);
    this.dirtyChecks.delete(id);
  }

  #notifyServiceListeners(serviceId: string): void {
    const affected = serviceId === '' ? [...this.#listenersOf.values()] : [this.#listenersOf.get(serviceId) ?? []];
    for (const listener of affected.flatMap((listeners) => [...listeners])) listener();
  }

  /** Notifies the listeners of a change. @param serviceId the affected service, or "" for a node-level check. */
  #changed(dirty: boolean, serviceId: string): void {
    for (const listener of [...this.#listeners]) listener(serviceId, dirty);
    this.#notifyServiceListeners(serviceId);
    if (dirty) this.#onDirty();
  }
}

/** Returns whether a reload has read the same file definition as before, so that the update can be skipped. */
function isUnchangedFileDefinition<T extends { readonly origin: Origin }>(known: T | undefined, entry: T): boolean {
  if (known?.origin !== 'file') return false;
  return Object.entries(entry).every(([field, value]) => isDeepStrictEqual(known[field as keyof T], value));
}

/** A mutable record map with cheap immutable snapshots (see ordered-map.ts). */
class SnapshotMap<T> {
  readonly #map = new OrderedMap<T>();
  #snapshot: OrderedMap<T> | undefined;

  get snapshot(): OrderedMap<T> {
    return (this.#snapshot ??= this.#map.clone());
  }

  set(id: string, record: T): void {
    this.#snapshot = undefined;
    this.#map.set(id, record);
  }

  delete(id: string): void {
    this.#snapshot = undefined;
    this.#map.delete(id);
  }
}

const noIds: ReadonlySet<string> = new Set();

function hasMoved(before: NodeService, now: NodeService): boolean {
  return before.Service !== now.Service || before.Address !== now.Address || before.Port !== now.Port;
}
