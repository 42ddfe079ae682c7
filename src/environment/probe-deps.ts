/** Defines the dependencies of the probes and their shared timeout helper. */
import { type Clock, type DockerEngine, withTimeout } from '../interfaces/index.ts';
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

/** Runs `work` with {@link withTimeout}, and rejects with a {@link ProbeTimeoutError} on timeout. */
export function withProbeTimeout<T>(
  clock: Clock,
  limitMs: number,
  signal: AbortSignal,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  return withTimeout(clock, limitMs, () => new ProbeTimeoutError(`no response within ${limitMs} ms`), signal, work);
}
