/**
 * Runs `work` with a controller of its own, which also aborts when `signal` does. On Node.js 20, `AbortSignal.any`
 * would leave a reference in `signal` for each call, so a watch that runs for months would grow without limit.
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
