/**
 * Reconciles the backend's services with the engine's containers. The loop is level-triggered: an event only identifies
 * the container to inspect, and the writes depend on its current state. Each container has one worker that runs its
 * steps serially, and events that arrive during a step are coalesced into one more step.
 *
 * A full reconciliation lists the containers and inspects each one that is running or owns services. It runs at
 * startup, after the engine or the backend reconnects, and periodically, so lost events and failed writes are
 * eventually corrected.
 */
import { setMaxListeners } from 'node:events';
import { isDeepStrictEqual } from 'node:util';
import {
  Backoff,
  type Clock,
  type ContainerInspect,
  type DockerEngine,
  EngineError,
  type EngineEvent,
  type Logger,
  type Metrics,
  pacer,
  type Random,
  runSliced,
  type Timer,
} from '../../interfaces/index.ts';
import { ChangeIndex, Limiter } from '../../lib/index.ts';
import type { RegisteredService, RegistrationBackend } from '../backend.ts';
import { type ContainerFacts, containerName, isRunning, networkOwnerOf, shortId } from '../engine/container-facts.ts';
import { EngineEventStream } from '../engine/event-stream.ts';
import { asRestarted } from '../engine/inferred-state.ts';
import { EngineInspector, type TaskAddressLookup } from '../engine/inspector.ts';
import {
  type ContainerExplanation,
  explain,
  explainMapping,
  explainRegistered,
  type Explanation,
  matchesContainerRef,
  isRelevant,
} from '../explain.ts';
import { managedCheckId } from '../mapping/checks/checks.ts';
import { type Mapping, mapContainerSliced } from '../mapping/map-container.ts';
import { Notes } from '../mapping/notes.ts';
import type { DesiredService } from '../mapping/service-builder.ts';
import { SharedNames } from '../mapping/shared-names.ts';
import { notPublished } from '../mapping/ports/unpublished.ts';
import type { HostAddress, RegistratorOptions } from '../options.ts';
import { deepEqualSliced } from '../deep-equal.ts';
import { type Settings, settingsOf, withQualifiedIds } from '../settings.ts';
import { BackendUnavailableError, BackendWriter } from './backend-writer.ts';
import { Claims } from './claims.ts';
import { backendMessages, engineMessages, ConnectionTracker, type ConnectionStatus } from './connection-status.ts';
import { ContainerState, type Verdict } from './container-state.ts';
import { leftoverContainer, ownershipOf, parseDefaultId } from './ownership.ts';
import { recoverPodmanServices } from './podman-upgrade.ts';

/**
 * The number of containers that are processed concurrently. It hides latency without overloading the engine or the
 * backend.
 */
const workersMax = 16;
/** The retry delays for one container and for the backend, in ms. */
const retryFirstMs = 500;
const retryMaxMs = 60_000;
const backendRetryMaxMs = 15_000;
/** Podman's `kill` event does not include the signal, so the container is inspected after this delay, in ms. */
const killRecheckMs = 500;
/**
 * The retry delay for a service whose ID another owner holds, in ms. Polling is needed because removing that service
 * causes no event.
 */
const conflictRetryMs = 5_000;
/** The maximum number of problems that `status` returns. */
const problemsMax = 100;

export interface RegistratorDeps {
  readonly engine: DockerEngine;
  readonly backend: RegistrationBackend;
  readonly options: RegistratorOptions;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** Looks up the address of a container whose network the engine does not manage, such as an ECS awsvpc task. */
  readonly taskAddress?: TaskAddressLookup;
  /** Called for each engine event as it arrives. */
  readonly onEngineEvent?: (event: EngineEvent) => void;
  /** Called when the engine connects or reconnects. */
  readonly onEngineUp?: () => void;
  /** Called for each failed attempt to reach the engine. */
  readonly onEngineDown?: (error: Error) => void;
  /** Called after a service of another engine's container has been replaced. That engine must then be reconciled. */
  readonly onServiceTakenOver?: () => void;
}

export interface RegistratorStatus {
  readonly engine: ConnectionStatus;
  readonly backend: ConnectionStatus;
  /** The engine ID in the ownership metadata. It is "" until the engine has been reached. */
  readonly engineId: string;
  /** The number of tracked containers, whether running or not. */
  readonly containers: number;
  readonly services: readonly { readonly id: string; readonly name: string; readonly container: string }[];
  /** The current problems, each with its container ("" if it affects all) and a message. */
  readonly problems: readonly { readonly container: string; readonly text: string }[];
  /** The wall-clock time of the last full reconciliation, in ms. Undefined before the first one. */
  readonly reconciledMs: number | undefined;
}

/** What {@link Registrator.stop} does with the services. */
type StopMode = 'leave-services' | 'deregister-all';

