/** Classifies the addresses that remote clients cannot connect to. */

/** Returns whether the address is a wildcard, which is not a valid destination. */
export function isUnspecified(address: string): boolean {
  return address === '0.0.0.0' || address === '::' || address === '';
}

export function isLoopback(address: string): boolean {
  return address.startsWith('127.') || address === '::1' || address === 'localhost';
}

/** Returns whether the address is a wildcard or loopback, which must never be registered by accident. */
export function isUnusableAddress(address: string): boolean {
  return isUnspecified(address) || isLoopback(address);
}
