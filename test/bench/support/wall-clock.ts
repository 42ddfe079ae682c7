/**
 * Provides wall-clock time with sub-millisecond resolution, for comparison with the engine's event timestamps. The
 * moment at which `Date.now()` ticks gives the offset of the monotonic clock to within a few microseconds.
 */
let offsetMs = 0;

/** Recomputes the offset, which spins for up to 1 ms. Call it before each sample, so that drift does not accumulate. */
export function calibrate(): void {
  const before = Date.now();
  let now = before;
  while (now === before) now = Date.now();
  offsetMs = now - performance.now();
}

/** Returns the Unix time in ms. */
export function wallMs(): number {
  return offsetMs + performance.now();
}
