/** A certificate that becomes valid within this many ms is kept, because the clocks of two hosts always differ a little. */
const clockSkewMsMax = 5 * 60_000;

/** Returns whether a certificate was issued while a clock was ahead, so that it must be replaced. Both are wall times. */
export function isIssuedInFuture(validFromMs: number, nowMs: number): boolean {
  return validFromMs - nowMs > clockSkewMsMax;
}
