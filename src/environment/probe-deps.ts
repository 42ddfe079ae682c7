/** Defines the dependencies of the probes and their shared timeout helper. */
import { type Clock, type DockerEngine, sleep } from '../interfaces/index.ts';
import type { InterfaceAddress } from '../model/index.ts';

/** Sends one HTTP request without a proxy. Rejects if there is no response or `signal` aborts. */
export type HttpRequest = (request: {
  readonly method: 'GET' | 'PUT' | 'POST';
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
  readonly signal: AbortSignal;
}) => Promise<{
  readonly status: number;
  /** Header names are in lower case. */
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly body: string;
}>;

export interface ProbeDeps {
  readonly clock: Clock;
  /** Returns the text of a file, or undefined if it is missing or unreadable. */
  readonly readFile: (path: string) => Promise<string | undefined>;
  readonly fileExists: (path: string) => Promise<boolean>;
  readonly http: HttpRequest;
  /** Null if no engine is configured. */
  readonly docker: DockerEngine | null;
  readonly interfaces: () => readonly InterfaceAddress[];
  readonly hostname: () => string;
  /** The process environment. */
  readonly variables: Readonly<Record<string, string | undefined>>;
}

/** A probe timed out. A retry may succeed. */
export class ProbeTimeoutError extends Error {}

/**
 * Runs `work` with a signal that aborts after `limitMs` or when `outer` aborts. Rejects at that point even if `work`
 * ignores the signal.
 */
export async function within<T>(
  clock: Clock,
  limitMs: number,
  outer: AbortSignal,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const done = new AbortController();
  const limit = new AbortController();
  const signal = AbortSignal.any([outer, limit.signal]);
  const expired = sleep(clock, limitMs, AbortSignal.any([outer, done.signal])).then(() => {
    const error = new ProbeTimeoutError(`no answer within ${limitMs} ms`);
    limit.abort(error);
    throw error;
  });
  try {
    return await Promise.race([work(signal), expired]);
  } finally {
    done.abort(new Error('done'));
    expired.catch(() => {});
  }
}
