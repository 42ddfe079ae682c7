/**
 * Live queries for the UI. All components that use the same URL share one request. Endpoints that support it are
 * watched with blocking queries, and the others are polled. A hidden tab sends no requests. If the agent is
 * unreachable, the last response is kept along with the time of the first failure.
 */
import { effect, type Signal, signal } from '@preact/signals';
import { useEffect, useMemo } from 'preact/hooks';
import { apiRequest, ApiError, token, withQuery } from './api.ts';

/**
 * The `wait` parameter of blocking queries, in seconds. It is under a minute, because proxies often close idle
 * connections after that time.
 */
const waitS = 50;
/** The minimum delay between queries, in ms, so that a busy cluster does not cause constant rendering. */
const minDelayMs = 300;
/** The polling interval for endpoints without blocking queries, in ms. */
const pollMs = 10_000;
/**
 * The endpoints with another polling interval, in ms. Data that rarely changes is polled slowly, which keeps the load of
 * 50 open pages on an agent negligible. Problems are cheap to read and must appear promptly.
 */
const pollMsByPath: ReadonlyMap<string, number> = new Map([
  ['/v1/agent/self', 60_000],
  ['/v1/catalog/datacenters', 60_000],
  ['/v1/agent/problems', 5_000],
]);
/** The initial and the maximum backoff after a failure, in ms. */
const retryFirstMs = 500;
const retryMaxMs = 8_000;
/** The retry delay after a 4xx response, in ms. The permission may have been granted in the meantime. */
const errorRetryMs = 10_000;

export interface Live<T> {
  readonly data?: T;
  /** The agent's error response. If it is set, there is no data. */
  readonly error?: ApiError;
  /** The wall-clock time since which the agent has been unreachable, in ms. */
  readonly lostSince?: number;
}

class LiveQuery {
  readonly live: Signal<Live<unknown>> = signal({});
  readonly #path: string;
  readonly #parse: (text: string) => unknown;
  #subscribers = 0;
  #run: AbortController | undefined;
  #wake: () => void = () => undefined;

  constructor(path: string, parse: (text: string) => unknown) {
    this.#path = path;
    this.#parse = parse;
  }

  get isUsed(): boolean {
    return this.#subscribers > 0;
  }

  subscribe(): () => void {
    this.#subscribers++;
    this.updateRunning();
    return () => {
      this.#subscribers--;
      // The query is stopped after a delay, because users often return to a page immediately.
      setTimeout(() => this.updateRunning(), minDelayMs);
    };
  }

  /** Starts or stops the query, depending on the tab's visibility and the number of subscribers. */
  updateRunning(): void {
    const isWanted = this.#subscribers > 0 && !document.hidden;
    if (isWanted && this.#run === undefined) {
      this.#run = new AbortController();
      void this.#runQueries(this.#run.signal);
    } else if (!isWanted) this.#stop();
  }

  /** Discards the data and queries again, for example after the token changes. */
  restart(): void {
    this.#stop();
    this.live.value = {};
    this.updateRunning();
  }

  /**
   * Queries again immediately and keeps the current data meanwhile. It detects changes that do not wake a blocking
   * query.
   */
  refetch(): void {
    if (this.live.peek().data === undefined) return;
    this.#stop();
    this.updateRunning();
  }

  /** Skips the rest of the delay before the next query. */
  refresh(): void {
    this.#wake();
  }

  #stop(): void {
    this.#run?.abort();
    this.#run = undefined;
  }

  async #runQueries(abort: AbortSignal): Promise<void> {
    let index = 0;
    let retryMs = retryFirstMs;
    while (!abort.aborted) {
      let pauseMs = minDelayMs;
      try {
        const path = index > 0 ? withQuery(withQuery(this.#path, 'index', index), 'wait', `${waitS}s`) : this.#path;
        const response = await apiRequest(path, { signal: abort });
        this.live.value = { data: this.#parse(response.text) };
        retryMs = retryFirstMs;
        // An index that went backwards means that the agent restarted. It is reset to 0, so that the next query does
        // not block.
        index = response.index < index ? 0 : response.index;
        if (response.index === 0) pauseMs = pollMsByPath.get(this.#path) ?? pollMs;
      } catch (error) {
        if (abort.aborted) return;
        index = 0;
        if (error instanceof ApiError && error.status < 500) {
          this.live.value = { error };
          pauseMs = errorRetryMs;
        } else {
          const { data, lostSince = Date.now() } = this.live.value;
          this.live.value = { ...(data === undefined ? {} : { data }), lostSince };
          pauseMs = retryMs;
          retryMs = Math.min(retryMs * 2, retryMaxMs);
        }
      }
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
        setTimeout(resolve, pauseMs);
        abort.addEventListener('abort', () => resolve(), { once: true });
      });
    }
  }
}

const queries = new Map<string, LiveQuery>();
/** The maximum number of cached queries. Their last responses let a revisited page render immediately. */
const cachedQueriesMax = 60;

function queryFor(path: string, parse: (text: string) => unknown): LiveQuery {
  let query = queries.get(path);
  if (query === undefined) {
    query = new LiveQuery(path, parse);
    queries.set(path, query);
    if (queries.size > cachedQueriesMax) {
      const idle = [...queries].find(([, { isUsed }]) => !isUsed);
      if (idle !== undefined) queries.delete(idle[0]);
    }
  }
  return query;
}

document.addEventListener('visibilitychange', () => {
  for (const query of queries.values()) query.updateRunning();
});
let lastToken = token.peek();
effect(() => {
  if (token.value === lastToken) return;
  lastToken = token.value;
  for (const query of queries.values()) query.restart();
});

/** Returns the current response and re-renders the component for each new one. Without a path, no request is sent. */
export function useLive<T>(
  path: string | undefined,
  parse: (text: string) => unknown = JSON.parse,
): Live<T> & { refresh(): void; readonly refetch: () => void } {
  const query = useMemo(() => (path ? queryFor(path, parse) : undefined), [path]);
  useEffect(() => query?.subscribe(), [query]);
  return {
    ...(query?.live.value as Live<T> | undefined),
    refresh: () => query?.refresh(),
    refetch: () => query?.refetch(),
  };
}

/** Refreshes the query for `path`, for example after a write from this page. */
export function refresh(path: string): void {
  queries.get(path)?.refresh();
}
