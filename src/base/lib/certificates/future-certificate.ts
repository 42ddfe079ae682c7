/**
 * The tolerated clock skew, in ms. A certificate that becomes valid within this time is not replaced, because the
 * clocks of two hosts always differ a little.
 */
const clockSkewMsMax = 5 * 60_000;

/**
 * Returns whether a certificate's validity starts so far in the future that it must be replaced, which happens if it
 * was issued while a clock was ahead. Both arguments are Unix times in ms.
 */
export function isIssuedInFuture(validFromMs: number, nowMs: number): boolean {
  return validFromMs - nowMs > clockSkewMsMax;
}
