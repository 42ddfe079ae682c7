/**
 * Implements blocking queries on this agent's local state. The index is a local change counter, not a Raft index. The
 * counter resets when the process restarts, so a query returns whenever the counter differs from the client's index,
 * even if it is lower.
 */
import { sleep } from '../../base/interfaces/index.ts';
import type { Indexed } from '../../base/lib/index.ts';
import type { EndpointContext } from '../endpoint-context.ts';
import { parseIndex, parseWaitMs } from '../read-options.ts';
import type { ApiRequest } from '../request.ts';
import type { Header } from '../response.ts';

/** Jitter adds up to 1/16 of the wait time, so that clients that started together do not time out together. */
const waitJitterDivisor = 16;

/**
 * Blocks while the requested index is current and the wait time has not expired.
 * @returns the `X-Consul-Index` header with the current index.
 */
export async function waitForLocalIndex(
  api: EndpointContext,
  request: ApiRequest,
  sources: readonly Indexed[],
): Promise<Header> {
  const waitMs = parseWaitMs(request);
  const requestedIndex = parseIndex(request.query.get('index'));
  if (requestedIndex > 0n && requestedIndex === BigInt(indexOf(sources)))
    await waitForChange(api, request, sources, waitMs);
  return ['X-Consul-Index', String(indexOf(sources))];
}

/** Blocks until the wait time expires, for data that never changes. Rejects if the client disconnects. */
export function waitForTimeout(api: EndpointContext, request: ApiRequest): Promise<void> {
  return waitForChange(api, request, [], parseWaitMs(request));
}

/**
 * Combines the indexes of several sources into one by adding them. Each index only increases, so any change increases
 * the sum.
 */
function indexOf(sources: readonly Indexed[]): number {
  return sources.reduce((sum, { index }) => sum + index, 0) || 1;
}

/** Waits until a source changes or the wait time expires. Rejects if the client disconnects. */
async function waitForChange(
  { options, clock, random }: EndpointContext,
  request: ApiRequest,
  sources: readonly Indexed[],
  waitMs: number,
): Promise<void> {
  const { defaultQueryTimeMs, maxQueryTimeMs } = options();
  const limitMs = Math.min(waitMs || defaultQueryTimeMs, maxQueryTimeMs);
  const done = new AbortController();
  const signal = AbortSignal.any([done.signal, request.signal]);
  const waits = [
    sleep(clock, limitMs * (1 + random.next() / waitJitterDivisor), signal),
    ...sources.map((source) => source.changed(source.index, signal)),
  ];
  try {
    await Promise.race(waits);
  } finally {
    done.abort(new Error('answered'));
    await Promise.allSettled(waits);
  }
}
