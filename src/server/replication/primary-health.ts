/**
 * Probes the primary datacenter continuously with a small request. Replicators wait in blocking queries for minutes,
 * and until the connection times out they cannot distinguish a partition that drops packets from a lack of changes.
 */
import { type Clock, sleep } from '../../interfaces/index.ts';

/** Both the delay between probes and the timeout of a probe, in ms. An outage is detected within twice this time. */
const askMs = 2_000;

export class Contact {
  readonly #clock: Clock;
  readonly #ask: (signal: AbortSignal) => Promise<unknown>;
  #lastMs: number | undefined;
  #silentMs: number | undefined;

  /** @param ask sends a request that only the primary can serve. */
  constructor(clock: Clock, ask: (signal: AbortSignal) => Promise<unknown>) {
    this.#clock = clock;
    this.#ask = ask;
  }

  /** The Unix time of the last successful probe, in ms, or undefined if none has succeeded since the start. */
  get lastMs(): number | undefined {
    return this.#lastMs;
  }

  /** The Unix time at which the latest probe failed, in ms, or undefined if it succeeded. */
  get silentMs(): number | undefined {
    return this.#silentMs;
  }

  /**
   * Probes until the signal is aborted, then rejects.
   * @param isWorthIt returns whether a probe is currently needed.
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
