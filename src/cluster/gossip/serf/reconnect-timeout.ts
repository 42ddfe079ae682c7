/**
 * Reads the reconnect timeout from a member's tags. The timeout is how long the cluster remembers the member after it
 * has failed or left. Agents of Consul 1.9 and later can set it.
 */
import { GoDurationError, parseGoDurationMs } from '../../../base/codec/index.ts';
import type { Member } from '../../../base/model/index.ts';

export const reconnectTimeoutTag = 'rc_tm';

/** Returns undefined if the tag is missing or is not a positive duration. */
export function advertisedReconnectTimeoutMs({ Tags }: Member): number | undefined {
  const text = Tags[reconnectTimeoutTag];
  if (text === undefined) return undefined;
  try {
    const timeoutMs = parseGoDurationMs(text);
    return timeoutMs > 0 ? timeoutMs : undefined;
  } catch (error) {
    if (error instanceof GoDurationError) return undefined;
    throw error;
  }
}
