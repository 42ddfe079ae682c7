/** Kinds of addresses that matter to whoever wants to connect. */

/** Addresses that mean "any", never a place to connect to. */
export function isUnspecified(address: string): boolean {
  return address === '0.0.0.0' || address === '::' || address === '';
}

export function isLoopback(address: string): boolean {
  return address.startsWith('127.') || address === '::1' || address === 'localhost';
}

/** What must never be registered by accident. */
export function isUnusableAddress(address: string): boolean {
  return isUnspecified(address) || isLoopback(address);
}