export interface Registrator {
  /** Starts the loop and returns immediately. The engine and the backend do not have to be reachable yet. */
  start(): void;
  /** Stops the loop. With `deregister-all`, it also removes the services of this engine and logs any failure. */
  stop(mode: StopMode): Promise<void>;
  /** Schedules a full reconciliation, for example after the advertised address has changed. */
  reconcile(): void;
  /**
   * Explains the registrations of one container (by ID or name), or of all containers, including stopped ones.
   * @throws EngineError if the engine is unreachable or the container does not exist.
   */
  explain(containerRef?: string): Promise<Explanation>;
  /** Returns the names of containers that have services or were skipped unintentionally. It sends no request. */
  containerNames(): readonly string[];
  status(): RegistratorStatus;
  /**
   * Increases whenever the result of {@link status} or {@link explain} changes. It is reset when the process restarts.
   */
  readonly index: number;
  /** Resolves as soon as {@link index} differs from the given value. Rejects when `signal` aborts. */
  changed(index: number, signal: AbortSignal): Promise<void>;
}

/** @throws TemplateError if a template is invalid. The caller should validate the options first. */
export function createRegistrator(deps: RegistratorDeps): Registrator {
  return new Reconciler(deps);
}

interface ContainerRecord {
  readonly id: string;
  readonly lifecycle: ContainerState;
  readonly backoff: Backoff;
  working: Promise<void> | undefined;
  again: boolean;
  timer: Timer | undefined;
  name: string;
  inspect: ContainerInspect | undefined;
  /** A `die` event that has not been processed yet, with its wall-clock time in ms. */
  ended: { readonly exitCode: number; readonly atMs: number } | undefined;
  /** Whether the next step was scheduled only by `kill` events, so that it can reuse the last inspect response. */
  isSignalled: boolean;
  /** Whether the last step has failed. */
  hasFailed: boolean;
  /** The `StartedAt` of the run whose services were last written. */
  writtenRun: string | undefined;
  /** The facts from the last inspection in which the container was running. */
  facts: ContainerFacts | undefined;
  /** The last mapping and its inputs. */
  mapped:
    | {
        readonly facts: ContainerFacts;
        readonly settings: Settings;
        readonly hostAddress: HostAddress;
        readonly mapping: Mapping;
      }
    | undefined;
  /** The `StartedAt` of the last run in which the container was healthy. */
  healthyRun: string | undefined;
  /** The service IDs that the container has claimed or is waiting for. */
  readonly claims: Set<string>;
  owner: string | undefined;
  /**
   * Whether the default service IDs include the engine's endpoint, because a container of another engine already uses
   * the IDs without it.
   */
  hasQualifiedIds: boolean;
  /** The skipped ports and problems that were last logged, as JSON. They are logged again only if they change. */
  reported: string;
  /** The last logged reason for which the backend rejected a service as invalid. */
  rejection: string | undefined;
  problems: readonly string[];
  /** The result of the last step, which `explain` returns. */
  explanation: ContainerExplanation | undefined;
  /** The wall-clock time of the event that is being processed, in ms. */
  eventMs: number | undefined;
}

/** Returns whether the backend responded with 400 Bad Request. */
function isInvalidRegistration(error: Error): boolean {
  return !(error instanceof EngineError) && 'statusCode' in error && error.statusCode === 400;
}

class Reconciler implements Registrator {
  readonly #deps: RegistratorDeps;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #options: RegistratorOptions;
  readonly #eventStream: EngineEventStream;
  readonly #inspector: EngineInspector;
  readonly #writer: BackendWriter;
  readonly #engineConnection: ConnectionTracker;
  readonly #backendConnection: ConnectionTracker;
  readonly #changes = new ChangeIndex();
  readonly #claims = new Claims();
  readonly #sharedNames = new SharedNames((id) => this.#enqueue(id, false));
  readonly #limiter = new Limiter(workersMax);
  readonly #records = new Map<string, ContainerRecord>();
  /** Maps a network owner to the containers that share its network. */
  readonly #dependents = new Map<string, Set<string>>();
  /** The containers to inspect when both connections are up again. */
  readonly #pending = new Set<string>();
  readonly #engineIds = new Set<string>();
  readonly #stopping = new AbortController();
  readonly #backendBackoff: Backoff;
  #settings: Settings | undefined;
  /**
   * The settings that add the engine's endpoint to default service IDs, for containers whose IDs conflict with another
   * engine's. They are undefined for the agent's first engine.
   */
  #qualifiedSettings: Settings | undefined;
  #eventLoop: Promise<void> | undefined;
  #fullRun: Promise<void> | undefined;
  #fullAgain = false;
  #resyncTimer: Timer | undefined;
  #backendRetryTimer: Timer | undefined;
  #reconciledMs: number | undefined;

