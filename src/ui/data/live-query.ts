/**
 * Live queries for the UI. All components that use the same URL share one request. Endpoints that support it are
 * watched with blocking queries, and the others are polled. A hidden tab sends no requests. If the agent is
 * unreachable, the last response is kept along with the time of the first failure.
 */
import { effect, type Signal, signal } from '@preact/signals';
import { useEffect, useMemo } from 'preact/hooks';
import { ask, RefusedError, token, withQuery } from './api.ts';

/** The wait of a blocking query, in seconds. Proxies often close idle connections after a minute. */
const waitS = 50;
/** The minimum delay between queries, in ms, so that a busy cluster does not cause constant rendering. */
const restMs = 300;
/** The polling interval for endpoints without blocking queries, in ms. */
const pollMs = 10_000;
/**
 * The polling interval for data that rarely changes, in ms. It keeps the load of 50 open pages on an agent negligible.
 */
const settledMs = 60_000;
const settledPaths: readonly string[] = ['/v1/agent/self', '/v1/catalog/datacenters'];
/** The initial and the maximum backoff after a failure, in ms. */
const retryFirstMs = 500;
const retryMaxMs = 8_000;
/** The retry delay after a 4xx response, in ms. The permission may have been granted in the meantime. */
const refusedMs = 10_000;

export interface Live<T> {
  readonly data?: T;
  /** The agent's error response. If it is set, there is no data. */
  readonly refused?: RefusedError;
  /** The wall-clock time since which the agent has been unreachable, in ms. */
  readonly lostSince?: number;
}

class Feed {
  readonly live: Signal<Live<unknown>> = signal({});
  readonly #path: string;
  readonly #parse: (text: string) => unknown;
  #users = 0;
  #run: AbortController | undefined;
  #wake: () => void = () => undefined;

  constructor(path: string, parse: (text: string) => unknown) {
    this.#path = path;
    this.#parse = parse;
  }

  get isUsed(): boolean {
    return this.#users > 0;
  }

  use(): () => void {
    this.#users++;
    this.look();
    return () => {
      this.#users--;
      // The query is stopped after a delay, because users often return to a page immediately.
      setTimeout(() => this.look(), restMs);
    };
  }

  /** Starts or stops the query, depending on the tab's visibility and the number of subscribers. */
  look(): void {
    const isWanted = this.#users > 0 && !document.hidden;
    if (isWanted && this.#run === undefined) {
      this.#run = new AbortController();
      void this.#ask(this.#run.signal);
    } else if (!isWanted) this.#end();
  }

  /** Discards the data and queries again, for example after the token changes. */
  restart(): void {
    this.#end();
    this.live.value = {};
    this.look();
  }

  /**
   * Queries again immediately and keeps the current data meanwhile. It detects changes that do not wake a blocking
   * query.
   */
  renew(): void {
    if (this.live.peek().data === undefined) return;
    this.#end();
    this.look();
  }

  /** Skips the rest of the delay before the next query. */
  refresh(): void {
    this.#wake();
  }

  #end(): void {
    this.#run?.abort();
    this.#run = undefined;
  }

  async #ask(abort: AbortSignal): Promise<void> {
    let index = 0;
    let retryMs = retryFirstMs;
    while (!abort.aborted) {
      let pauseMs = restMs;
      try {
        const path = index > 0 ? withQuery(withQuery(this.#path, 'index', index), 'wait', `${waitS}s`) : this.#path;
        const reply = await ask(path, { signal: abort });
        this.live.value = { data: this.#parse(reply.text) };
        retryMs = retryFirstMs;
        // An index that went backwards means that the agent restarted, so the next query does not block.
        index = reply.index < index ? 0 : reply.index;
        if (reply.index === 0) pauseMs = settledPaths.includes(this.#path) ? settledMs : pollMs;
      } catch (error) {
        if (abort.aborted) return;
        index = 0;
        if (error instanceof RefusedError && error.status < 500) {
          this.live.value = { refused: error };
          pauseMs = refusedMs;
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

const feeds = new Map<string, Feed>();
/** The maximum number of cached queries. Their last responses let a revisited page render immediately. */
const feedsMax = 60;

function feedOf(path: string, parse: (text: string) => unknown): Feed {
  let feed = feeds.get(path);
  if (feed === undefined) {
    feed = new Feed(path, parse);
    feeds.set(path, feed);
    if (feeds.size > feedsMax) {
      const idle = [...feeds].find(([, { isUsed }]) => !isUsed);
      if (idle !== undefined) feeds.delete(idle[0]);
    }
  }
  return feed;
}

document.addEventListener('visibilitychange', () => {
  for (const feed of feeds.values()) feed.look();
});
let lastToken = token.peek();
effect(() => {
  if (token.value === lastToken) return;
  lastToken = token.value;
  for (const feed of feeds.values()) feed.restart();
});

/** Returns the current response and re-renders the component for each new one. Without a path, no request is sent. */
export function useLive<T>(
  path: string | undefined,
  parse: (text: string) => unknown = JSON.parse,
): Live<T> & { refresh(): void; readonly renew: () => void } {
  const feed = useMemo(() => (path ? feedOf(path, parse) : undefined), [path]);
  useEffect(() => feed?.use(), [feed]);
  return { ...(feed?.live.value as Live<T> | undefined), refresh: () => feed?.refresh(), renew: () => feed?.renew() };
}

/** Refreshes the query for `path`, for example after a write from this page. */
export function refresh(path: string): void {
  feeds.get(path)?.refresh();
}
