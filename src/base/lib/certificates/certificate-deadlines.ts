/** Ends TLS connections when the client's certificate expires, because TLS checks it only during the handshake. */
import type { Clock, Timer } from '../../interfaces/index.ts';

/**
 * The interval between checks, in ms. One timer per certificate would be late after the wall clock has been corrected
 * or the machine has been suspended.
 */
const checkIntervalMs = 5_000;

interface Deadline {
  /** Unix time in ms. */
  readonly expiresAtMs: number;
  readonly onExpired: () => void;
}

export class CertificateDeadlines {
  readonly #clock: Clock;
  readonly #deadlines = new Set<Deadline>();
  #timer: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Calls `onExpired` when the certificate expires. The call is immediate if it has already expired, which a resumed
   * TLS session permits.
   * @returns a function that cancels the call.
   */
  watch(certificate: { readonly validTo: string }, onExpired: () => void): () => void {
    const deadline = { expiresAtMs: Date.parse(certificate.validTo), onExpired };
    if (deadline.expiresAtMs < this.#clock.wallMs()) onExpired();
    else this.#deadlines.add(deadline);
    this.#schedule();
    return () => {
      this.#deadlines.delete(deadline);
      this.#schedule();
    };
  }

  #schedule(): void {
    if (this.#deadlines.size > 0) this.#timer ??= this.#clock.after(checkIntervalMs, () => this.#check());
    else {
      this.#timer?.cancel();
      this.#timer = undefined;
    }
  }

  #check(): void {
    this.#timer = undefined;
    const nowMs = this.#clock.wallMs();
    for (const deadline of this.#deadlines) {
      if (deadline.expiresAtMs >= nowMs) continue;
      this.#deadlines.delete(deadline);
      deadline.onExpired();
    }
    this.#schedule();
  }
}
