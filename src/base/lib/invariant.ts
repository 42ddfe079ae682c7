/**
 * Asserts a condition that only a programming error can violate. The check stays in production builds, because
 * continuing with a broken invariant is unsafe.
 */
export function invariant(condition: unknown, message: string): asserts condition {
  if (!condition) throw new Error(`invariant violated: ${message}`);
}

/** Ends an exhaustive `switch` over a union. The call does not compile if a case is missing. */
export function unreachable(value: never): never {
  throw new Error(`invariant violated: unexpected value ${JSON.stringify(value)}`);
}
