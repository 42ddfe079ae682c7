/** Applies an event of the engine to its container's entry, and returns the changes for the timeline. */
import { areDifferentWorkloads, type ExitCause, isFailedExit } from '../../base/model/index.ts';
import { type Entry, eventOf, type LedgerChange, setServices } from './entry.ts';
import type { LedgerEvent } from './inputs.ts';
import { alertEndMs, alertFailuresMin, alertLoopOf, countFailure } from './loops.ts';
import { causeOfExit, correctionMs, type Instant, isFailedStart, signalCauseMs } from './runs.ts';

/** How long before or after an exit a lack of memory counts as its cause, in ms. */
const memoryCauseMs = 5_000;
/** The maximum number of a run's kills for lack of memory that are counted. */
const memoryKillsMax = 1_000;
/** A container without services may end with a nonzero code by design after a run of this length, in ms. */
const workerRunMsMin = 60_000;

type Entries = ReadonlyMap<string, Entry>;

/** @param all The entries of all containers, because this one may replace another. */
export function applyEvent(entry: Entry, event: LedgerEvent, now: Instant, all: Entries): readonly LedgerChange[] {
  const { id, current, series } = entry;
  const { lastExit: exit } = series;
  const nowMs = now.monotonicMs;
  const sinceExitMs = exit?.restartedMs === undefined ? nowMs - (exit?.seenMs ?? -Infinity) : Infinity;
  /** @param isCause Whether the exit itself had this cause. Otherwise only the failure ends, and the timeline stays. */
  const correct = (cause: ExitCause, isCause: boolean): readonly LedgerChange[] => {
    if (exit === undefined || exit.ending === cause) return [];
    exit.ending = cause;
    return isCause ? [{ id, correction: { cause } }] : [];
  };
  switch (event.kind) {
    case 'start': {
      const isRepetition = nowMs < alertEndMs(series);
      entry.current = { startMs: nowMs, engineStartMs: event.engineMs };
      applyStart(entry, nowMs, all);
      return [{ id, event: eventOf('started', entry), isRepetition }];
    }
    case 'kill': {
      const { request } = event;
      if (request === 'kill') current.killMs = nowMs;
      if (request === 'stop') [current.stopMs, current.engineStopMs] = [nowMs, event.engineMs];
      return [{ id, event: { ...eventOf('stopping', entry), ...(request === undefined && { isReload: true }) } }];
    }
    case 'pause':
    case 'unpause':
      return [{ id, event: eventOf(event.kind === 'pause' ? 'paused' : 'resumed', entry) }];
    case 'die':
      return applyExit(entry, event, now, all);
    case 'oom':
      // The kernel's report can follow the exit.
      if (sinceExitMs < memoryCauseMs) {
        exit!.hadMemoryKill = true;
        return exit!.ending === 'crashed' ? correct('out-of-memory', true) : [];
      }
      current.memoryMs = nowMs;
      current.memoryKills = [...(current.memoryKills ?? []), now.wallMs].slice(-memoryKillsMax);
      return [];
    case 'stop': {
      // The stop can precede the exit, and comes without SIGTERM from Podman, or if the program has just ended by itself.
      if (exit === undefined || exit.restartedMs !== undefined) current.stopMs = nowMs;
      // A user who stops a container between two restarts ends its failure, but has not caused its last exit.
      const isCause = sinceExitMs < correctionMs && alertLoopOf(series) === undefined;
      series.dismissFailures();
      return correct('stopped', isCause);
    }
    case 'destroy': {
      if (exit === undefined) return [];
      exit.removedMs = nowMs;
      const isImmediate = sinceExitMs < correctionMs;
      // `docker rm -f` begins like `docker kill`.
      if (exit.ending === 'killed' && isImmediate) return correct('stopped', true);
      // A user who removes a failed container has seen the failure. An immediate removal must not hide it, because it
      // comes from `--rm` or from a supervisor, such as a systemd unit with `ExecStopPost=docker rm`.
      if (isImmediate && exit.mayRemoveItself === true) return [];
      exit.endingBeforeRemoval ??= exit.ending;
      return correct('stopped', false);
    }
  }
}

