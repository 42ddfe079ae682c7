/**
 * Retries failed disk operations until they succeed. Raft therefore sees a full, failing or missing disk as a hung
 * disk, and acknowledges nothing that depends on the pending operation. The monitor reports a failure while any
 * operation is failing or overdue.
 */
import { type Clock, sleep, type Timer } from '../../../base/interfaces/index.ts';

/** An operation is overdue after this many ms. A healthy disk under heavy load needs at most a few seconds. */
const timeoutMsDefault = 10_000;
/** The pause before a failed operation is repeated, in ms. */
const retryMsDefault = 1_000;
/**
 * The number of timer ticks into which the timeout is divided. The monitor counts ticks instead of elapsed time, so
 * that a pause of the whole process counts as one tick and does not cause a timeout.
 */
const timeoutSteps = 10;

export interface DiskFailure {
  /** The system's error code, such as `ENOSPC`, or `ETIMEDOUT` for an overdue operation. */
  readonly code: string;
  readonly message: string;
}

interface Operation {
  steps: number;
  failure: DiskFailure | undefined;
}

/** Returns the failure if the operating system reported `error`, and undefined for any other error. */
export function diskFailureOf(error: unknown): DiskFailure | undefined {
  if (!(error instanceof Error)) return undefined;
  const { code } = error as { readonly code?: unknown };
  if (typeof code !== 'string' || code.startsWith('ERR_') || error.name !== 'Error') return undefined;
  return { code, message: error.message };
}

export class DiskErrorRetry {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #retryMs: number;
  readonly #operations = new Set<Operation>();
  readonly #listeners = new Set<() => void>();
  #failure: DiskFailure | undefined;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(options: { readonly clock: Clock; readonly timeoutMs?: number; readonly retryMs?: number }) {
    this.#clock = options.clock;
    this.#timeoutMs = options.timeoutMs ?? timeoutMsDefault;
    this.#retryMs = options.retryMs ?? retryMsDefault;
  }

  get failure(): DiskFailure | undefined {
    return this.#failure;
  }

  /** Calls `listener` when the disk fails or recovers. @returns A function that unsubscribes. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Repeats `attempt` until it succeeds. After a failed sync the kernel may discard the data and report success for the
   * next sync, so each attempt must write all of its data again.
   * @throws Error if the error does not come from the disk, or if the monitor has been stopped.
   */
  async run<T>(attempt: () => Promise<T>): Promise<T> {
    const operation: Operation = { steps: 0, failure: undefined };
    this.#operations.add(operation);
    this.#watch();
    try {
      for (;;) {
        try {
          return await attempt();
        } catch (error) {
          const failure = diskFailureOf(error);
          if (failure === undefined) throw error;
          operation.failure = failure;
          this.#update();
          if (!this.#isStopped) await sleep(this.#clock, this.#retryMs);
          if (this.#isStopped) throw error;
          operation.steps = 0;
        }
      }
    } finally {
      this.#operations.delete(operation);
      if (operation.failure !== undefined) this.#update();
    }
  }

  /** Waits for `work`, but only until the disk fails. The work then continues in the background. */
  async unlessFailed(work: Promise<unknown>): Promise<void> {
    let unsubscribe = (): void => undefined;
    const failed = new Promise<void>((resolve) => {
      if (this.#failure !== undefined) resolve();
      else unsubscribe = this.onChange(resolve);
    });
    try {
      await Promise.race([work, failed]);
    } finally {
      unsubscribe();
    }
  }

  /** Stops retrying, so that the operations that are failing are rejected. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #watch(): void {
    if (this.#timer !== undefined || this.#isStopped || this.#operations.size === 0) return;
    this.#timer = this.#clock.after(this.#timeoutMs / timeoutSteps, () => {
      this.#timer = undefined;
      for (const operation of this.#operations) {
        if (++operation.steps <= timeoutSteps) continue;
        const message = `a disk operation has not completed within ${this.#timeoutMs / 1000} s`;
        operation.failure = { code: 'ETIMEDOUT', message };
      }
      this.#update();
      this.#watch();
    });
  }

  #update(): void {
    const hadFailed = this.#failure !== undefined;
    this.#failure = [...this.#operations].find(({ failure }) => failure !== undefined)?.failure;
    if (hadFailed !== (this.#failure !== undefined)) for (const listener of this.#listeners) listener();
  }
}
