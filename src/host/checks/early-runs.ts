/**
 * Runs a new check before its schedule does, because it keeps its service out of DNS until it has passed. These runs
 * are additional: the schedule stays the same, and its first run ends them.
 */
import { type Clock, sleep } from '../../base/interfaces/index.ts';
import { eagerWaitsMs } from './schedule.ts';

export interface EarlyRunOptions {
  /** The delay before the first early run, in ms. */
  readonly delayMs: number;
  /** A command can be expensive or have side effects, so it is neither retried nor interrupted. */
  readonly isCommand: boolean;
  /** Returns a promise that the first early run waits for, or undefined if it need not wait. */
  readonly waitForStart?: ((signal: AbortSignal) => Promise<void> | undefined) | undefined;
  /** Runs a task as soon as the limit of concurrent early runs allows it. Retries wait for the first runs of other checks. */
  readonly runLimited: <T>(task: () => Promise<T>, isRetry: boolean) => Promise<T>;
}

/** Runs the check once, and returns whether it has passed. `interruption` aborts when the run must end at once. */
type RunOnce = (interruption: AbortSignal | undefined) => Promise<boolean>;

export class EarlyRuns {
  readonly #ended = new AbortController();
  #running: Promise<boolean> | undefined;

  /** @param runOnce It must not reject. */
  constructor(clock: Clock, options: EarlyRunOptions, runOnce: RunOnce) {
    // Only `end` causes a rejection.
    this.#runUntilPassed(clock, options, runOnce).catch(() => undefined);
  }

  /** Starts no further run. If one is in progress, it resolves at its end, with whether it has passed. */
  async end(): Promise<boolean> {
    this.#ended.abort(runsEnded);
    return (await this.#running) ?? false;
  }

  async #runUntilPassed(clock: Clock, options: EarlyRunOptions, runOnce: RunOnce): Promise<void> {
    const { delayMs, isCommand, waitForStart, runLimited } = options;
    const { signal } = this.#ended;
    const run = async (): Promise<boolean> => {
      signal.throwIfAborted();
      this.#running = runOnce(isCommand ? undefined : signal);
      return await this.#running.finally(() => (this.#running = undefined));
    };
    await sleep(clock, delayMs, signal);
    await waitForStart?.(signal);
    for (const waitMs of isCommand ? [0] : eagerWaitsMs) {
      if (waitMs > 0) await sleep(clock, waitMs, signal);
      if (await runLimited(run, waitMs > 0)) return;
    }
  }
}

/** The abort reason is shared, so that no stack trace is captured for each check. */
const runsEnded = new Error('the early runs of the check have ended');
