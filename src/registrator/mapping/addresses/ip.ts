/** Classifies the addresses that remote clients cannot connect to. */
import { isLoopback, isUnspecified } from '../../../lib/index.ts';

/** Also accepts `localhost`, because labels and flags can contain host names. */
export function isLoopbackHost(host: string): boolean {
  return isLoopback(host) || host === 'localhost';
}

/** Returns whether the address is a wildcard or loopback, which must never be registered by accident. */
export function isUnusableAddress(address: string): boolean {
  return isUnspecified(address) || isLoopbackHost(address);
}
