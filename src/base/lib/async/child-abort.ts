/**
 * Runs `work` with a controller of its own, which also aborts when `signal` does. Unlike with `AbortSignal.any`,
 * nothing of the call remains in `signal` afterwards, which may live for months.
 */
export async function withChildAbort<T>(
  signal: AbortSignal | undefined,
  work: (child: AbortController) => Promise<T>,
): Promise<T> {
  const child = new AbortController();
  const abort = (): void => child.abort(signal?.reason);
  if (signal?.aborted === true) abort();
  signal?.addEventListener('abort', abort);
  try {
    return await work(child);
  } finally {
    signal?.removeEventListener('abort', abort);
  }
}
