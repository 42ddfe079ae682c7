/** Runs a check periodically within the concurrency limit, applies the thresholds and reports the status. */
import type { Clock, Logger, MetricLabels, Metrics, Timer } from '../../base/interfaces/index.ts';
import { waitAtMost } from '../../base/lib/index.ts';
import type { CheckStatus } from '../../base/model/index.ts';
import type { PauseState } from './container-pauses.ts';
import { type EarlyRunOptions, EarlyRuns } from './early-runs.ts';
import type { CheckResult, CheckRunner } from './runner.ts';
import type { Schedule } from './schedule.ts';
import type { Report } from './shared-commands.ts';
import { superviseRun } from './supervised-run.ts';
import type { Thresholds } from './thresholds.ts';

/**
 * The maximum time that a run counts against the concurrency limit, in ms. A longer run continues but frees its slot,
 * so that checks with very long timeouts cannot keep other checks waiting.
 */
export const slotHoldMsMax = 30_000;
/** A check counts as slow if its last run took at least this long, in ms. Most healthy targets respond much sooner. */
const slowRunMs = 1_000;
/** How long the next run waits for the process of a timed-out run to exit, in ms. */
export const cleanupWaitMsMax = 60_000;
/** How long a check keeps its status while its runs are blocked, in ms. It outlasts most copies and commits of a container. */
const blockedMsMax = 600_000;
/** A blocked run is repeated after this time at the latest, in ms, so that its limit also holds for long intervals. */
const blockedRetryMs = 30_000;

/** The name and the labels are reused, because the metrics cache their work by the identity of these arrays. */
const runSample: readonly string[] = ['checks', 'run'];
const labelsByType = new Map<string, MetricLabels>();

function labelsOf(type: string): MetricLabels {
  let labels = labelsByType.get(type);
  if (labels === undefined) labelsByType.set(type, (labels = [{ name: 'type', value: type }]));
  return labels;
}

export interface IntervalCheckDeps {
  readonly checkId: string;
  readonly type: string;
  readonly schedule: Schedule;
  readonly runner: CheckRunner;
  readonly timeoutMs: number;
  readonly thresholds: Thresholds;
  /** The status from before the agent restarted. */
  readonly restoredStatus?: CheckStatus | undefined;
  /** The status before the first result. */
  readonly initialStatus?: CheckStatus | undefined;
  readonly earlyRuns?: EarlyRunOptions | undefined;
  /** The check does not run while its container is paused, and runs as soon as the pause ends. */
  readonly pause?: PauseState | undefined;
  /** Returns a promise that the first run and the quick retries wait for, or undefined if they need not wait. */
  readonly waitForStart?: ((signal: AbortSignal) => Promise<void> | undefined) | undefined;
  /** Runs a task as soon as the concurrency limits allow it. Slow checks have limits of their own. */
  readonly runLimited: <T>(isSlow: boolean, task: () => Promise<T>) => Promise<T>;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly onStatus: Report;
}

export class IntervalCheck {
  readonly #options: IntervalCheckDeps;
  readonly #abort = new AbortController();
  readonly #stopWatchingPause: (() => void) | undefined;
  /** Undefined during the wait for the container's start. */
  #timer: Timer | undefined;
  #earlyRuns: EarlyRuns | undefined;
  #running: Promise<void> = Promise.resolve();
  #isRunning = false;
  #hasResumedDuringRun = false;
  #passed = false;
  #isSlow = false;
  #status: CheckStatus | undefined;
  /** The monotonic time since which every run has been blocked, in ms. */
  #blockedSinceMs: number | undefined;

