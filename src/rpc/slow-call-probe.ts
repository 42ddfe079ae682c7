/** Triggers a liveness ping when a server is slow to respond to a non-blocking call. */
import type { Clock } from '../interfaces/index.ts';

/** The duration of a non-blocking call after which the server is pinged, in ms. */
const patienceMs = 5_000;
/** The timeout of the ping, in ms. */
export const pingTimeoutMs = 5_000;

/** Runs `call`. @param onSlow Called if the call is slow. It should ping the server and handle a failure. */
export async function patiently<T>(
  clock: Clock,
  request: unknown,
  call: () => Promise<T>,
  ask: () => void,
): Promise<T> {
  const patience = waits(request) ? undefined : clock.after(patienceMs, ask);
  try {
    return await call();
  } finally {
    patience?.cancel();
  }
}

/** Returns whether a request is a blocking query. */
export function waits(request: unknown): boolean {
  return ((request as { readonly MinQueryIndex?: number } | null)?.MinQueryIndex ?? 0) > 0;
}
