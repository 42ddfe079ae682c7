import { isLoopback, isUnspecified } from './ip.ts';

/**
 * Chooses the address to suggest if DNS listens on all addresses. An agent with `registrator.internal` serves the clients
 * on its container network, and need not publish DNS. Returns undefined if the address of the HTTP API is the best guess.
 */
export function internalDnsHost(isInternal: boolean, bindAddress: string): string | undefined {
  return isInternal && !isUnspecified(bindAddress) && !isLoopback(bindAddress) ? bindAddress : undefined;
}
