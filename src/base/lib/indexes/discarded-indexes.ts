/**
 * The indexes that a restore has discarded. A restore wakes the waiting blocking queries, but it misses a watcher that
 * is between two requests. A query that arrives with a discarded index soon afterwards therefore ends early. All such
 * queries end at the same time, so a watcher that keeps its index gets one extra response and cannot busy-loop.
 */

/** How long after a restore those queries end, in ms. It exceeds the usual pause of a watcher between two requests. */
const noticeMs = 5_000;

export class DiscardedIndexes {
  #after = 0;
  #through = 0;
  #untilMs = Number.NEGATIVE_INFINITY;

  /** Records that a state whose last index is `restoredIndex` has replaced one with `formerIndex`. */
  record(restoredIndex: number, formerIndex: number, nowMs: number): void {
    if (restoredIndex >= formerIndex) return;
    this.#after = restoredIndex;
    this.#through = formerIndex;
    this.#untilMs = nowMs + noticeMs;
  }

  /** Returns how long a query with this index may wait, in ms. */
  waitMsMax(minIndex: number, nowMs: number): number {
    const isDiscarded = nowMs < this.#untilMs && minIndex > this.#after && minIndex <= this.#through;
    return isDiscarded ? this.#untilMs - nowMs : Number.POSITIVE_INFINITY;
  }
}
