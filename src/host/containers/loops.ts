/**
 * Defines a restart loop. A series is a list of times, one for each run that has failed, and it has two thresholds: a fast
 * loop takes a container out of traffic, and any loop raises an alert. A program that crashes every minute therefore gets
 * traffic, but is reported.
 */
import type { ContainerInspect } from '../../base/interfaces/index.ts';
import { areDifferentWorkloads, type Workload } from '../../base/lib/index.ts';
import type { TimelineEvent } from '../../base/model/index.ts';
import type { Instant } from './runs.ts';

/** The number of failed runs that raise an alert, and the time within which they count, in ms. */
export const alertFailuresMin = 3;
const alertWindowMs = 3_600_000;
/** The maximum number of failed runs in a series. */
const failuresMax = 1_000;
/** A start after a longer pause does not continue a loop, in ms. Docker waits for at most a minute. */
const pauseMsMax = 120_000;
/** An alert ends after twice the time between the last failures, within these limits, in ms. */
const loopEndMsMin = 10_000;
const loopEndMsMax = 600_000;
/** It also ends after a run of twice the last one's length, and of at least this time, in ms. */
const recoveryMsMin = 30_000;
/** Docker's first restart delay, in ms. It doubles with each restart, and resets after a run of ten seconds. */
const restartDelayMs = 100;
/** The part of the time between an exit and the next start that a busy host can need for the start itself, in ms. */
const startSlackMs = 2_000;

interface Failure {
  /** The monotonic time of the exit, in ms. */
  readonly atMs: number;
  /** The workload that has crashed. It is undefined if the run has failed with exit code 0. */
  readonly crashOf: Workload | undefined;
}

/** The consecutive failed runs of a container, and of the containers that it has replaced. */
export interface Series extends NonNullable<TimelineEvent['restartLoop']> {
  /** The failures of the hour up to the last one, oldest first. */
  readonly failures: readonly Failure[];
}

export const emptySeries: Series = { failures: [], since: 0, exits: 0 };

/** @param startMs The monotonic time at which the failed run has started, if it is known. */
export function withFailure(series: Series, crashOf: Workload | undefined, now: Instant, startMs = -Infinity): Series {
  const atMs = now.monotonicMs;
  const recent = series.failures.filter((failure) => atMs - failure.atMs < alertWindowMs);
  const lastMs = recent.at(-1)?.atMs ?? -Infinity;
  // The timeline must not draw a loop over a time in which there was no alert.
  const isContinuous = atMs - lastMs <= loopEndMsMax;
  const earlier = startMs - lastMs > pauseMsMax ? 0 : Math.min(series.exits, isContinuous ? Infinity : recent.length);
  const failures = [...recent, { atMs, crashOf }].slice(-failuresMax);
  return { failures, since: isContinuous && earlier > 0 ? series.since : now.wallMs, exits: earlier + 1 };
}

export const countCrashes = ({ failures }: Series, workload: Workload): number =>
  failures.filter(({ crashOf }) => crashOf !== undefined && !areDifferentWorkloads(crashOf, workload)).length;

/** Returns the loop to which the last failure belongs, if it has reached the threshold of alerts. */
export const loopOf = ({ since, exits }: Series): TimelineEvent['restartLoop'] =>
  exits >= alertFailuresMin ? { since, exits } : undefined;

/**
 * The threshold of alerts. Returns the monotonic time until which the container counts as being in a loop.
 * @param lastRun The length of the last failed run, and the monotonic time of the start after it.
 */
export function alertEndMs(
  series: Series,
  lastRun: { readonly durationMs?: number | undefined; readonly restartedMs?: number | undefined },
): number {
  const { durationMs = Infinity, restartedMs = Infinity } = lastRun;
  const [lastMs = 0, previousMs = 0] = [series.failures.at(-1)?.atMs, series.failures.at(-2)?.atMs];
  if (loopOf(series) === undefined || (lastRun.restartedMs ?? 0) - lastMs > pauseMsMax) return -Infinity;
  const overdueMs = lastMs + Math.min(Math.max(2 * (lastMs - previousMs), loopEndMsMin), loopEndMsMax);
  // The interval includes Docker's delay of up to a minute, for which a deployment should not have to wait again.
  return Math.min(overdueMs, restartedMs + Math.max(2 * durationMs, recoveryMsMin));
}

/**
 * The threshold of traffic, which is `flapCount` starts within `flapWindowMs`. Returns the monotonic time at which the loop
 * ends. While a restart is pending, the window begins at the last start, because Docker's delay can take a minute.
 * @param startsMs The last `flapCount` starts. The registrator takes them from inspections, because events can be lost.
 */
export function trafficEndMs(
  startsMs: readonly number[],
  { flapCount, flapWindowMs }: { readonly flapCount: number; readonly flapWindowMs: number },
  isRestarting: boolean,
): number {
  if (flapCount === 0 || startsMs.length < flapCount) return -Infinity;
  const [firstMs, lastMs] = [startsMs[0]!, startsMs.at(-1)!];
  return lastMs - firstMs < flapWindowMs ? (isRestarting ? lastMs : firstMs) + flapWindowMs : -Infinity;
}

/**
 * Estimates the monotonic times of the starts that nobody has observed. Docker doubles its delay before each restart, so the
 * last delay gives their number. As an upper bound, each earlier delay is assumed to equal the last one.
 */
export function estimateStarts({ RestartCount = 0, State }: ContainerInspect, now: Instant): number[] {
  const startedMs = Date.parse(State?.StartedAt ?? '');
  const isRestarting = State?.Restarting === true;
  // While the container waits for its restart, the time since its exit is a lower bound of the delay.
  const delayMs = (isRestarting ? now.wallMs : startedMs) - Date.parse(State?.FinishedAt ?? '');
  const delays = Math.min(RestartCount, 1 + Math.floor(Math.log2((delayMs - startSlackMs) / restartDelayMs)));
  if (!(delays > 0)) return [];
  const lastMs = now.monotonicMs - Math.max(0, now.wallMs - startedMs);
  const starts = isRestarting ? delays : delays + 1;
  return Array.from({ length: starts }, (_, index) => lastMs - (starts - 1 - index) * delayMs);
}
