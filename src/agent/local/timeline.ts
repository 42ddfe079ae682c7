/**
 * Records recent events on this host, so that an operator can see what changed before an incident. The timeline is kept
 * only in memory and covers a few hours on a busy host. It records:
 * - container starts and exits, with the cause of each exit and restart loops
 * - service registrations, changes and removals
 * - maintenance mode
 * - check status changes, with the output before and after
 * - checks that are added or removed later than their service
 */
import type { Clock, EngineEvent } from '../../base/interfaces/index.ts';
import { BoundedMap, ChangeIndex, isProbeContainerName } from '../../base/lib/index.ts';
import type { DetailedCheck, ExitCause, NodeService, TimelineEvent } from '../../base/model/index.ts';
import { isStopSignal, ownershipOf, type RunFacts, shortId, signalNumber } from '../../host/registrator/index.ts';
import { isCheckEvent } from '../../views/index.ts';
import type { LocalStateEvent } from './local-state.ts';
import { type LoopContainer, RestartLoops } from './timeline-loops.ts';
import { EventQueue } from './timeline-queue.ts';

/** The limits of the stored events. They usually take under 1 MB, and all fit with the longest outputs in ASCII. */
const eventLimits = { lengthMax: 2_000, bytesMax: 6_000_000 };
/** The same for the events about added and removed checks. A lane without them shows the checks' results. */
const checkEventLimits = { lengthMax: 1_000, bytesMax: 2_000_000 };
/** The same for the repetitions within restart loops. A loop that has ended keeps its last events while others go on. */
const loopEventLimits = { lengthMax: 500, bytesMax: 1_000_000, containerLengthMin: 20 };
/** The number of container names that are kept, so that later service events can name a container that has exited. */
const namesMax = 1_000;
/** A check that is added within this time after its service belongs to that registration, in ms. */
const registrationMs = 100;
/** An event of the engine within this time after an exit can correct its cause, in ms. */
const correctionMs = 3_000;

/** What the agent knows about a container, by its short ID. */
export interface KnownRuns {
  /** Returns the cause of its last exit. It must already know the event that the timeline is recording. */
  readonly causeOf: (id: string) => ExitCause | undefined;
  readonly runOf: (id: string) => Pick<RunFacts, 'restartsAlways' | 'stopSignal'> | undefined;
}

export class Timeline {
  readonly #clock: Clock;
  readonly #runs: KnownRuns | undefined;
  readonly #changes = new ChangeIndex();
  readonly #events = new EventQueue(eventLimits);
  /** They are separate, because a client that keeps replacing its checks must not displace the other events. */
  readonly #checkEvents = new EventQueue(checkEventLimits);
  /** They are separate for the same reason. A restart loop has several events each minute, and can last for days. */
  readonly #loopEvents = new EventQueue(loopEventLimits);
  readonly #loops = new RestartLoops();
  #last = 0;
  #lastRegistration: Pick<TimelineEvent, 'index' | 'serviceId' | 'at'> | undefined;
  /** The container names by ID. */
  readonly #names = new BoundedMap<string>({ entriesMax: namesMax });
  /** The exits of the containers that have not started again, by ID. */
  readonly #exits = new BoundedMap<Pick<TimelineEvent, 'index' | 'at' | 'cause'>>({ entriesMax: namesMax });

  constructor(clock: Clock, runs?: KnownRuns) {
    this.#clock = clock;
    this.#runs = runs;
  }

  /** The index for blocking queries. It increases with every new or corrected event and is never 0. */
  get index(): number {
    return this.#changes.index;
  }

  /** Resolves when {@link index} differs from the given index. Rejects if `signal` aborts. */
  changed(index: number, signal: AbortSignal): Promise<void> {
    return this.#changes.after(index, signal);
  }

  /**
   * Returns the matching events, oldest first.
   * @param filter.since selects events after this wall time, in ms.
   * @param filter.container selects the events of this container and its services, or all events if it is "".
   * @param filter.withChecks adds the events of checks that were added or removed. Earlier readers do not know them.
   */
  read(filter: {
    readonly since: number;
    readonly container: string;
    readonly withChecks?: boolean;
  }): readonly TimelineEvent[] {
    const { since, container, withChecks = false } = filter;
    return [...this.#events.list(), ...this.#loopEvents.list(), ...(withChecks ? this.#checkEvents.list() : [])]
      .filter((event) => withChecks || !isCheckEvent(event))
      .filter((event) => event.at > since && (container === '' || event.container === container))
      .sort((a, b) => a.index - b.index);
  }

  /** Records a container lifecycle event and ignores other engine events. */
  recordEngineEvent({ Type: type, Action: action, Actor: { ID: id, Attributes: attributes } }: EngineEvent): void {
    if (type !== 'container') return;
    const kind = kinds.get(action);
    if (kind === undefined) return this.#correctExit(id, action);
    const container = { id, name: nameOf(attributes['name'] ?? id), labels: attributes };
    if (isProbeContainerName(container.name)) return;
    this.#names.set(id, container.name);
    const event = { kind, container: container.name, service: '', serviceId: '', image: attributes['image'] ?? '' };
    if (kind === 'ended') return this.#recordExit(container, event);
    if (kind === 'stopping') return this.#add({ ...event, ...(!this.#isStopRequest(container) && { isReload: true }) });
    this.#exits.delete(id);
    this.#loops.started(container, this.#clock.wallMs());
    this.#add(event);
  }

  #isStopRequest({ id, labels }: LoopContainer): boolean {
    const signal = signalNumber(labels['signal'] ?? '');
    return signal === undefined || isStopSignal(signal, this.#runs?.runOf(shortId(id))?.stopSignal);
  }

  #recordExit(container: LoopContainer, event: Omit<TimelineEvent, 'index' | 'at'>): void {
    const { id, labels } = container;
    const at = this.#clock.wallMs();
    // Podman has its own name for the attribute.
    const exitCode = Number(labels['exitCode'] ?? labels['containerExitCode'] ?? 0);
    const cause = this.#runs?.causeOf(shortId(id));
    if (cause === undefined) return this.#add({ ...event, exitCode });
    const restartsAlways = this.#runs?.runOf(shortId(id))?.restartsAlways ?? false;
    const restartLoop = this.#loops.exited(container, { cause, exitCode, restartsAlways }, at);
    this.#add({ ...event, exitCode, cause, ...(restartLoop && { restartLoop }) });
    // A user who stops a container between two restarts has not caused its last exit.
    if (restartLoop === undefined) this.#exits.set(id, { index: this.#last, at, cause });
  }

