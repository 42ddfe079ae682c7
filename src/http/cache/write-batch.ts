/** Batches the cached responses of one event loop iteration and writes them at its end, as response-writer.ts does. */
import type { Clock, Metrics } from '../../base/interfaces/index.ts';
import type { CacheEntry, ResponseCache } from './response-cache.ts';

/** The metric with which the server counts incoming queries. */
export const queryCounter: readonly string[] = ['rpc', 'query'];

export interface BatchedConnection {
  /** Whether a cached response is queued but not yet written. */
  hasQueuedResponse: boolean;
  respond(bytes: Buffer): void;
}

interface Deps {
  readonly cache: ResponseCache;
  readonly clock: Clock;
  readonly metrics: Metrics;
}

export class WriteBatch {
  readonly #deps: Deps;
  #ready: { readonly connection: BatchedConnection; readonly entry: CacheEntry }[] = [];
  #startedMs = 0;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  push(connection: BatchedConnection, entry: CacheEntry): void {
    connection.hasQueuedResponse = true;
    if (this.#ready.push({ connection, entry }) > 1) return;
    this.#startedMs = this.#deps.clock.monotonicMs();
    setImmediate(this.flush);
  }

  readonly flush = (): void => {
    const ready = this.#ready;
    if (ready.length === 0) return;
    this.#ready = [];
    const { cache, clock, metrics } = this.#deps;
    const tookMs = clock.monotonicMs() - this.#startedMs;
    let queries = 0;
    for (const { connection, entry } of ready) {
      if (entry.isServerQuery) queries++;
      metrics.sample(entry.metric, tookMs);
      connection.hasQueuedResponse = false;
      connection.respond(cache.bytesOf(entry));
    }
    if (queries > 0) metrics.count(queryCounter, queries);
  };
}
