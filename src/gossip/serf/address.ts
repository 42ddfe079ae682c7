/** Converts the addresses in Serf messages to endpoints. */
import type { Endpoint } from '../../interfaces/index.ts';
import { addressTextOf, isAddress } from '../memberlist/wire/address.ts';

/** Returns null if the address or port is invalid. */
export function toEndpoint(bytes: Uint8Array | null, port: number): Endpoint | null {
  if (bytes === null || !isAddress(bytes) || port === 0) return null;
  return { address: addressTextOf(bytes), port };
}
