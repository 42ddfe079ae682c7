/**
 * Limits how often the output of one failing check is synced early. Each sync is a Raft write that wakes the blocking
 * queries of its service, and many outputs differ in every run. The budget is a token bucket.
 */

/** The number of early syncs that a check can save up. It regains one in each `check_update_interval`. */
const tokensMax = 6;
/**
 * The tokens that a change of only digits may not use. Timestamps and durations thereby leave enough for a change of
 * the cause.
 */
const tokensReserved = 3;

export class OutputSyncBudget {
  #tokens = tokensMax;
  #refilledMs: number | undefined;

  /** Returns whether the change may be synced early, and takes a token if so. */
  take(change: { readonly before: string; readonly after: string }, nowMs: number, intervalMs: number): boolean {
    this.#tokens = Math.min(tokensMax, this.#tokens + (nowMs - (this.#refilledMs ?? nowMs)) / intervalMs);
    this.#refilledMs = nowMs;
    if (this.#tokens < 1) return false;
    if (this.#tokens < tokensReserved + 1 && withoutDigits(change.before) === withoutDigits(change.after)) return false;
    this.#tokens--;
    return true;
  }
}

const withoutDigits = (output: string): string => output.replaceAll(/\d+/g, '');
