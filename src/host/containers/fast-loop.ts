/**
 * Defines the restart loop that takes a container out of traffic: `flapCount` starts after failed runs within `flapWindowMs`.
 * It counts the starts that inspections show, because events can be lost, and a standalone registrator has no ledger.
 */
import type { ContainerInspect } from '../../base/interfaces/index.ts';
import { endedRunOf, type Instant, isCompletedBatch, type RunFacts, stableRunMs } from './runs.ts';

/** Docker's first restart delay, in ms. It doubles with each restart, and resets after a run of ten seconds. */
const restartDelayMs = 100;
/** The part of the time between an exit and the next start that a busy host can need for the start itself, in ms. */
const startSlackMs = 2_000;

interface Threshold {
  readonly flapCount: number;
  readonly flapWindowMs: number;
}

export class FastLoop {
  /** The monotonic times of the last `flapCount` starts, oldest first, in ms. */
  #starts: number[] = [];
  #startedAt = '';
  #restartCount = 0;
  /** Whether the current run is known not to be part of a loop. */
  #isRunStable = false;
  /** Whether the last run that has ended was successful. The starts up to it do not count. */
  hasCompletedBatch = false;

  get hasSeenStart(): boolean {
    return this.#startedAt !== '';
  }

  /** @param endedRun Undefined while the container runs. */
  observe(inspect: ContainerInspect, endedRun: RunFacts | undefined, { flapCount }: Threshold, now: Instant): void {
    const { State: state, RestartCount: restartCount = 0 } = inspect;
    if (endedRun !== undefined) this.hasCompletedBatch = isCompletedBatch(endedRunOf(endedRun));
    if (state?.Running !== true) return;
    const startedAt = state.StartedAt ?? '';
    const isNewRun = startedAt !== this.#startedAt && (!this.hasSeenStart || endedRun === undefined);
    if (isNewRun) {
      // Docker counts only automatic restarts. A user who starts the container ends the loop.
      const restarts = this.hasSeenStart ? restartCount - this.#restartCount : 0;
      if (restarts <= 0 || this.hasCompletedBatch) this.#starts = [];
      for (let i = 0; i < Math.max(1, restarts); i++) this.#starts.push(now.monotonicMs);
      // While a container runs, `FinishedAt` is the end of its previous run.
      const previousRunMs = Date.parse(state.FinishedAt ?? '') - Date.parse(this.#startedAt);
      this.#isRunStable = restarts === 1 && previousRunMs >= stableRunMs;
      this.#startedAt = startedAt;
      this.#restartCount = restartCount;
    }
    const estimated = (isNewRun || state.Restarting) && !this.hasCompletedBatch ? estimateStarts(inspect, now) : [];
    if (estimated.length > this.#starts.length) this.#starts = estimated;
    this.#starts.splice(0, this.#starts.length - flapCount);
  }

  /** Ends the loop for the current run. The earlier starts still count if the container exits again. */
  markRunStable(): void {
    this.#isRunStable = true;
  }

  /** Returns the time until the current run counts as stable, in ms. */
  untilStableMs(nowMs: number): number {
    return this.#isRunStable ? 0 : (this.#starts.at(-1) ?? 0) + stableRunMs - nowMs;
  }

  /** Returns the time until the loop ends, in ms. The window of a pending restart begins at the last start, because Docker can delay it. */
  remainingMs({ flapCount, flapWindowMs }: Threshold, isRestarting: boolean, nowMs: number): number {
    if (flapCount === 0 || this.hasCompletedBatch || this.#starts.length < flapCount) return 0;
    const [firstMs, lastMs] = [this.#starts[0]!, this.#starts.at(-1)!];
    return lastMs - firstMs < flapWindowMs ? (isRestarting ? lastMs : firstMs) + flapWindowMs - nowMs : 0;
  }

  /** Returns whether all starts are older than the window, so that they can be forgotten. */
  hasExpired({ flapWindowMs }: Threshold, nowMs: number): boolean {
    return this.#starts.every((startMs) => startMs + flapWindowMs <= nowMs);
  }
}

/**
 * Estimates the monotonic times of the starts that no inspection has shown. Docker doubles its delay before each restart, so the
 * last delay gives their number. As an upper bound, each earlier delay is assumed to equal the last one.
 */
function estimateStarts({ RestartCount = 0, State }: ContainerInspect, now: Instant): number[] {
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
