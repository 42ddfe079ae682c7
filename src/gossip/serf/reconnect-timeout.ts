/** Reads the reconnect timeout that a member advertises for itself, as agents of Consul 1.9 and later do. */
import { GoDurationError, parseGoDurationMs } from '../../codec/index.ts';
import type { Member } from '../../model/index.ts';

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
