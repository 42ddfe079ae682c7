/**
 * Records how the runs of each container have ended. It takes the engine's events, and inspections for the events that were
 * missed, and returns the changes for the timeline. It has no clock and does no I/O.
 */
import {
  areDifferentWorkloads,
  type ContainerExit,
  type ContainerVerdict,
  type ExitCause,
  isFailedExit,
  memoryKillsMs,
  type TimelineEvent,
} from '../../base/model/index.ts';
import type { Identity, Inspection, LedgerEvent } from './inputs.ts';
import { alertEndMs, alertFailuresMin, countCrashes, emptySeries, loopOf, type Series, withFailure } from './loops.ts';
import { causeOfExit, type EndedRun, type Ending, inferEnding, type Instant, isFailedStart } from './runs.ts';
import { firstStartKey, type StoredRun, type StoredRuns } from './stored-runs.ts';

/** The events of an exit have arrived after this time, in ms. A shutdown that has caused it has ended the agent by then. */
export const settlingMs = 5_000;
/** The maximum number of containers. The oldest one without a service is dropped first. */
const entriesMax = 5_000;
/** The maximum numbers of listed exits, and of service names and kills for lack of memory for each container. */
const exitsMax = 100;
const servicesMax = 8;
const memoryKillsMax = 1_000;
/** How long an exit is listed after its container was restarted or removed, in ms. */
const retentionMs = 3_600_000;
/** How long before an exit a signal counts as its cause, in ms. It covers a long `stop_grace_period`. */
export const signalCauseMs = 120_000;
/** How long before or after an exit a lack of memory counts as its cause, in ms. */
const memoryCauseMs = 5_000;
/** The time within which the engine sends the last events of `docker stop`, `docker rm -f` or `--rm`, in ms. */
const correctionMs = 3_000;
/** A container without services may end with a nonzero code by design after a run of this length, in ms. */
const workerRunMsMin = 60_000;

export type NewEvent = Omit<TimelineEvent, 'index' | 'at'> & { readonly at?: number };

/** A new event, or the corrected cause of the container's last exit. */
export type LedgerChange = { readonly id: string } & (
  | { readonly event: NewEvent; readonly isRepetition?: boolean }
  | { readonly cause: ExitCause }
);

/** What a container's earlier runs contribute to its condition. */
export interface RunHistory {
  /** Why it has exited, if it is expected to run. */
  readonly ending: Ending | undefined;
  /** The last run that has ended, if the agent has also seen its start. */
  readonly lastRun: EndedRun | undefined;
  /** Why that run has ended, if the agent has seen it or it has failed. */
  readonly lastCause: ExitCause | undefined;
  /** Whether its failed runs have reached the threshold of alerts. */
  readonly keepsCrashing: boolean;
  readonly memoryKills?: ContainerVerdict['memoryKills'];
}

/** The events that can explain the end of the current run. Times are monotonic, in ms. */
interface CurrentRun {
  startMs?: number;
  engineStartMs?: number;
  stopMs?: number;
  engineStopMs?: number;
  killMs?: number;
  memoryMs?: number;
  /** The wall-clock times of the kills for lack of memory. The kernel may kill only a child, so that no exit follows. */
  memoryKills?: readonly number[];
}

/** Times are monotonic, in ms, except for `at` on the wall clock and `engineMs` on that of the engine. */
interface Exit {
  readonly exitCode: number;
  ending: Ending;
  readonly at: number;
  readonly engineMs: number;
  /** It is undefined if the exit is known only from an inspection. */
  readonly seenMs?: number;
  readonly durationMs?: number | undefined;
  readonly mayRemoveItself?: boolean;
  restartedMs?: number;
  removedMs?: number;
}

interface Entry {
  identity: Identity;
  /** The names of its last services. Only a container that has had one, or is deployed, is expected to run. */
  services: readonly string[];
  /** The start of its last run on the engine's clock, if it is deployed. */
  deployedStartMs?: number;
  current?: CurrentRun | undefined;
  exit?: Exit;
  series: Series;
  /** What an earlier process has stored. It applies until this process knows more. */
  stored?: StoredRun | undefined;
  /** The monotonic time of its last event or of its last inspection while it ran, in ms. */
  activeMs: number;
}

