/**
 * Whether the primary datacenter answers at all. Who follows it waits for news for minutes, and a cut that drops packets
 * looks the same as no news until the connection is given up. So something small is asked all the while.
 */
import { type Clock, sleep } from '../../interfaces/index.ts';

/** Between an answer and the next question, and the longest wait for one, ms: twice that is how late silence is told. */
const askMs = 2_000;

export class Contact {
  readonly #clock: Clock;
  readonly #ask: (signal: AbortSignal) => Promise<unknown>;
  #lastMs: number | undefined;
  #silentMs: number | undefined;

  /** @param ask what only the primary can answer. */
  constructor(clock: Clock, ask: (signal: AbortSignal) => Promise<unknown>) {
    this.#clock = clock;
    this.#ask = ask;
  }

  /** When it last answered, wall time, ms; undefined when it has not since the start. */
  get lastMs(): number | undefined {
    return this.#lastMs;
  }

  /** When the last question was given up, wall time, ms; undefined when it was answered. */
  get silentMs(): number | undefined {
    return this.#silentMs;
  }

  /**
   * Goes on until the signal; rejects then.
   * @param isWorthIt whether anything hangs on the answer at present.
   */
  async keep(isWorthIt: () => boolean, signal: AbortSignal): Promise<never> {
    this.#lastMs = undefined;
    this.#silentMs = undefined;
    for (;;) {
      if (isWorthIt()) await this.#try(signal);
      await sleep(this.#clock, askMs, signal);
    }
  }

  async #try(signal: AbortSignal): Promise<void> {
    const limit = new AbortController();
    const timer = this.#clock.after(askMs, () => limit.abort(new Error('no answer')));
    try {
      await this.#ask(AbortSignal.any([signal, limit.signal]));
      this.#lastMs = this.#clock.wallMs();
      this.#silentMs = undefined;
    } catch {
      this.#silentMs = this.#clock.wallMs();
    } finally {
      timer.cancel();
    }
  }
}
