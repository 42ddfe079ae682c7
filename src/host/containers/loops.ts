/**
 * Defines the two thresholds of a restart loop on a container's series of runs. The functions are pure.
 * - Traffic stops after `flapCount` starts within `flapWindowMs`. Only the runs that inspections show count, because events can
 *   be lost. A completed batch and a start by a user end the loop.
 * - An alert begins with the third failed run within an hour. A run that has not failed, a stop and a recreation end the loop.
 * A program that crashes every minute therefore gets traffic, but is reported.
 */
import { areDifferentWorkloads, type TimelineEvent, type Workload } from '../../base/model/index.ts';
import { endedRunOf, type Instant, isCompletedBatch, stableRunMs } from './runs.ts';
import { failureWindowMs, type RunSeries, type Sighting, type Sightings } from './series.ts';

/** Docker's first restart delay, in ms. It doubles with each restart, and resets after a run of ten seconds. */
const restartDelayMs = 100;
/** The part of the time between an exit and the next start that a busy host can need for the start itself, in ms. */
const startSlackMs = 2_000;
/** The number of failed runs that raise an alert. */
export const alertFailuresMin = 3;
/** A start after a longer pause does not continue an alert, in ms. Docker waits for at most a minute. */
const pauseMsMax = 120_000;
/** An alert ends after twice the time between the last failures, within these limits, in ms. */
const loopEndMsMin = 10_000;
const loopEndMsMax = 600_000;
/** It also ends after a run of twice the last one's length, and of at least this time, in ms. */
const recoveryMsMin = 30_000;

type AlertLoop = NonNullable<TimelineEvent['restartLoop']>;

/** Times are monotonic, in ms. */
export interface TrafficLoop {
  readonly hasStarted: boolean;
  readonly hasCompletedBatch: boolean;
  /** The end of the loop, and of a running container's part in it. */
  readonly endMs: number;
  readonly stableMs: number;
  /** The time at which the last start leaves the window, so that the inspections can be forgotten. */
  readonly expiryMs: number;
}

export function trafficLoopOf(
  inspected: readonly Sightings[],
  { flapCount, flapWindowMs }: { readonly flapCount: number; readonly flapWindowMs: number },
  isRestarting: boolean,
): TrafficLoop {
  let starts: readonly number[] = [];
  let lastStarted: Sightings | undefined;
  let hasCompletedBatch = false;
  let followsStableRun = false;
  const complete = (estimated: readonly number[]): void => {
    if (estimated.length > starts.length) starts = estimated;
    starts = starts.slice(Math.max(0, starts.length - flapCount));
  };
  for (const run of inspected) {
    const { first, lastRestarting, lastEnded } = run;
    const previous = lastStarted?.first;
    // While Docker waits, its count already includes the next start, which then counts for this run too.
    if (first !== undefined && (first.state === 'running' || previous === undefined)) {
      // Docker counts only automatic restarts.
      const restarts = first.restarts - (previous ?? first).restarts;
      const earlier = restarts <= 0 || hasCompletedBatch ? [] : starts;
      starts = [...earlier, ...Array<number>(Math.max(1, restarts)).fill(first.now.monotonicMs)];
      // While a container runs, its exit time is that of the previous run.
      followsStableRun = restarts === 1 && first.exitedMs - previous!.startedMs >= stableRunMs;
      lastStarted = run;
      complete(hasCompletedBatch || first.state !== 'running' ? [] : estimateStarts(first));
    }
    if (lastRestarting && !isCompletedBatch(endedRunOf(lastRestarting))) complete(estimateStarts(lastRestarting));
    if (lastEnded) hasCompletedBatch = isCompletedBatch(endedRunOf(lastEnded));
  }
  const [firstMs = -Infinity, lastMs = -Infinity] = [starts[0], starts.at(-1)];
  const isLoop = !hasCompletedBatch && starts.length >= flapCount && lastMs - firstMs < flapWindowMs;
  return {
    hasStarted: lastStarted !== undefined,
    hasCompletedBatch,
    // The window of a pending restart begins at the last start, because Docker can delay it.
    endMs: isLoop ? (isRestarting ? lastMs : firstMs) + flapWindowMs : -Infinity,
    stableMs: followsStableRun || lastStarted?.isConfirmed ? -Infinity : lastMs + stableRunMs,
    expiryMs: lastMs + flapWindowMs,
  };
}

/**
 * Estimates the monotonic times of the starts that no inspection has shown. Docker doubles its delay before each restart, so the
 * last delay gives their number. As an upper bound, each earlier delay is assumed to equal the last one.
 */
function estimateStarts({ state, restarts, startedMs, exitedMs, now }: Sighting): number[] {
  const isRestarting = state === 'restarting';
  // While the container waits for its restart, the time since its exit is a lower bound of the delay.
  const delayMs = (isRestarting ? now.wallMs : startedMs) - exitedMs;
  const delays = Math.min(restarts, 1 + Math.floor(Math.log2((delayMs - startSlackMs) / restartDelayMs)));
  if (!(delays > 0)) return [];
  const lastMs = now.monotonicMs - Math.max(0, now.wallMs - startedMs);
  const starts = isRestarting ? delays : delays + 1;
  return Array.from({ length: starts }, (_, index) => lastMs - (starts - 1 - index) * delayMs);
}

/**
 * Returns the consecutive failures, including a run that fails now.
 * @param startMs The monotonic time at which that run has started, if it is known.
 */
export function countFailure({ failures }: RunSeries, now: Instant, startMs = -Infinity): AlertLoop {
  const recent = failures.filter(({ seenMs }) => now.monotonicMs - seenMs < failureWindowMs);
  const last = recent.at(-1);
  if (last === undefined || startMs - last.seenMs > pauseMsMax) return { since: now.wallMs, exits: 1 };
  const { since, exits } = last.failure;
  // The timeline must not draw a loop over a time in which there was no alert.
  if (now.monotonicMs - last.seenMs <= loopEndMsMax) return { since, exits: exits + 1 };
  return { since: now.wallMs, exits: Math.min(exits, recent.length) + 1 };
}

/** Returns the loop to which the last failure belongs, if it has reached the threshold of alerts. */
export function alertLoopOf({ failures }: RunSeries): AlertLoop | undefined {
  const { since = 0, exits = 0 } = failures.at(-1)?.failure ?? {};
  return exits >= alertFailuresMin ? { since, exits } : undefined;
}

/** Returns the monotonic time at which the alert ends. */
export function alertEndMs(series: RunSeries): number {
  const { durationMs = Infinity, restartedMs } = series.lastExit ?? {};
  const [previousMs = 0, lastMs = 0] = series.failures.slice(-2).map(({ seenMs }) => seenMs);
  if (alertLoopOf(series) === undefined || (restartedMs ?? 0) - lastMs > pauseMsMax) return -Infinity;
  const overdueMs = lastMs + Math.min(Math.max(2 * (lastMs - previousMs), loopEndMsMin), loopEndMsMax);
  // The interval includes Docker's delay of up to a minute, for which a deployment should not have to wait again.
  return Math.min(overdueMs, (restartedMs ?? Infinity) + Math.max(2 * durationMs, recoveryMsMin));
}

export const countCrashes = ({ failures }: RunSeries, workload: Workload): number =>
  failures.filter(({ exitCode, failure }) => exitCode !== 0 && !areDifferentWorkloads(failure.workload, workload))
    .length;