  constructor(deps: RegistratorDeps) {
    this.#deps = deps;
    this.#clock = deps.clock;
    this.#logger = deps.logger;
    this.#options = deps.options;
    // The listener limit is disabled, because each request in progress adds an abort listener. The limiter bounds their
    // number.
    setMaxListeners(0, this.#stopping.signal);
    this.#eventStream = new EngineEventStream(deps.engine, deps.clock, deps.random);
    this.#backendBackoff = new Backoff(deps.random, retryFirstMs, backendRetryMaxMs);
    this.#engineConnection = new ConnectionTracker(deps.engine.endpoint, engineMessages, deps, () =>
      this.#changes.increment(),
    );
    this.#backendConnection = new ConnectionTracker(deps.backend.name, backendMessages, deps, () =>
      this.#changes.increment(),
    );
    this.#inspector = new EngineInspector(deps, this.#stopping.signal);
    this.#writer = new BackendWriter({
      ...deps,
      stopping: this.#stopping.signal,
      lost: (error) => this.#backendLost(error),
    });
  }

  start(): void {
    if (this.#eventLoop !== undefined) return;
    this.#eventLoop = this.#eventStream.follow(
      {
        prepare: async (signal) => void (await this.#identifyEngine(signal)),
        opened: () => {
          this.#engineConnection.up();
          this.#deps.onEngineUp?.();
          this.#runFull();
        },
        lost: (error) => this.#engineLost(error),
        event: (event) => this.#onEvent(event),
      },
      this.#stopping.signal,
    );
    this.#scheduleResync();
  }

  async stop(mode: StopMode): Promise<void> {
    this.#stopping.abort(new Error('the registrator is stopping'));
    this.#resyncTimer?.cancel();
    this.#backendRetryTimer?.cancel();
    for (const record of this.#records.values()) record.timer?.cancel();
    await this.#eventLoop;
    await this.#fullRun;
    await Promise.all([...this.#records.values()].map(async (record) => record.working));
    if (mode === 'deregister-all') await this.#writer.deregisterAll(this.#engineIds);
  }

  reconcile(): void {
    this.#runFull();
  }

  status(): RegistratorStatus {
    const problems: { container: string; text: string }[] = [];
    for (const record of this.#records.values()) {
      for (const text of record.problems)
        if (problems.length < problemsMax) problems.push({ container: record.name, text });
    }
    return {
      engine: this.#engineConnection.status,
      backend: this.#backendConnection.status,
      engineId: this.#settings?.engine.id ?? '',
      containers: this.#records.size,
      services: [...this.#writer.cache.all()].flatMap((service) => {
        const owner = ownershipOf(service);
        if (owner === undefined || !this.#engineIds.has(owner.engine)) return [];
        return [{ id: service.id, name: service.name, container: owner.container }];
      }),
      problems,
      reconciledMs: this.#reconciledMs,
    };
  }

  async explain(containerRef?: string): Promise<Explanation> {
    const settings = this.#settings ?? (await this.#identifyEngine());
    // The stored explanations are not used while either connection is down, because they may be stale.
    const records =
      this.#engineConnection.isUp && this.#backendConnection.isUp ? this.#records : new Map<string, never>();
    return explain(
      this.#inspector,
      settings,
      {
        get: (id) => records.get(id)?.explanation,
        all: () => [...records.values()].flatMap(({ id, explanation }) => (explanation ? [[id, explanation]] : [])),
        find: (ref) => [...records.values()].find(({ id, name }) => matchesContainerRef(ref, id, name))?.explanation,
      },
      containerRef,
    );
  }

  containerNames(): readonly string[] {
    return [...this.#records.values()]
      .filter(({ explanation }) => explanation !== undefined && isRelevant(explanation))
      .map(({ name }) => name);
  }

  get index(): number {
    return this.#changes.index;
  }

  changed(index: number, signal: AbortSignal): Promise<void> {
    return this.#changes.after(index, signal);
  }

  // Handling of the connections to the engine and the backend

  #engineLost(error: Error): void {
    this.#engineConnection.down(error);
    this.#deps.onEngineDown?.(error);
  }

  #backendLost(error: Error): void {
    if (this.#stopping.signal.aborted) return;
    this.#backendConnection.down(error);
    this.#backendRetryTimer?.cancel();
    this.#backendRetryTimer = this.#clock.after(this.#backendBackoff.next(), () => this.#runFull());
  }

  async #identifyEngine(signal?: AbortSignal): Promise<Settings> {
    const engine = await this.#inspector.identify(signal);
    this.#engineIds.add(engine.id);
    const old = this.#settings;
    if (old !== undefined && isDeepStrictEqual(old.engine, engine)) return old;
    if (old !== undefined && old.engine.id !== engine.id) {
      this.#logger.warn('the ID of the Docker daemon has changed', { before: old.engine.id, after: engine.id });
    }
    this.#settings = settingsOf(this.#options, engine);
    if (this.#options.isAdditionalEngine)
      this.#qualifiedSettings = withQualifiedIds(this.#settings, this.#inspector.endpoint);
    if (engine.remoteAddress !== undefined && this.#settings.ip === '') {
      this.#logger.info('the Docker daemon is on another host; its published ports are registered at its address', {
        engine: this.#inspector.endpoint,
        address: engine.remoteAddress,
      });
    }
    return this.#settings;
  }

  // Handling of engine events

  #onEvent(event: EngineEvent): void {
    const { ID, Attributes: attributes } = event.Actor;
    this.#deps.onEngineEvent?.(event);
    if (event.Type === 'network') {
      const container = attributes['container'];
      if (container !== undefined) this.#enqueue(container, true, event);
      return;
    }
    const action = event.Action.split(':', 1)[0]!;
    this.#deps.metrics.count(['registrator', 'event'], 1, [{ name: 'action', value: action }]);
    if (action === 'oom') {
      this.#logger.warn('a container ran out of memory', { container: attributes['name'] ?? shortId(ID) });
      return;
    }
    if (action === 'kill') return this.#onKill(event);
    const record = this.#records.get(ID);
    if (record !== undefined && (action === 'die' || action === 'start')) {
      const exitCode = Number(attributes['exitCode'] ?? 0);
      record.ended = action === 'die' ? { exitCode, atMs: Number(event.timeNano) / 1e6 } : undefined;
      if (action === 'die') record.lifecycle.signals.clear();
    }
    this.#enqueue(ID, true, event);
    for (const dependent of this.#dependents.get(ID) ?? []) this.#enqueue(dependent, true);
  }

  #onKill(event: EngineEvent): void {
    const record = this.#recordOf(event.Actor.ID);
    const signal = event.Actor.Attributes['signal'];
    // The signal is unknown, so the container is inspected later to see whether it has exited.
    if (signal === undefined) return this.#enqueueLater(record, killRecheckMs);
    const { signals } = record.lifecycle;
    const nowMs = this.#clock.monotonicMs();
    signals.record(signal, Number(event.timeNano) / 1e6, nowMs);
    // A signal that does not stop the container, such as SIGHUP, needs no reconciliation.
    if (record.inspect !== undefined && signals.stopping(record.inspect, nowMs) === undefined) return;
    this.#enqueue(record.id, true, event);
  }

  // Full reconciliation of all containers

  #scheduleResync(): void {
    const delayMs = this.#options.resyncMs * (0.9 + this.#deps.random.next() * 0.2);
    this.#resyncTimer = this.#clock.after(delayMs, () => {
      this.#runFull();
      this.#scheduleResync();
    });
  }

  #runFull(): void {
    if (this.#stopping.signal.aborted) return;
    if (this.#fullRun !== undefined) {
      this.#fullAgain = true;
      return;
    }
    this.#fullAgain = false;
    // An error that `#reconcileAll` does not handle comes from a malformed engine response. It is treated as a lost
    // connection, so that it does not crash the agent.
    const onUnexpectedError = (error: Error): void => {
      this.#engineLost(error);
      this.#eventStream.restart(error);
    };
    this.#fullRun = this.#reconcileAll()
      .catch(onUnexpectedError)
      .then(() => {
        this.#fullRun = undefined;
        if (this.#fullAgain) this.#runFull();
      });
  }

  async #reconcileAll(): Promise<void> {
    if (!this.#engineConnection.isUp) return await this.#writer.renewChecks();
    const [listed, refreshed] = await Promise.allSettled([
      this.#inspector.list({ all: false }),
      this.#writer.refresh(),
    ]);
    if (this.#stopping.signal.aborted) return;
    if (listed.status === 'rejected') {
      const error = listed.reason as Error;
      // The event stream is reopened, because it may appear open on a dead connection. Reopening it also triggers
      // another container list.
      this.#engineLost(error);
      this.#eventStream.restart(error);
      return;
    }
    if (refreshed.status === 'rejected') {
      const error = refreshed.reason as Error;
      if (!(error instanceof BackendUnavailableError)) this.#backendLost(error);
      return;
    }
    this.#backendRetryTimer?.cancel();
    this.#backendBackoff.reset();
    this.#backendConnection.up();
    const running = new Set(listed.value.map(({ Id }) => Id));
    this.#adoptEngineIds(running);
    const settings = this.#settings!;
    if (settings.engine.podman && this.#reconciledMs === undefined) {
      const deps = { inspector: this.#inspector, writer: this.#writer, settings, logger: this.#logger };
      await recoverPodmanServices(deps, this.#engineIds);
    }
    this.#adoptClaims(running);
    const { deregister } = this.#options;
    // With `-deregister=never`, untracked containers are not reconciled just because they own services, since those
    // services must stay registered.
    const owners = this.#writer.cache
      .owners(this.#engineIds)
      .filter((id) => deregister.kind !== 'never' || this.#records.has(id));
    const ids = new Set([...running, ...owners, ...this.#records.keys(), ...this.#pending]);
    this.#pending.clear();
    const work = [...ids].map(async (id) => {
      this.#enqueue(id, false);
      await this.#records.get(id)?.working;
    });
    await Promise.all(work);
    if (this.#options.importLeftovers && this.#backendConnection.isUp) await this.#removeLeftovers();
    if (this.#backendConnection.isUp && this.#engineConnection.isUp) {
      const isFirst = this.#reconciledMs === undefined;
      this.#reconciledMs = this.#clock.wallMs();
      if (isFirst) this.#changes.increment();
    }
    this.#deps.metrics.gauge(['registrator', 'containers'], this.#records.size);
  }

  /**
   * Adds earlier IDs of this engine to `#engineIds`. Container IDs are globally unique, so the engine ID in the
   * services of a running container must belong to this engine. Services of removed containers with that engine ID can
   * then be deregistered too.
   */
  #adoptEngineIds(running: ReadonlySet<string>): void {
    for (const service of this.#writer.cache.all()) {
      const owner = ownershipOf(service);
      if (owner !== undefined && running.has(owner.container)) this.#engineIds.add(owner.engine);
    }
  }

  /** Claims the ID of each registered service for its container before another container can request it. */
  #adoptClaims(running: ReadonlySet<string>): void {
    for (const service of this.#writer.cache.all()) {
      const owner = ownershipOf(service);
      if (owner === undefined || !this.#engineIds.has(owner.engine) || this.#claims.holder(service.id) !== undefined)
        continue;
      const weak = !running.has(owner.container);
      if (weak && this.#options.deregister.kind === 'never') continue;
      this.#claims.take(service.id, owner.container, weak);
      this.#recordOf(owner.container).claims.add(service.id);
    }
  }

  /**
   * Implements `-cleanup`: removes gliderlabs/registrator services that have this host name and that no container
   * claims. It also removes duplicates of the containers' services that have another host name.
   */
  async #removeLeftovers(): Promise<void> {
    for (const service of this.#writer.cache.all()) {
      if (ownershipOf(service) !== undefined || this.#claims.holder(service.id) !== undefined) continue;
      const container = leftoverContainer(service.id, this.#options.hostname) ?? this.#duplicatedContainer(service);
      if (container === undefined) continue;
      try {
        if (!(await this.#writer.deregister(service.id, undefined))) continue;
        this.#logger.info('removed a stale service of gliderlabs/registrator', { service: service.id, container });
      } catch (error) {
        this.#logger.warn('failed to remove a stale service', { service: service.id, error: (error as Error).message });
        return;
      }
    }
  }

  /**
   * Returns the name of the container whose service this one duplicates. A duplicate has the same name, address and
   * port, and its ID differs only in the host name.
   */
  #duplicatedContainer({ id, name, address, port }: RegisteredService): string | undefined {
    const parsed = parseDefaultId(id);
    if (parsed === undefined) return undefined;
    const own = this.#writer.cache.get(`${this.#options.hostname}${id.slice(parsed.host.length)}`);
    if (own === undefined || !this.#engineIds.has(ownershipOf(own)?.engine ?? '')) return undefined;
    return own.name === name && own.address === address && own.port === port ? parsed.container : undefined;
  }

  // Reconciliation of a single container

  #recordOf(id: string): ContainerRecord {
    let record = this.#records.get(id);
    if (record === undefined) {
      record = {
        id,
        lifecycle: new ContainerState(),
        backoff: new Backoff(this.#deps.random, retryFirstMs, retryMaxMs),
        working: undefined,
        again: false,
        timer: undefined,
        name: shortId(id),
        inspect: undefined,
        ended: undefined,
        isSignalled: false,
        hasFailed: false,
        writtenRun: undefined,
        facts: undefined,
        mapped: undefined,
        healthyRun: undefined,
        claims: new Set(),
        owner: undefined,
        hasQualifiedIds: false,
        reported: '',
        rejection: undefined,
        problems: [],
        explanation: undefined,
        eventMs: undefined,
      };
      this.#records.set(id, record);
    }
    return record;
  }

  /** Schedules a step for a container. If its worker is busy, the step runs after the current one. */
  #enqueue(id: string, urgent: boolean, event?: EngineEvent): void {
    if (this.#stopping.signal.aborted) return;
    // The state is unknown while the engine or the backend is down, so the container is left to the next full
    // reconciliation.
    if (!this.#backendConnection.isUp || !this.#engineConnection.isUp) {
      this.#pending.add(id);
      return;
    }
    const record = this.#recordOf(id);
    // The last inspect response is reused only if `kill` events are the sole reason for the next step.
    record.isSignalled = event?.Action === 'kill' && (record.isSignalled || !record.again);
    if (event !== undefined) record.eventMs ??= Number(event.timeNano) / 1e6;
    record.again = true;
    record.working ??= this.#limiter.run(() => this.#work(record), { urgent });
  }

  async #work(record: ContainerRecord): Promise<void> {
    while (record.again && !this.#stopping.signal.aborted) {
      record.again = false;
      record.timer?.cancel();
      record.timer = undefined;
      try {
        await this.#step(record);
        record.backoff.reset();
        record.hasFailed = false;
      } catch (error) {
        record.hasFailed = true;
        this.#failed(record, error as Error);
      }
    }
    record.eventMs = undefined;
    record.working = undefined;
  }

  #failed(record: ContainerRecord, error: Error): void {
    if (this.#stopping.signal.aborted) return;
    // No retry is scheduled after a lost connection, because a full reconciliation inspects every known container when
    // it is restored.
    if (error instanceof BackendUnavailableError || !this.#engineConnection.isUp) return;
    this.#deps.metrics.count(['registrator', 'error']);
    const fields = { container: record.name, error: error.message };
    if (isInvalidRegistration(error)) {
      // No retry is scheduled, because it would send the same invalid definition. The next event or full reconciliation
      // tries again.
      if (record.rejection !== error.message) this.#logger.warn('the agent rejected a service of a container', fields);
      record.rejection = error.message;
    } else {
      const delayMs = record.backoff.next();
      this.#logger.warn('failed to update the services of a container; retrying', {
        ...fields,
        retryMs: Math.round(delayMs),
      });
      this.#enqueueLater(record, delayMs);
    }
    record.problems = [error.message];
    if (record.explanation !== undefined) record.explanation = { ...record.explanation, notes: record.problems };
    this.#changes.increment();
  }

  #enqueueLater(record: ContainerRecord, delayMs: number): void {
    record.timer?.cancel();
    record.timer = this.#clock.after(delayMs, () => this.#enqueue(record.id, true));
  }

  /**
   * Builds an inspect response from a `die` event, so that the services can be removed without waiting for the engine.
   * The engine blocks inspect requests for about 100 ms after the event while it tears down the container's network,
   * and clients would still be sent to the dead service. A real inspection always follows.
   * Returns undefined if the event belongs to an earlier run, because events are replayed after a reconnect. It also
   * returns undefined in `on-success` mode, which needs to know whether the engine will restart the container.
   */
  #takeEnded(record: ContainerRecord): ContainerInspect | undefined {
    const { ended, inspect } = record;
    record.ended = undefined;
    if (ended === undefined || inspect?.State?.Running !== true) return undefined;
    if (ended.atMs < Date.parse(inspect.State.StartedAt ?? '')) return undefined;
    if (this.#options.deregister.kind === 'on-success') return undefined;
    record.again = true;
    return {
      ...inspect,
      State: {
        ...inspect.State,
        Status: 'exited',
        Running: false,
        Paused: false,
        Restarting: false,
        ExitCode: ended.exitCode,
        FinishedAt: new Date(this.#clock.wallMs()).toISOString(),
      },
    };
  }

  /**
   * Returns the last inspect response after a stop signal. A new request would block while the engine tears down a
   * container that exits quickly, which would delay both the drain and the deregistration.
   */
  #takeSignalled(record: ContainerRecord): ContainerInspect | undefined {
    const { isSignalled, inspect } = record;
    record.isSignalled = false;
    // After a failed step, the last response may be outdated.
    const isCurrent = inspect !== undefined && isRunning(inspect) && !record.hasFailed;
    return isSignalled && isCurrent ? inspect : undefined;
  }

  /** Keeps the services of a stopping container critical across a restart of the registrator. */
  #restoreSignals(record: ContainerRecord, nowMs: number, wallMs: number): void {
    const { cache } = this.#writer;
    for (const id of cache.ownedBy(record.id, this.#engineIds)) {
      const output = cache.get(id)!.checks.get(managedCheckId.state(id))?.output;
      if (output !== undefined) record.lifecycle.signals.restore(output, nowMs, wallMs);
    }
  }

  /** Inspects a container once and applies the result. */
  async #step(record: ContainerRecord): Promise<void> {
    const settings = this.#settingsFor(record);
    const inspect =
      this.#takeEnded(record) ?? this.#takeSignalled(record) ?? (await this.#inspector.inspect(record.id));
    const nowMs = this.#clock.monotonicMs();
    record.inspect = inspect;
    if (inspect !== undefined) record.name = containerName(inspect);
    const wallMs = this.#clock.wallMs();
    record.lifecycle.observe(inspect, settings, nowMs, wallMs);
    if (record.facts === undefined) this.#restoreSignals(record, nowMs, wallMs);
    const verdict = record.lifecycle.decide(inspect, settings, nowMs, wallMs, record.facts?.serviceLabels);
    let mapping: Mapping | undefined = { services: [], skipped: [], notes: [] };
    if (verdict.kind === 'present') {
      this.#noteHealth(record, inspect!);
      record.facts = await this.#inspector.factsOf(inspect!, record.healthyRun, verdict.note);
      mapping = await this.#map(record, record.facts, settings);
    } else if (verdict.kind === 'kept') {
      const { facts } = record;
      // The services of a stopped container stay unchanged. If the verdict has a note, they are mapped again from the
      // last facts, which adds the critical check with that note.
      if (verdict.note === undefined) mapping = undefined;
      else if (facts !== undefined) mapping = await this.#map(record, { ...facts, note: verdict.note }, settings);
      else if (this.#haveStateCheck(record)) mapping = undefined;
      else {
        // The registrator has never seen this container running, so its services are mapped from its configured ports.
        const restarted = inspect && asRestarted(inspect);
        if (restarted !== undefined) {
          mapping = await this.#map(
            record,
            await this.#inspector.factsOf(restarted, undefined, verdict.note),
            settings,
          );
        }
      }
    }
    let recheckMs = verdict.recheckMs;
    if (mapping === undefined) {
      for (const id of this.#writer.cache.ownedBy(record.id, this.#engineIds)) this.#claim(record, id, true);
    } else {
      const { hasConflict } = await this.#apply(record, mapping, verdict);
      if (hasConflict) recheckMs = Math.min(recheckMs ?? Infinity, conflictRetryMs);
    }
    this.#storeExplanation(record, verdict.kind, mapping);
    this.#setNetworkOwner(record, inspect === undefined ? undefined : networkOwnerOf(inspect));
    if (recheckMs !== undefined && record.timer === undefined) this.#enqueueLater(record, recheckMs);
    this.#forgetWhenDone(record, verdict.kind, nowMs);
  }

  /**
   * Returns the settings for mapping a container. Once its service IDs include the engine's endpoint, they keep it,
   * even across restarts of the registrator.
   */
  #settingsFor(record: ContainerRecord): Settings {
    const qualified = this.#qualifiedSettings;
    if (qualified === undefined) return this.#settings!;
    const owned = this.#writer.cache.ownedBy(record.id, this.#engineIds);
    record.hasQualifiedIds ||= owned.some((id) => id.startsWith(`${qualified.idPrefix}:`));
    return record.hasQualifiedIds ? qualified : this.#settings!;
  }

  /**
   * Returns whether the container has services and all of them already have a container state check from before the
   * registrator restarted.
   */
  #haveStateCheck(record: ContainerRecord): boolean {
    const { cache: view } = this.#writer;
    const owned = view.ownedBy(record.id, this.#engineIds);
    return owned.length > 0 && owned.every((id) => view.get(id)!.checks.has(managedCheckId.state(id)));
  }

  /**
   * Maps a container, reusing the last mapping if its inputs are equal. A periodic reconciliation then costs only a
   * comparison per unchanged container.
   */
  async #map(record: ContainerRecord, facts: ContainerFacts, settings: Settings): Promise<Mapping> {
    const hostAddress = settings.hostAddress();
    const last = record.mapped;
    const comparing = deepEqualSliced([last?.facts, last?.hostAddress], [facts, hostAddress]);
    if (last?.settings === settings && (await runSliced(this.#clock, comparing))) {
      // The newer facts replace the equal older ones, so that only one copy stays in memory.
      record.mapped = { ...last, facts };
      return last.mapping;
    }
    const mapping = await runSliced(this.#clock, mapContainerSliced(facts, settings));
    record.mapped = { facts, settings, hostAddress, mapping };
    return mapping;
  }

  /** Stores the explanation of the step. */
  #storeExplanation(record: ContainerRecord, kind: Verdict['kind'], mapping: Mapping | undefined): void {
    const { explanation: before, problems } = record;
    // A removed container is described by its last known facts.
    const inspect = record.inspect ?? (kind === 'kept' ? record.facts?.inspect : undefined);
    const after = inspect && explainMapping(inspect, kind === 'absent' ? undefined : mapping, problems);
    if (after === undefined) record.explanation = undefined;
    else if (kind === 'kept') {
      const { cache } = this.#writer;
      const registered = cache.ownedBy(record.id, this.#engineIds).map((id) => explainRegistered(cache.get(id)!));
      const services = mapping === undefined ? (before?.services ?? registered) : after.services;
      const isUnexplained = services.length === 0 && record.facts === undefined && inspect?.State?.Restarting === true;
      const skipped = isUnexplained ? explainMapping(inspect, undefined, problems).skipped : (mapping?.skipped ?? []);
      const state = record.inspect === undefined ? 'removed' : after.state;
      record.explanation = { ...after, state, startedAt: '', services, skipped };
    } else record.explanation = after;
    if (record.inspect === undefined || !isDeepStrictEqual(record.explanation, before)) this.#changes.increment();
  }

  #claim(record: ContainerRecord, id: string, weak: boolean): string | undefined {
    record.claims.add(id);
    return this.#claims.take(id, record.id, weak);
  }

  #noteHealth(record: ContainerRecord, inspect: ContainerInspect): void {
    const status = inspect.State?.Health?.Status;
    const run = inspect.State?.StartedAt ?? '';
    // After a registrator restart, a container that is already registered must have been healthy earlier.
    const inherited = status !== 'starting' && this.#writer.cache.ownedBy(record.id, this.#engineIds).length > 0;
    if (status === 'healthy' || (record.facts === undefined && inherited)) record.healthyRun = run;
  }

  async #apply(record: ContainerRecord, mapping: Mapping, verdict: Verdict): Promise<{ hasConflict: boolean }> {
    const weak = verdict.kind === 'kept';
    const startedAt = record.inspect?.State?.StartedAt ?? '';
    const found: string[] = [];
    const wanted = new Map<string, DesiredService>();
    const awaited = new Set<string>();
    for (const service of mapping.services) {
      const holder = this.#claim(record, service.id, weak);
      if (holder === undefined) {
        wanted.set(service.id, service);
        continue;
      }
      awaited.add(service.id);
      const other = this.#records.get(holder)?.name ?? shortId(holder);
      found.push(
        `service ID ${service.id} is already used by container ${other}; set a different SERVICE_ID on one of them`,
      );
    }
    const writing = {
      container: record.id,
      containerName: record.name,
      eventMs: record.eventMs,
      startedAt,
      hasRestarted: record.writtenRun !== undefined && record.writtenRun !== startedAt,
      isStopping: verdict.kind === 'present' && verdict.isStopping === true,
      engines: this.#engineIds,
      importsLeftovers: this.#options.importLeftovers,
      yieldsToOtherEngines: this.#options.isAdditionalEngine,
      obsoleteIds: this.#writer.cache.ownedBy(record.id, this.#engineIds).filter((id) => !wanted.has(id)),
    };
    // Yield between writes, because the in-process agent may respond without yielding to the event loop.
    const paced = pacer(this.#clock);
    let failure: Error | undefined;
    let hasConflict = false;
    for (const service of wanted.values()) {
      await paced();
      try {
        const conflict = await this.#writer.write(writing, service, found);
        if (conflict === undefined) continue;
        if (service.hasDefaultId && this.#qualifiedSettings !== undefined && !record.hasQualifiedIds) {
          record.hasQualifiedIds = true;
          record.again = true;
          return { hasConflict };
        }
        hasConflict = true;
        found.push(conflict);
        wanted.delete(service.id);
      } catch (error) {
        if (error instanceof BackendUnavailableError) throw error;
        failure ??= error as Error;
      }
    }
    // Old services are removed last, so that after an ID change the new service exists before the old one is removed.
    for (const id of this.#writer.cache.ownedBy(record.id, this.#engineIds)) {
      if (wanted.has(id) || awaited.has(id)) continue;
      if (this.#claim(record, id, false) !== undefined) continue;
      await paced();
      if (!(await this.#writer.deregister(id, record.id))) continue;
      this.#logger.info('deregistered', { service: id, container: record.name });
    }
    for (const id of record.claims) {
      if (wanted.has(id) || awaited.has(id)) continue;
      record.claims.delete(id);
      for (const waiting of this.#claims.release(id, record.id)) this.#enqueue(waiting, true);
    }
    this.#writer.pruneCheckUpdates(record.id, mapping.services);
    const notes = new Notes();
    notes.addAll(found);
    notes.addAll(this.#sharedNames.update(record.id, record.inspect, mapping.services));
    const problems = [...mapping.notes, ...notes.list()];
    record.problems = problems;
    this.#report(record, mapping, problems);
    if (failure !== undefined) throw failure;
    record.writtenRun = startedAt;
    return { hasConflict };
  }

  /** Logs skipped ports and problems once, and again only if they change. */
  #report(record: ContainerRecord, mapping: Mapping, problems: readonly string[]): void {
    const text = JSON.stringify([mapping.skipped, problems]);
    if (text === record.reported) return;
    record.reported = text;
    const image = record.inspect?.Config?.Image;
    for (const problem of problems) this.#logger.warn(problem, { container: record.name, image });
    for (const { port, reason, hint, set, meant } of mapping.skipped) {
      const fields = { container: record.name, ...(port === '' ? {} : { port }), hint };
      // Unpublished ports, and intentional skips that no setting changes, are logged at debug level.
      const isNotable = !reason.startsWith(notPublished) && !(meant && set.length === 0);
      this.#logger[isNotable ? 'info' : 'debug'](`not registered: ${reason}`, fields);
    }
  }

  #setNetworkOwner(record: ContainerRecord, owner: string | undefined): void {
    if (record.owner === owner) return;
    if (record.owner !== undefined) {
      const dependents = this.#dependents.get(record.owner);
      dependents?.delete(record.id);
      if (dependents?.size === 0) this.#dependents.delete(record.owner);
    }
    record.owner = owner;
    if (owner !== undefined) this.#dependents.set(owner, (this.#dependents.get(owner) ?? new Set()).add(record.id));
  }

  /**
   * Drops the record of a stopped container when it is no longer needed, so memory does not grow with past containers.
   */
  #forgetWhenDone(record: ContainerRecord, kind: 'present' | 'kept' | 'absent', nowMs: number): void {
    const gone = record.inspect === undefined;
    const never = this.#options.deregister.kind === 'never';
    if (kind === 'present' || record.timer !== undefined || record.again) return;
    if (kind === 'kept' && !(gone && never)) return;
    if (record.inspect !== undefined && (isRunning(record.inspect) || record.inspect.State?.Restarting === true))
      return;
    if (!gone && !record.lifecycle.canBeDiscarded(this.#settings!, nowMs)) return;
    this.#setNetworkOwner(record, undefined);
    for (const id of record.claims) {
      for (const waiting of this.#claims.release(id, record.id)) this.#enqueue(waiting, true);
    }
    this.#writer.pruneCheckUpdates(record.id, []);
    this.#sharedNames.remove(record.id);
    this.#records.delete(record.id);
  }
}
