/**
 * A TTL check is updated externally and becomes critical if no update arrives within its TTL. Every update restarts the
 * timer, even after it has expired. Registering the same check again does not restart the timer. A restored check
 * gets its whole TTL, because its updates were lost while the agent was down.
 */
import type { Clock, Timer } from '../../base/interfaces/index.ts';
import { startTimeout } from '../../base/lib/index.ts';
import type { CheckStatus, ResultDetails } from '../../base/model/index.ts';
import { limitNote } from './output-limit.ts';

/** Consul's text. It is a wire format, because a saved or synchronized output has no other field that marks an expiry. */
const expired = 'TTL expired';
const expiredWithOutput = `${expired} (last output before timeout follows): `;

type OnStatus = (status: CheckStatus, output: string, details?: ResultDetails) => void;

export class TtlCheck {
  readonly #clock: Clock;
  readonly #ttlMs: number;
  readonly #outputBytesMax: number;
  readonly #onStatus: OnStatus;
  #timer: Timer | undefined;
  #lastOutput: string;
  #expiresAtMs = 0;

  /** @param options.lastOutput the initial output, which the expiry message quotes. */
  constructor(options: {
    readonly clock: Clock;
    readonly ttlMs: number;
    readonly outputBytesMax: number;
    readonly lastOutput: string;
    readonly onStatus: OnStatus;
  }) {
    this.#clock = options.clock;
    this.#ttlMs = options.ttlMs;
    this.#outputBytesMax = options.outputBytesMax;
    this.#onStatus = options.onStatus;
    this.#lastOutput = options.lastOutput.startsWith(expired) ? '' : options.lastOutput;
    this.#arm();
  }

  /** The time at which the check expires, as wall-clock time in ms, so that it can be saved across a restart. */
  get expiresAtWallMs(): number {
    return this.#clock.wallMs() + this.#expiresAtMs - this.#clock.monotonicMs();
  }

  update(status: CheckStatus, output: string, details?: ResultDetails): void {
    this.#lastOutput = limitNote(output, this.#outputBytesMax);
    this.#timer?.cancel();
    this.#arm();
    this.#onStatus(status, this.#lastOutput, details);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #arm(): void {
    this.#expiresAtMs = this.#clock.monotonicMs() + this.#ttlMs;
    // After a stall of the agent, an update that has arrived in time may still be unread.
    this.#timer = startTimeout(this.#clock, this.#ttlMs, () => {
      this.#onStatus('critical', this.#lastOutput === '' ? expired : `${expiredWithOutput}${this.#lastOutput}`);
    });
  }
}
