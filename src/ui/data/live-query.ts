/**
 * Live answers: one request an address, shared by all who show it. What the agent can wait for is asked as a blocking
 * query, the rest from time to time. A hidden tab asks nothing. An answer that stays away leaves the last one standing,
 * with the time since when it is old.
 */
import { effect, type Signal, signal } from '@preact/signals';
import { useEffect, useMemo } from 'preact/hooks';
import { ask, RefusedError, token, withQuery } from './api.ts';

/** One wait; proxies cut idle connections after a minute, s. */
const waitS = 50;
/** Between two answers, so that a busy cluster does not keep the page drawing, ms. */
const restMs = 300;
/** What cannot be waited for is asked this often, ms. */
const pollMs = 10_000;
/** What hardly changes while a page is open is asked this often: fifty pages shall cost an agent next to nothing, ms. */
const settledMs = 60_000;
const settledPaths: readonly string[] = ['/v1/agent/self', '/v1/catalog/datacenters'];
/** After a failure, ms: first and longest pause. */
const retryFirstMs = 500;
const retryMaxMs = 8_000;
/** Asked again after a refusal: somebody may have given the right meanwhile, ms. */
const refusedMs = 10_000;

export interface Live<T> {
  readonly data?: T;
  /** The agent refuses; there is no data then. */
  readonly refused?: RefusedError;
  /** Wall time since when the agent does not answer, ms. */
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
      // Whoever leaves a page often comes back to it at once.
      setTimeout(() => this.look(), restMs);
    };
  }

  /** Begins or ends asking, as tab and users have it. */
  look(): void {
    const isWanted = this.#users > 0 && !document.hidden;
    if (isWanted && this.#run === undefined) {
      this.#run = new AbortController();
      void this.#ask(this.#run.signal);
    } else if (!isWanted) this.#end();
  }

  /** Asks anew, as with another token. */
  restart(): void {
    this.#end();
    this.live.value = {};
    this.look();
  }

  /** Asks at once, for news that wakes no waiting query; the last answer stands meanwhile. */
  renew(): void {
    if (this.live.peek().data === undefined) return;
    this.#end();
    this.look();
  }

  /** Ends the pause before the next question. */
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
        // An index that went back belongs to another life of the agent: the next question waits for nothing.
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
/** Feeds kept with their last answer, so that a page one comes back to is there at once. */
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

/** The present answer; the component is drawn again with each new one. Without a path nothing is asked. */
export function useLive<T>(
  path: string | undefined,
  parse: (text: string) => unknown = JSON.parse,
): Live<T> & { refresh(): void; readonly renew: () => void } {
  const feed = useMemo(() => (path ? feedOf(path, parse) : undefined), [path]);
  useEffect(() => feed?.use(), [feed]);
  return { ...(feed?.live.value as Live<T> | undefined), refresh: () => feed?.refresh(), renew: () => feed?.renew() };
}

/** Asks once more for what is shown at `path`, as after a change of one's own. */
export function refresh(path: string): void {
  feeds.get(path)?.refresh();
}
