/**
 * Implements the local health score of Lifeguard, memberlist's extension of the SWIM protocol. A member that misses
 * expected acks assumes that it may be slow itself and gives other members more time. The score affects only the probe
 * interval.
 */
export class LocalHealthScore {
  readonly #max: number;
  #score = 0;

  /** @param max The exclusive upper bound of the score. */
  constructor(max: number) {
    this.#max = max;
  }

  /** The current score, where 0 means healthy. */
  get score(): number {
    return this.#score;
  }

  apply(delta: number): void {
    this.#score = Math.min(Math.max(this.#score + delta, 0), this.#max - 1);
  }

  scale(intervalMs: number): number {
    return intervalMs * (this.#score + 1);
  }
}

/**
 * Returns the score increase for a failed probe. A member that pings the target on this node's behalf sends a nack
 * (negative ack) if its ping fails. Each missing nack indicates a local problem and adds 1. If no nacks were expected,
 * the failure itself adds 1.
 */
export function failedProbeDelta(nacksExpected: number, nacksReceived: number): number {
  return nacksExpected > 0 ? Math.max(0, nacksExpected - nacksReceived) : 1;
}
