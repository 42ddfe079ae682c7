/**
 * Makes lookups wait while the agent starts or stops. A stub resolver treats SERVFAIL as final, whereas it waits several
 * seconds for a response and then repeats the query. At any other time, a lookup has one deadline for all of its waits.
 */
import { type Clock, sleep } from '../base/interfaces/index.ts';
import { waitAtMost, withTimeout } from '../base/lib/index.ts';
import { responseCode, responseCodeOf } from './wire/message.ts';

/** How long queries are held during a start, in ms. A start that takes longer is probably waiting for an operator. */
const startMsMax = 15_000;
/** How long failed lookups are repeated after the start, in ms. The agent finds its servers only once it is running. */
const retryPeriodMs = 5000;
const retryIntervalMs = 250;
/** The time from the arrival of a query until its response, in ms. Docker's resolver gives up after four seconds. */
const deadlineMs = 3500;

const timedOut = new Error('the deadline of the query has passed');

export class RestartGate {
  readonly #clock: Clock;
  readonly #started: Promise<void>;
  #resolveStarted: () => void = () => undefined;
  #holdUntilMs: number | undefined;
  #readyAtMs: number | undefined;
  #isStopping = false;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#started = new Promise((resolve) => (this.#resolveStarted = resolve));
  }

  /** Whether the catalog and the short names can be read. */
  get isReady(): boolean {
    return this.#readyAtMs !== undefined;
  }

  markReady(): void {
    this.#readyAtMs ??= this.#clock.monotonicMs();
    this.#resolveStarted();
  }

  markStopping(): void {
    this.#isStopping = true;
    this.#resolveStarted();
  }

  /** Resolves with whether the agent became ready in time. The time limit begins with the first call. */
  async waitUntilReady(): Promise<boolean> {
    if (this.isReady) return true;
    const nowMs = this.#clock.monotonicMs();
    this.#holdUntilMs ??= nowMs + startMsMax;
    if (nowMs < this.#holdUntilMs) await waitAtMost(this.#clock, this.#holdUntilMs - nowMs, this.#started);
    return this.isReady;
  }

  /**
   * Runs a lookup that needs a running agent.
   * @param failure returns the SERVFAIL response, for a start or a lookup that takes too long.
   * @returns null if the lookup fails during a stop, so that the client sends its query to the next agent.
   */
  async run<Reply extends Buffer | undefined>(
    lookUp: () => Promise<Reply>,
    failure: () => Buffer,
    receivedAtMs: number,
  ): Promise<Reply | Buffer | null> {
    if (!this.isReady && !(await this.waitUntilReady())) return this.#isStopping ? null : failure();
    const endMs = Math.max(receivedAtMs + deadlineMs, this.#readyAtMs! + retryPeriodMs);
    for (;;) {
      const remainingMs = Math.max(retryIntervalMs, endMs - this.#clock.monotonicMs());
      const reply = await withTimeout(this.#clock, remainingMs, () => timedOut, undefined, lookUp).catch(
        (error: unknown) => (error === timedOut ? failure() : Promise.reject(error as Error)),
      );
      if (reply === undefined || responseCodeOf(reply) !== responseCode.SERVFAIL) return reply;
      if (this.#isStopping) return null;
      if (this.#clock.monotonicMs() - this.#readyAtMs! >= retryPeriodMs) return reply;
      await sleep(this.#clock, retryIntervalMs);
    }
  }
}