const isStopped = ({ state }: Inspection): boolean => state === 'exited' || state === 'dead';

const identityOf = ({ name, image, compose, taskTemplate }: Inspection): Identity => ({
  name,
  image,
  workload: { ...(compose && { compose }), ...(taskTemplate !== undefined && { taskTemplate }) },
});

export class Ledger {
  readonly #entries = new Map<string, Entry>();
  /** The wall-clock times at which this process and the first one on this host have started, in ms. */
  readonly #startMs: number;
  #firstStartMs: number;
  /** The start of the oldest running container. If it follows an exit, Docker or the host may have restarted. */
  #oldestRunMs = 0;

  constructor(startMs: number) {
    this.#startMs = startMs;
    this.#firstStartMs = startMs;
  }

  /** The number of containers. */
  get size(): number {
    return this.#entries.size;
  }

  restore({ [firstStartKey]: first, ...runs }: StoredRuns): void {
    this.#firstStartMs = first?.startedMs ?? this.#startMs;
    for (const [id, stored] of Object.entries(runs)) {
      const entry = this.#entryOf(id);
      if (entry.activeMs === -Infinity) entry.stored = stored;
      if (entry.services.length === 0) this.recordServices(id, stored.services ?? []);
    }
  }

  /** Records the services of a container, so that its exit can name them after their deregistration. */
  recordServices(id: string, names: readonly string[]): void {
    if (names.length > 0) this.#entryOf(id).services = [...new Set(names)].slice(0, servicesMax);
  }

  record(event: LedgerEvent, now: Instant): readonly LedgerChange[] {
    const { id, name, image, workload } = event;
    const entry = this.#entryOf(id);
    const nowMs = now.monotonicMs;
    entry.identity = { name, image, workload };
    entry.activeMs = nowMs;
    switch (event.kind) {
      case 'start': {
        const isRepetition = nowMs < alertEndMs(entry.series, entry.exit ?? {});
        entry.current = { startMs: nowMs, engineStartMs: event.engineMs };
        this.#started(entry, nowMs);
        return [{ id, event: eventOf('started', entry), isRepetition }];
      }
      case 'kill': {
        const { request } = event;
        if (request === 'kill') entry.current = { ...entry.current, killMs: nowMs };
        if (request === 'stop') entry.current = { ...entry.current, stopMs: nowMs, engineStopMs: event.engineMs };
        return [{ id, event: { ...eventOf('stopping', entry), ...(request === undefined && { isReload: true }) } }];
      }
      case 'pause':
      case 'unpause':
        return [{ id, event: eventOf(event.kind === 'pause' ? 'paused' : 'resumed', entry) }];
      case 'die':
        return this.#exited(entry, event, now);
      case 'oom': {
        // The kernel's report can follow the exit.
        if (hasJustExited(entry, nowMs, memoryCauseMs))
          return entry.exit!.ending === 'crashed' ? correct(id, entry, 'out-of-memory', true) : [];
        const memoryKills = [...(entry.current?.memoryKills ?? []), now.wallMs].slice(-memoryKillsMax);
        entry.current = { ...entry.current, memoryMs: nowMs, memoryKills };
        return [];
      }
      case 'stop': {
        // The stop can precede the exit, and comes without SIGTERM from Podman, or if the program has just ended by itself.
        if (entry.exit === undefined || entry.exit.restartedMs !== undefined) (entry.current ??= {}).stopMs = nowMs;
        // A user who stops a container between two restarts ends its failure, but has not caused its last exit.
        const isCause = hasJustExited(entry, nowMs) && loopOf(entry.series) === undefined;
        entry.series = emptySeries;
        return correct(id, entry, 'stopped', isCause);
      }
      case 'destroy':
        return this.#removed(id, entry, nowMs);
    }
  }

