/** Runs a check periodically within the concurrency limit, applies the thresholds and reports the status. */
import type { Clock, Logger, MetricLabels, Metrics, Timer } from '../../base/interfaces/index.ts';
import { waitAtMost } from '../../base/lib/index.ts';
import type { CheckStatus } from '../../base/model/index.ts';
import type { PauseState } from './container-pauses.ts';
import type { CheckResult, CheckRunner } from './runner.ts';
import type { Schedule } from './schedule.ts';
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
  /** The check does not run while its container is paused, and runs as soon as the pause ends. */
  readonly pause?: PauseState | undefined;
  /** Returns a promise that the first run and the quick retries wait for, or undefined if they need not wait. */
  readonly waitForStart?: ((signal: AbortSignal) => Promise<void> | undefined) | undefined;
  /** Runs a task as soon as the concurrency limits allow it. Slow checks have limits of their own. */
  readonly runLimited: <T>(isSlow: boolean, task: () => Promise<T>) => Promise<T>;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly onStatus: (status: CheckStatus, output: string) => void;
}

export class IntervalCheck {
  readonly #options: IntervalCheckDeps;
  readonly #abort = new AbortController();
  readonly #stopWatchingPause: (() => void) | undefined;
  /** Undefined during the wait for the container's start. */
  #timer: Timer | undefined;
  #running: Promise<void> = Promise.resolve();
  #isRunning = false;
  #hasResumedDuringRun = false;
  #passed = false;
  #isSlow = false;
  #status: CheckStatus | undefined;

  constructor(options: IntervalCheckDeps) {
    this.#options = options;
    this.#status = options.restoredStatus;
    this.#stopWatchingPause = options.pause?.onResume(() => this.#resume());
    const waiting = options.waitForStart?.(this.#abort.signal);
    if (waiting === undefined) this.#scheduleFirstRun();
    else void waiting.then(() => this.#scheduleFirstRun());
  }

  /** Aborts the current run and resolves when it has been cleaned up. */
  async stop(): Promise<void> {
    this.#stopWatchingPause?.();
    this.#timer?.cancel();
    this.#abort.abort(new Error('the check was removed'));
    await this.#running;
    this.#options.runner.close?.();
  }

  #scheduleFirstRun(): void {
    if (this.#abort.signal.aborted) return;
    const { schedule, clock } = this.#options;
    this.#timer = this.#schedule(schedule.next({ passed: false, tookMs: 0 }, clock.monotonicMs()));
  }

  #resume(): void {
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
    const { schedule, clock, logger, checkId } = this.#options;
    const dueMs = clock.monotonicMs();
    this.#isRunning = true;
    try {
      await this.#run();
    } catch (error) {
      logger.error('Failed to run a check', { check: checkId, error });
    }
    this.#isRunning = false;
    if (this.#abort.signal.aborted) return;
    if (this.#hasResumedDuringRun) return this.#resume();
    const nowMs = clock.monotonicMs();
    this.#timer = this.#schedule(schedule.next({ passed: this.#passed, tookMs: nowMs - dueMs }, nowMs));
  }

  async #run(): Promise<void> {
    const { checkId, runLimited, runner, timeoutMs, clock, logger, metrics, type } = this.#options;
    const { signal } = this.#abort;
    const onResult = (result: CheckResult): void => this.#report(result);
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
    if (!run.isFinished()) await (signal.aborted ? run.finished : waitAtMost(clock, cleanupWaitMsMax, run.finished));
    metrics.sample(runSample, clock.monotonicMs() - startMs, labelsOf(type));
  }

  #report(result: CheckResult): void {
    const { thresholds, logger, checkId, onStatus, pause } = this.#options;
    // The pause may have caused the failure.
    if (result.status !== 'passing' && (this.#hasResumedDuringRun || pause?.isPaused() === true)) return;
    if (result.isInconclusive === true && this.#status !== undefined && this.#status !== 'critical') {
      onStatus(this.#status, `The check could not run and keeps its last status: ${result.output}`);
      return;
    }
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
    onStatus(status, result.output);
  }
}
