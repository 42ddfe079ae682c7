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

interface TtlCheckOptions {
  readonly clock: Clock;
  readonly ttlMs: number;
  readonly outputBytesMax: number;
  /** The initial output, which the expiry message quotes. */
  readonly lastOutput: string;
  readonly onStatus: (status: CheckStatus, output: string, details?: ResultDetails) => void;
}

export class TtlCheck {
  readonly #options: TtlCheckOptions;
  #timer: Timer | undefined;
  #lastOutput: string;
  #expiresAtMs = 0;

  constructor(options: TtlCheckOptions) {
    this.#options = options;
    this.#lastOutput = options.lastOutput.startsWith(expired) ? '' : options.lastOutput;
    this.#arm();
  }

  /** The time at which the check expires, as wall-clock time in ms, so that it can be saved across a restart. */
  get expiresAtWallMs(): number {
    const { clock } = this.#options;
    return clock.wallMs() + this.#expiresAtMs - clock.monotonicMs();
  }

  update(status: CheckStatus, output: string, details?: ResultDetails): void {
    this.#lastOutput = limitNote(output, this.#options.outputBytesMax);
    this.#timer?.cancel();
    this.#arm();
    this.#options.onStatus(status, this.#lastOutput, details);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #arm(): void {
    const { clock, ttlMs, onStatus } = this.#options;
    this.#expiresAtMs = clock.monotonicMs() + ttlMs;
    // After a stall of the agent, an update that has arrived in time may still be unread.
    this.#timer = startTimeout(clock, ttlMs, () => {
      onStatus('critical', this.#lastOutput === '' ? expired : `${expiredWithOutput}${this.#lastOutput}`);
    });
  }
}
