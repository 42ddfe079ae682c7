/** Patience with one server: who is silent for long without a reason is asked whether it is there at all. */
import type { Clock } from '../interfaces/index.ts';

/** A server that takes longer for a call that does not wait for a change is asked (ms). */
const patienceMs = 5_000;
/** How long a server has to say that it is there (ms). */
export const pingTimeoutMs = 5_000;

/** Waits for the answer to `request`. @param ask looks whether the server is there; what to do if not is the caller's. */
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

/** Whether a call waits for a change. */
export function waits(request: unknown): boolean {
  return ((request as { readonly MinQueryIndex?: number } | null)?.MinQueryIndex ?? 0) > 0;
}
