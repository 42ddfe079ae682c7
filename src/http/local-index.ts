import { sleep } from '../interfaces/index.ts';
/**
 * Blocking queries about what only this agent knows. Their index is no log index: it rises when something here has changed
 * and begins anew with the process, so a query blocks only while it is exactly the present one.
 */
import type { Indexed } from '../lib/index.ts';
import type { Api } from './endpoint-context.ts';
import { parseIndex, parseWaitMs } from './read-options.ts';
import type { ApiRequest } from './request.ts';
import type { Header } from './response.ts';

/** Waits are lengthened by up to this part, so that clients which started together do not return together. */
const waitJitterDivisor = 16;

/**
 * Waits while the client knows the present index and its time is not over.
 * @returns the header that tells the index now
 */
export async function newIndex(api: Api, request: ApiRequest, sources: readonly Indexed[]): Promise<Header> {
  const waitMs = parseWaitMs(request);
  const known = parseIndex(request.query.get('index'));
  if (known > 0n && known === BigInt(indexOf(sources))) await change(api, request, sources, waitMs);
  return ['X-Consul-Index', String(indexOf(sources))];
}

/** Each one's rises, so the sum does. */
function indexOf(sources: readonly Indexed[]): number {
  return sources.reduce((sum, { index }) => sum + index, 0) || 1;
}

/** Waits until one of them has something else to tell, or the time is over; rejects when the client goes. */
async function change(
  { options, clock, random }: Api,
  request: ApiRequest,
  sources: readonly Indexed[],
  waitMs: number,
): Promise<void> {
  const { defaultQueryTimeMs, maxQueryTimeMs } = options();
  const limitMs = Math.min(waitMs || defaultQueryTimeMs, maxQueryTimeMs);
  const done = new AbortController();
  const signal = AbortSignal.any([done.signal, request.signal]);
  const ends = [
    sleep(clock, limitMs * (1 + random.next() / waitJitterDivisor), signal),
    ...sources.map((source) => source.changed(source.index, signal)),
  ];
  try {
    await Promise.race(ends);
  } finally {
    done.abort(new Error('answered'));
    await Promise.allSettled(ends);
  }
}
