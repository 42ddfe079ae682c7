/**
 * Defines the restart loop that raises an alert, for the verdicts and the timeline. A faster loop also takes the container out
 * of traffic (`fast-loop.ts`). A program that crashes every minute therefore gets traffic, but is reported.
 */
import { areDifferentWorkloads, type TimelineEvent, type Workload } from '../../base/model/index.ts';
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
 * Returns the monotonic time until which the container counts as being in a loop.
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