  constructor(options: IntervalCheckDeps) {
    this.#options = options;
    this.#status = options.restoredStatus;
    this.#stopWatchingPause = options.pause?.onResume(() => this.#resume());
    const waiting = options.waitForStart?.(this.#abort.signal);
    if (waiting === undefined) this.#scheduleFirstRun();
    else void waiting.then(() => this.#scheduleFirstRun());
    this.#earlyRuns =
      options.earlyRuns &&
      new EarlyRuns(options.clock, options.earlyRuns, (interruption) => this.#runEarly(interruption));
  }

  /** Aborts the current run and resolves when it has been cleaned up. */
  async stop(): Promise<void> {
    this.#stopWatchingPause?.();
    this.#timer?.cancel();
    this.#abort.abort(new Error('the check was removed'));
    await Promise.all([this.#earlyRuns?.end(), this.#running]);
    this.#options.runner.close?.();
  }

  #scheduleFirstRun(): void {
    if (this.#abort.signal.aborted) return;
    const { schedule, clock } = this.#options;
    this.#timer = this.#schedule(schedule.next({ passed: false, tookMs: 0 }, clock.monotonicMs()));
  }

  #resume(): void {
    this.#blockedSinceMs = undefined;
    this.#hasResumedDuringRun = this.#isRunning;
    if (this.#isRunning || this.#timer === undefined) return;
    this.#timer.cancel();
    this.#timer = this.#schedule(0);
  }

  #schedule(delayMs: number): Timer {
    return this.#options.clock.after(delayMs, () => {
      if (this.#options.pause?.isPaused() !== true) this.#running = this.#runAndReschedule();
    });
  }

  async #runAndReschedule(): Promise<void> {
    const { schedule, clock } = this.#options;
    const dueMs = clock.monotonicMs();
    this.#isRunning = true;
    // Runs never overlap. An early run that is still in progress takes the place of this one if it passes.
    const hasJustPassed = this.#earlyRuns !== undefined && (await this.#earlyRuns.end());
    this.#earlyRuns = undefined;
    if (!hasJustPassed) await this.#run(this.#abort.signal, (result) => this.#report(result));
    this.#isRunning = false;
    if (this.#abort.signal.aborted) return;
    if (this.#hasResumedDuringRun) return this.#resume();
    const nowMs = clock.monotonicMs();
    const delayMs = schedule.next({ passed: this.#passed, tookMs: nowMs - dueMs }, nowMs);
    this.#timer = this.#schedule(this.#blockedSinceMs === undefined ? delayMs : Math.min(delayMs, blockedRetryMs));
  }

  /** Many programs register before they listen, so a failure only supplies the output. Returns whether the run has passed. */
  async #runEarly(signal = this.#abort.signal): Promise<boolean> {
    await this.#run(signal, (result) => {
      if (result.status === 'critical') this.#publish('critical', result.output, true);
      else this.#report(result);
    });
    return this.#passed;
  }

  async #run(signal: AbortSignal, onResult: (result: CheckResult) => void): Promise<void> {
    try {
      await this.#runWithinLimits(signal, onResult);
    } catch (error) {
      this.#options.logger.error('Failed to run a check', { check: this.#options.checkId, error });
    }
  }

  async #runWithinLimits(signal: AbortSignal, onResult: (result: CheckResult) => void): Promise<void> {
    const { checkId, runLimited, runner, timeoutMs, clock, logger, metrics, type } = this.#options;
    let startMs = 0;
    const run = await runLimited(this.#isSlow, async () => {
      if (signal.aborted) return undefined;
      startMs = clock.monotonicMs();
      const started = superviseRun({ checkId, runner, timeoutMs, clock, logger, signal, onResult });
      await (started.deadlineMs <= slotHoldMsMax ? started.settled : waitAtMost(clock, slotHoldMsMax, started.settled));
      return started;
    });
    if (run === undefined) return;
    if (!run.isFinished()) await run.settled;
    this.#isSlow = clock.monotonicMs() - startMs >= slowRunMs;
    // The next run waits at most `cleanupWaitMsMax` for this run's cleanup. If the check was removed, there is no next
    // run, so the wait is unlimited. It cannot block the agent's shutdown, which has its own timeout.
    if (!run.isFinished())
      await (this.#abort.signal.aborted ? run.finished : waitAtMost(clock, cleanupWaitMsMax, run.finished));
    metrics.sample(runSample, clock.monotonicMs() - startMs, labelsOf(type));
  }

  #report(result: CheckResult): void {
    const { thresholds, logger, checkId, pause } = this.#options;
    // The pause may have caused the failure.
    if (result.status !== 'passing' && (this.#hasResumedDuringRun || pause?.isPaused() === true)) return;
    if (result.isBlocked !== true) this.#blockedSinceMs = undefined;
    if (result.isInconclusive === true) return this.#reportInconclusive(result);
    this.#passed = result.status !== 'critical';
    let { status } = result;
    if (result.bypassesThresholds !== true) {
      const decision = thresholds.evaluate(result.status);
      if (!decision.meetsThreshold) {
        const failed = result.status === 'critical';
        const kind = failed ? 'failure' : 'success';
        logger.warn(`Check ${failed ? 'failed' : 'passed'} but has not reached ${kind} threshold`, {
          check: checkId,
          status: result.status,
          [`${kind}_count`]: decision.consecutive,
          [`${kind}_threshold`]: decision.needed,
        });
        return;
      }
      if (decision.isWarning) status = 'warning';
    }
    this.#status = status;
    this.#publish(status, result.output, false);
  }

  #reportInconclusive({ output, isBlocked = false }: CheckResult): void {
    const { clock, initialStatus } = this.#options;
    const nowMs = clock.monotonicMs();
    if (isBlocked) this.#blockedSinceMs ??= nowMs;
    if (nowMs - (this.#blockedSinceMs ?? nowMs) >= blockedMsMax) {
      this.#status = 'critical';
      return this.#publish('critical', `The check could not run for ${blockedMsMax / 60_000} minutes: ${output}`, true);
    }
    // An outage has no time limit, so it must not preserve a status that no run has confirmed.
    const status = this.#status ?? (isBlocked ? initialStatus : undefined) ?? 'critical';
    if (status !== 'critical')
      return this.#publish(status, `The check could not run and keeps its last status: ${output}`, true);
    this.#status = status;
    this.#publish(status, output, true);
  }

  #publish(status: CheckStatus, output: string, isProvisional: boolean): void {
    const { schedule, onStatus } = this.#options;
    onStatus(status, output, schedule.isEager || this.#earlyRuns !== undefined, isProvisional);
  }
}
