/** Triggers a liveness ping when a server is slow to respond to a non-blocking call. */
import type { Clock } from '../interfaces/index.ts';

/** The duration of a non-blocking call after which the server is pinged, in ms. */
const slowCallMs = 5_000;
/** The timeout of the ping, in ms. */
export const pingTimeoutMs = 5_000;

/** Runs `call`. @param onSlow Called if the call is slow. It should ping the server and handle a failure. */
export async function withSlowCallProbe<T>(
  clock: Clock,
  request: unknown,
  call: () => Promise<T>,
  onSlow: () => void,
): Promise<T> {
  const timer = isBlockingRequest(request) ? undefined : clock.after(slowCallMs, onSlow);
  try {
    return await call();
  } finally {
    timer?.cancel();
  }
}

/** Returns whether a request is a blocking query. */
export function isBlockingRequest(request: unknown): boolean {
  return ((request as { readonly MinQueryIndex?: number } | null)?.MinQueryIndex ?? 0) > 0;
}