export function applyStart(entry: Entry, nowMs: number, all: Entries): void {
  const { lastExit } = entry.series;
  entry.stored = undefined;
  if (lastExit !== undefined) lastExit.restartedMs = nowMs;
  for (const { identity, series } of all.values()) {
    const exit = identity.name === entry.identity.name ? series.lastExit : undefined;
    if (exit === undefined || exit.restartedMs !== undefined) continue;
    // A container is recreated under its name when its user has changed something.
    exit.restartedMs = nowMs;
    series.dismissFailures();
  }
}

function applyExit(entry: Entry, event: LedgerEvent & { kind: 'die' }, now: Instant, all: Entries): LedgerChange[] {
  const { id, exitCode, engineMs, workload } = event;
  const { current, series } = entry;
  const { lastExit: previous } = series;
  const isRecent = (ms = -Infinity, limitMs = signalCauseMs): boolean => now.monotonicMs - ms < limitMs;
  const request = isRecent(current.stopMs) ? 'stop' : isRecent(current.killMs) ? 'kill' : 'none';
  const cause = causeOfExit({ exitCode, request, wasOutOfMemory: isRecent(current.memoryMs, memoryCauseMs) });
  const durationMs = current.engineStartMs === undefined ? undefined : engineMs - current.engineStartMs;
  if (entry.services.length === 0) setServices(entry, event.labelledServices);

  const run = { exitCode, durationMs: durationMs ?? Infinity };
  // A stop signal from outside the engine counts too, because a restart policy can answer it again and again.
  const isCrash = entry.services.length > 0 ? exitCode !== 0 : cause !== 'stopped' && run.durationMs < workerRunMsMin;
  const hasFailed = request === 'none' && (exitCode === 0 ? event.restartsAlways && isFailedStart(run) : isCrash);
  if (previous === undefined && hasFailed && cause !== 'stopped') continueReplaced(entry, all);

  // Docker replays its events after a reconnection, and an inspection may have reported the exit first.
  const isInspected = previous !== undefined && previous.seenMs === undefined;
  const isReplayed = isInspected && (previous.restartedMs === undefined || engineMs <= (previous.engineRestartMs ?? 0));
  const times = { at: now.wallMs, engineMs, seenMs: now.monotonicMs, durationMs };
  const failure = hasFailed ? { ...countFailure(series, now, current.startMs), workload } : undefined;
  const mayRemoveItself = event.mayRemoveItself && previous === undefined;
  const exit = { exitCode, ending: cause, ...times, mayRemoveItself, failure, hadMemoryKill: 'memoryKills' in current };
  series.addExit(exit, isReplayed ? previous : undefined);
  entry.current = {};
  entry.stored = undefined;
  if (isReplayed && (isFailedExit(previous.ending) || previous.exitCode === undefined))
    return [{ id, correction: { cause, exitCode } }];
  const restartLoop = alertLoopOf(series);
  const ended = { ...eventOf('ended', entry), exitCode, cause, ...(restartLoop && { restartLoop }) };
  // The exit that begins a loop is no repetition, so that the timeline keeps the beginning of each loop.
  return [{ id, event: ended, isRepetition: (restartLoop?.exits ?? 0) > alertFailuresMin }];
}

/** ECS and Swarm replace a crashed container instead of restarting it, so its successor continues the series. */
function continueReplaced({ identity: { image, workload }, services, current, series }: Entry, all: Entries): void {
  const exitedMs = ({ series: { lastExit: exit } }: Entry): number =>
    (exit?.restartedMs === undefined ? exit?.seenMs : undefined) ?? Infinity;
  const replaced = [...all.values()]
    .filter((other) => other.identity.image === image && other.services.join() === services.join())
    .filter((other) => exitedMs(other) <= (current.startMs ?? -1))
    // Without a service, only the task tells a replacement from another run of the same image.
    .filter((other) => services.length > 0 || other.identity.workload.taskTemplate === (workload.taskTemplate ?? ''))
    .sort((a, b) => exitedMs(a) - exitedMs(b))
    .at(-1);
  if (replaced === undefined) return;
  series.continueFrom(replaced.series.failures);
  if (!areDifferentWorkloads(replaced.identity.workload, workload)) replaced.series.dismissFailures();
}