  /**
   * Records the containers that should run, and the exits of deployed ones that no event has reported.
   * @param containers All containers of the host. One that is missing has been removed.
   */
  observe(containers: readonly Inspection[], now: Instant): readonly LedgerChange[] {
    const ids = new Set(containers.map(({ id }) => id));
    // The list can be older than the events.
    for (const [id, entry] of this.#entries)
      if (!ids.has(id) && now.monotonicMs - entry.activeMs >= signalCauseMs) this.#forget(id, entry, now);
    this.#oldestRunMs = containers.reduce((ms, it) => Math.min(ms, Date.parse(it.startedAt) || ms), now.wallMs);
    return containers.flatMap((container) => {
      const { id, state, run, services, deployment, compose } = container;
      const names = services.map(({ name }) => name);
      if (deployment !== undefined) {
        const entry = this.#entryOf(id);
        entry.deployedStartMs = deployment.startedMs;
        if (entry.services.length === 0) entry.services = [`${compose?.project}-${compose?.service}`];
        if (this.#hasUnknownExit(container)) return this.recover(container, now);
      }
      if (run === undefined || (state !== 'running' && state !== 'paused')) return [];
      this.recordServices(id, names);
      const entry = this.#entries.get(id);
      if (entry === undefined) return [];
      Object.assign(entry, { identity: identityOf(container), activeMs: now.monotonicMs, stored: undefined });
      const { exit } = entry;
      const isNewRun = exit !== undefined && exit.restartedMs === undefined && run.startedMs > exit.engineMs;
      if (isNewRun && this.#isOverdue(run.startedMs, now)) this.#started(entry, now.monotonicMs);
      return [];
    });
  }

  /** Returns whether a container that was not deployed may have crashed unnoticed. {@link recover} needs its inspection. */
  mayHaveCrashed(container: Inspection): boolean {
    const { id, run, exitCode = run?.exitCode ?? 0, deployment, startError, requestedNames = [] } = container;
    const isService = requestedNames.length > 0 || (this.#entries.get(id)?.services.length ?? 0) > 0;
    const isCandidate = isService && exitCode !== 0 && deployment === undefined && startError === undefined;
    return isCandidate && this.#hasUnknownExit(container);
  }

  /**
   * Records an exit from the engine's facts, unless its events may still arrive.
   * @param isIgnored Whether the registrator would ignore the container, whatever its labels name.
   * @param engineStartMs The time at which the engine has started, if it is known.
   */
  recover(container: Inspection, now: Instant, isIgnored = false, engineStartMs = 0): readonly LedgerChange[] {
    const { id, run, requestedNames = [] } = container;
    if (run === undefined || !this.#hasUnknownExit(container) || !this.#isOverdue(run.exitedMs, now)) return [];
    const entry = this.#entryOf(id);
    // A container that had exited before the agent's installation is not expected to run.
    if (entry.services.length === 0 && !isIgnored && run.exitedMs > this.#firstStartMs)
      this.recordServices(id, requestedNames);
    const { exitCode, exitedMs } = run;
    const ending = this.#infer(container, engineStartMs);
    const exit: Exit = { exitCode, ending, at: exitedMs, engineMs: exitedMs };
    Object.assign(entry, { identity: identityOf(container), exit, current: undefined, stored: undefined });
    if (!isFailedExit(ending) || entry.services.length === 0) return [];
    return [{ id, event: { ...eventOf('ended', entry), at: exitedMs, exitCode, cause: ending, isRecovered: true } }];
  }

  /** Returns whether a stopped container was left from the time before the agent's installation. */
  isLeftOver({ id, run, deployment }: Inspection): boolean {
    const hadServices = (this.#entries.get(id)?.services.length ?? 0) > 0;
    return deployment === undefined && !hadServices && run !== undefined && run.createdMs < this.#firstStartMs;
  }

  historyOf(container: Inspection, now: Instant): RunHistory {
    const { exit, series = emptySeries, current, services = [] } = this.#entries.get(container.id) ?? {};
    const isKnown = exit && !this.#hasUnknownExit(container) && now.monotonicMs >= listingPeriodOf(exit)[0];
    const isExpected = services.length > 0 && exit?.ending !== 'interrupted';
    const ending = isKnown ? exit.ending : container.deployment && this.#infer(container);
    const kills = current?.memoryKills?.filter((atMs) => now.wallMs - atMs < memoryKillsMs) ?? [];
    return {
      ending: isStopped(container) && (container.deployment !== undefined || isExpected) ? ending : undefined,
      lastRun: exit?.durationMs === undefined ? undefined : { exitCode: exit.exitCode, durationMs: exit.durationMs },
      lastCause: exit && (exit.seenMs !== undefined || services.length > 0) ? reportedCause(exit) : undefined,
      keepsCrashing: now.monotonicMs < alertEndMs(series, exit ?? {}),
      ...(kills.length > 0 && { memoryKills: { count: kills.length, at: kills.at(-1)! } }),
    };
  }

  /** Returns the last exit of each container that is expected to run, oldest first. */
  exits(nowMs: number): readonly ContainerExit[] {
    const exits = [...this.#entries].flatMap(([id, { identity, services, exit, series }]): ContainerExit[] => {
      const cause = exit && reportedCause(exit);
      if (exit === undefined || cause === undefined || services.length === 0) return [];
      const [fromMs, untilMs] = listingPeriodOf(exit);
      if (nowMs < fromMs || nowMs >= untilMs) return [];
      const { name: container, image, workload } = identity;
      const crashes = countCrashes(series, workload);
      const { at, exitCode, restartedMs, removedMs } = exit;
      const states = { hasRestarted: restartedMs !== undefined, isRemoved: removedMs !== undefined };
      return [
        {
          id,
          container,
          image,
          services,
          at,
          exitCode,
          cause,
          ...states,
          ...workload,
          ...(crashes > 1 && { crashes }),
        },
      ];
    });
    // Orderly exits must not displace a failure that lasts.
    const isOver = ({ cause, hasRestarted }: ContainerExit): number => Number(hasRestarted || !isFailedExit(cause));
    const kept = exits.sort((a, b) => isOver(b) - isOver(a) || a.at - b.at).slice(-exitsMax);
    return kept.sort((a, b) => a.at - b.at);
  }

  /** Returns the monotonic time at which {@link exits} next changes without an input. */
  nextChangeMs(nowMs: number): number {
    const times = [...this.#entries.values()].flatMap(({ exit, services }) =>
      exit && services.length > 0 ? listingPeriodOf(exit) : [],
    );
    return Math.min(...times.filter((ms) => ms > nowMs));
  }

  /** Returns what a later process needs. */
  storedRuns(nowMs: number): StoredRuns {
    const runs = [...this.#entries].flatMap(([id, entry]): [string, StoredRun][] => {
      const { services, exit, stored, current, deployedStartMs: startedMs } = entry;
      if (exit?.removedMs !== undefined || (services.length === 0 && stored === undefined)) return [];
      // The same command may stop the agent, which then misses the exit.
      if (startedMs === undefined && current?.engineStopMs !== undefined && nowMs - current.stopMs! < signalCauseMs)
        return [[id, { services, ending: 'stopped', exitedMs: current.engineStopMs }]];
      if (exit === undefined || exit.restartedMs !== undefined) return [[id, stored ?? { services }]];
      // A shutdown sends the events of `docker stop` too, and a deployed container must run again after it.
      if (startedMs !== undefined && nowMs - (exit.seenMs ?? -Infinity) < settlingMs) return [[id, { services }]];
      const run = { services, ending: exit.ending, exitedMs: exit.engineMs };
      return [[id, { ...run, ...(startedMs !== undefined && { startedMs }) }]];
    });
    return { [firstStartKey]: { startedMs: this.#firstStartMs }, ...Object.fromEntries(runs) };
  }

  #entryOf(id: string): Entry {
    let entry = this.#entries.get(id);
    if (entry !== undefined) return entry;
    if (this.#entries.size >= entriesMax) {
      const withoutService = [...this.#entries].find(([, { services }]) => services.length === 0);
      this.#entries.delete(withoutService?.[0] ?? this.#entries.keys().next().value!);
    }
    const identity = { name: id, image: '', workload: {} };
    entry = { identity, services: [], series: emptySeries, activeMs: -Infinity };
    this.#entries.set(id, entry);
    return entry;
  }

  #started(entry: Entry, nowMs: number): void {
    entry.stored = undefined;
    if (entry.exit !== undefined) entry.exit.restartedMs = nowMs;
    for (const other of this.#entries.values()) {
      const { exit, identity } = other;
      if (exit === undefined || exit.restartedMs !== undefined || identity.name !== entry.identity.name) continue;
      // A container is recreated under its name when its user has changed something.
      exit.restartedMs = nowMs;
      other.series = emptySeries;
    }
  }

  #exited(entry: Entry, event: LedgerEvent & { kind: 'die' }, now: Instant): readonly LedgerChange[] {
    const { id, exitCode, engineMs, workload } = event;
    const nowMs = now.monotonicMs;
    const { current = {}, exit: previous } = entry;
    const isRecent = (ms = -Infinity, limitMs = signalCauseMs): boolean => nowMs - ms < limitMs;
    const request = isRecent(current.stopMs) ? 'stop' : isRecent(current.killMs) ? 'kill' : 'none';
    const cause = causeOfExit({ exitCode, request, wasOutOfMemory: isRecent(current.memoryMs, memoryCauseMs) });
    const durationMs = current.engineStartMs === undefined ? undefined : engineMs - current.engineStartMs;
    if (entry.services.length === 0) this.recordServices(id, event.labelledServices);

    const run = { exitCode, durationMs: durationMs ?? Infinity };
    // A stop signal from outside the engine counts too, because a restart policy can answer it again and again.
    const isCrash = entry.services.length > 0 ? exitCode !== 0 : cause !== 'stopped' && run.durationMs < workerRunMsMin;
    const hasFailed = request === 'none' && (exitCode === 0 ? event.restartsAlways && isFailedStart(run) : isCrash);
    const earlier = previous === undefined && hasFailed && cause !== 'stopped' ? this.#inherit(entry) : entry.series;
    entry.series = hasFailed
      ? withFailure(earlier, exitCode === 0 ? undefined : workload, now, current.startMs)
      : emptySeries;

    const mayRemoveItself = event.mayRemoveItself && previous === undefined;
    const exit: Exit = {
      exitCode,
      ending: cause,
      at: now.wallMs,
      engineMs,
      seenMs: nowMs,
      durationMs,
      mayRemoveItself,
    };
    Object.assign(entry, { exit, current: undefined, stored: undefined });
    // Docker replays its events after a reconnection, and an inspection may have reported the exit first.
    const isRecovered = previous !== undefined && previous.seenMs === undefined && previous.restartedMs === undefined;
    if (isRecovered && isFailedExit(previous.ending)) return [{ id, cause }];
    const restartLoop = loopOf(entry.series);
    const ended = { ...eventOf('ended', entry), exitCode, cause, ...(restartLoop && { restartLoop }) };
    // The exit that begins a loop is no repetition, so that the timeline keeps the beginning of each loop.
    return [{ id, event: ended, isRepetition: (restartLoop?.exits ?? 0) > alertFailuresMin }];
  }

  /** ECS and Swarm replace a crashed container instead of restarting it, so its successor continues the series. */
  #inherit({ identity: { image, workload }, services, current }: Entry): Series {
    const replaced = [...this.#entries.values()]
      .filter(({ exit }) => exit?.restartedMs === undefined && (exit?.seenMs ?? Infinity) <= (current?.startMs ?? -1))
      .filter((other) => other.identity.image === image && other.services.join() === services.join())
      // Without a service, only the task tells a replacement from another run of the same image.
      .filter((other) => services.length > 0 || other.identity.workload.taskTemplate === (workload.taskTemplate ?? ''))
      .sort((a, b) => a.exit!.seenMs! - b.exit!.seenMs!)
      .at(-1);
    if (replaced === undefined) return emptySeries;
    const { series } = replaced;
    if (!areDifferentWorkloads(replaced.identity.workload, workload)) replaced.series = emptySeries;
    return series;
  }

  /** A user who removes a failed container has seen the failure, but a removal by `--rm` must not hide it. */
  #removed(id: string, entry: Entry, nowMs: number): readonly LedgerChange[] {
    const { exit } = entry;
    if (exit === undefined || entry.services.length === 0) this.#entries.delete(id);
    if (exit === undefined) return [];
    exit.removedMs = nowMs;
    const isImmediate = hasJustExited(entry, nowMs);
    // `docker rm -f` begins like `docker kill`.
    if (exit.ending === 'killed') return correct(id, entry, 'stopped', isImmediate);
    return isImmediate && exit.mayRemoveItself === true ? [] : correct(id, entry, 'stopped', false);
  }

  #forget(id: string, { exit }: Entry, now: Instant): void {
    if (now.monotonicMs - (exit?.removedMs ?? -Infinity) >= retentionMs) this.#entries.delete(id);
  }

  /** Returns whether the container has exited, and its last recorded exit is not that one. */
  #hasUnknownExit(container: Inspection): boolean {
    const { id, run, exitCode } = container;
    if (!isStopped(container)) return false;
    const exit = this.#entries.get(id)?.exit;
    if (exit === undefined) return true;
    if (run !== undefined) return run.startedMs > exit.engineMs;
    return exit.restartedMs !== undefined || (exitCode ?? exit.exitCode) !== exit.exitCode;
  }

  #infer({ id, run, deployment }: Inspection, engineStartMs = 0): Ending {
    const facts = (deployment ?? run)!;
    const { stored, activeMs = -Infinity } = this.#entries.get(id) ?? {};
    if (stored?.ending !== undefined && facts.startedMs <= (stored.exitedMs ?? stored.startedMs ?? -1))
      return stored.ending;
    const mustRun = deployment !== undefined && (stored !== undefined || activeMs > -Infinity);
    // Docker's shutdown stops every container, and many programs answer SIGTERM with an error code.
    const wasRunning = mustRun || engineStartMs > facts.exitedMs;
    return inferEnding(facts, { wasRunning, mayHaveRebooted: this.#oldestRunMs >= facts.exitedMs });
  }

  /** Returns whether the event of a start or an exit at this time of the engine's clock can no longer be expected. */
  #isOverdue(engineMs: number, now: Instant): boolean {
    return engineMs <= this.#startMs || now.wallMs - engineMs >= settlingMs;
  }
}

function eventOf(kind: TimelineEvent['kind'], { identity: { name, image } }: Entry): NewEvent {
  // Compose adds an ID to the name of a container that it replaces, as in `3f2a…_shop-web-1`.
  return { kind, container: name.replace(/^[\da-f]{12}_/, ''), service: '', serviceId: '', image };
}

const hasJustExited = ({ exit }: Entry, nowMs: number, withinMs = correctionMs): boolean =>
  exit !== undefined && exit.restartedMs === undefined && nowMs - (exit.seenMs ?? -Infinity) < withinMs;

/** @param isCause Whether the exit itself had this cause. Otherwise only the failure ends, and the timeline stays. */
function correct(id: string, { exit }: Entry, cause: ExitCause, isCause: boolean): readonly LedgerChange[] {
  if (exit === undefined || exit.ending === cause) return [];
  exit.ending = cause;
  return isCause ? [{ id, cause }] : [];
}

/** An inspection cannot tell an orderly stop from a finished job or a reboot, so only its failures are reported. */
function reportedCause({ ending, seenMs }: Exit): ExitCause | undefined {
  return ending !== 'interrupted' && (seenMs !== undefined || isFailedExit(ending)) ? ending : undefined;
}

/** A killed container is listed late, because its removal may follow. */
function listingPeriodOf(exit: Exit): readonly [fromMs: number, untilMs: number] {
  const { ending, seenMs = -Infinity, restartedMs = Infinity, removedMs = Infinity } = exit;
  const endMs = Math.min(restartedMs, removedMs);
  return [ending === 'killed' ? Math.min(seenMs + correctionMs, endMs) : -Infinity, endMs + retentionMs];
}
