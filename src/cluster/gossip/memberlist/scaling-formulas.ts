/**
 * The formulas that scale memberlist's timing with the number of members `n`. They match the Go implementation to the
 * millisecond, because members with different timeouts would disagree about which members are dead.
 */

/** Above this pool size, push/pull runs less often because each exchange is larger. */
const pushPullScaleThreshold = 32;

/** Returns the minimum suspicion timeout in ms: `multiplier` probe intervals, or more in large pools. */
export function suspicionMinMs(multiplier: number, n: number, probeIntervalMs: number): number {
  const scale = Math.max(1, Math.log10(Math.max(1, n)));
  // The scale is truncated to three decimals to match the integer arithmetic of the Go implementation.
  return Math.trunc((multiplier * Math.trunc(scale * 1000) * probeIntervalMs) / 1000);
}

/**
 * Returns the remaining time of a confirmed suspicion in ms. Zero or less means that it has expired.
 * @param confirmations The number of independent confirmations so far, at most `k`.
 * @param k The number of confirmations at which the minimum timeout is reached, at least 1.
 */
export function suspicionRemainingMs(
  confirmations: number,
  k: number,
  elapsedMs: number,
  minMs: number,
  maxMs: number,
): number {
  const share = Math.log(confirmations + 1) / Math.log(k + 1);
  return Math.max(minMs, Math.floor(maxMs - share * (maxMs - minMs))) - elapsedMs;
}

/** Returns how many times a broadcast is sent before it is dropped. */
export function retransmitLimit(multiplier: number, n: number): number {
  return multiplier * Math.ceil(Math.log10(n + 1));
}

/** Returns the interval between push/pull exchanges for a pool of `n` members, in ms. */
export function pushPullScaledMs(intervalMs: number, n: number): number {
  if (n <= pushPullScaleThreshold) return intervalMs;
  return intervalMs * (Math.ceil(Math.log2(n) - Math.log2(pushPullScaleThreshold)) + 1);
}
