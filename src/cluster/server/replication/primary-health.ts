/**
 * Probes the primary datacenter continuously with a small request, to detect outages quickly. Replicators cannot do
 * this, because they wait in blocking queries for minutes. Until such a query's connection times out, dropped packets
 * look the same as unchanged data.
 */
import { type Clock, sleep } from '../../../base/interfaces/index.ts';
import { withTimeout } from '../../../base/lib/index.ts';

/** Both the delay between probes and the timeout of a probe, in ms. An outage is detected within twice this time. */
const probeIntervalMs = 2_000;

export class PrimaryHealth {
  readonly #clock: Clock;
  readonly #sendProbe: (signal: AbortSignal) => Promise<unknown>;
  #lastSuccessMs: number | undefined;
  #failedAtMs: number | undefined;

  /** @param sendProbe sends a request that only the primary can serve. */
  constructor(clock: Clock, sendProbe: (signal: AbortSignal) => Promise<unknown>) {
    this.#clock = clock;
    this.#sendProbe = sendProbe;
  }

  /** The Unix time of the last successful probe, in ms, or undefined if none has succeeded since the start. */
  get lastSuccessMs(): number | undefined {
    return this.#lastSuccessMs;
  }

  /** The Unix time at which the latest probe failed, in ms, or undefined if it succeeded. */
  get failedAtMs(): number | undefined {
    return this.#failedAtMs;
  }

  /**
   * Probes until the signal is aborted, then rejects.
   * @param onResult is called after each probe.
   */
  async run(onResult: () => void, signal: AbortSignal): Promise<never> {
    this.#lastSuccessMs = undefined;
    this.#failedAtMs = undefined;
    for (;;) {
      await this.#probe(signal);
      signal.throwIfAborted();
      onResult();
      await sleep(this.#clock, probeIntervalMs, signal);
    }
  }

  async #probe(signal: AbortSignal): Promise<void> {
    try {
      await withTimeout(this.#clock, probeIntervalMs, () => new Error('no response'), signal, this.#sendProbe);
      this.#lastSuccessMs = this.#clock.wallMs();
      this.#failedAtMs = undefined;
    } catch {
      this.#failedAtMs = this.#clock.wallMs();
    }
  }
}