  #correctExit(id: string, action: string): void {
    const exit = this.#exits.get(id);
    if (exit === undefined || this.#clock.wallMs() - exit.at > correctionMs) return;
    const cause = correctedCause(exit.cause, action);
    if (cause === undefined || cause === exit.cause) return;
    this.#exits.set(id, { ...exit, cause });
    this.#amend(exit.index, { cause });
  }

  recordLocalEvent(event: LocalStateEvent, serviceOf: (id: string) => NodeService | undefined): void {
    if ('service' in event) {
      const { service } = event;
      const isNew = event.kind === 'registered';
      this.#add({
        kind: event.kind,
        container: this.#containerOf(service),
        service: service.Service,
        serviceId: service.ID,
        ...(isNew && { hasCheck: false }),
      });
      if (isNew) this.#lastRegistration = { index: this.#last, serviceId: service.ID, at: this.#clock.wallMs() };
      return;
    }
    const { kind, check } = event;
    const service = serviceOf(check.ServiceID);
    const subject = {
      kind,
      container: service === undefined ? '' : this.#containerOf(service),
      service: check.ServiceName,
      serviceId: check.ServiceID,
      check: check.Name,
    };
    const old = ({ Status, Output, hasResult, isStarting }: DetailedCheck): Partial<TimelineEvent> => ({
      from: Status,
      previousOutput: Output,
      ...(hasResult === false && { hadResult: false }),
      ...(isStarting && { wasStarting: true }),
    });
    const { Status, Output, hasResult, isStarting }: DetailedCheck = check;
    const current: Partial<TimelineEvent> = {
      to: Status,
      output: Output,
      ...(hasResult === false && { hasResult }),
      ...(isStarting && { isStarting }),
    };
    switch (event.kind) {
      case 'turned':
        return this.#add({ ...subject, ...old(event.before), ...current });
      case 'check-set':
        if (event.before === undefined && this.#isJustRegistered(check.ServiceID))
          return this.#amend(this.#lastRegistration!.index, { hasCheck: true });
        return this.#add({ ...subject, ...(event.before && old(event.before)), ...current });
      case 'check-removed':
        return this.#add({ ...subject, ...old(check) });
      default:
        return this.#add(subject);
    }
  }

  #isJustRegistered(serviceId: string): boolean {
    const last = this.#lastRegistration;
    return last?.serviceId === serviceId && this.#clock.wallMs() - last.at <= registrationMs;
  }

  #add(event: Omit<TimelineEvent, 'index' | 'at'>): void {
    this.#last++;
    const at = this.#clock.wallMs();
    this.#queueOf(event, at).add({ index: this.#last, at, ...event });
    this.#changes.increment();
  }

  #queueOf(event: Pick<TimelineEvent, 'kind' | 'container'>, atMs: number): EventQueue {
    if (this.#loops.isRepeating(event.container, atMs)) return this.#loopEvents;
    return isCheckEvent(event) ? this.#checkEvents : this.#events;
  }

  #amend(index: number, fields: Pick<TimelineEvent, 'cause' | 'hasCheck'>): void {
    for (const queue of [this.#events, this.#loopEvents]) queue.amend(index, fields);
    this.#changes.increment();
  }

  /** Returns the container name of a service that the registrator created. */
  #containerOf(service: NodeService): string {
    const owner = ownershipOf({ meta: service.Meta ?? {} });
    if (owner === undefined) return '';
    // No name is recorded for a container that started before the agent, so the name is taken from the service ID,
    // which has the format `host:container:port`.
    return this.#names.get(owner.container) ?? service.ID.split(':')[1] ?? '';
  }
}

const kinds: ReadonlyMap<string, 'started' | 'stopping' | 'ended'> = new Map([
  ['start', 'started'],
  ['kill', 'stopping'],
  ['die', 'ended'],
  ['died', 'ended'],
]);

/**
 * Returns the cause of an exit that only a later event shows: the kernel's report can be late, Podman reports no
 * signal for a stop, and `docker rm -f` begins like `docker kill`.
 */
function correctedCause(cause: ExitCause | undefined, action: string): ExitCause | undefined {
  if (action === 'stop') return 'stopped';
  if (action === 'oom' && cause === 'crashed') return 'out-of-memory';
  return (action === 'destroy' || action === 'remove') && cause === 'killed' ? 'stopped' : undefined;
}

/** Removes the ID prefix that Compose adds to a container that it replaces: `3f2a…_shop-web-1` becomes `shop-web-1`. */
function nameOf(name: string): string {
  return name.replace(/^[\da-f]{12}_/, '');
}
