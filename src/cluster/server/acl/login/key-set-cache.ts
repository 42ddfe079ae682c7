/**
 * Caches the public keys of a JWT issuer for as long as the issuer's HTTP cache headers allow. Key downloads are
 * rate-limited, whether they succeed or fail, because unauthenticated logins trigger them. While the issuer is down,
 * expired keys are used for a limited time.
 */
import type { Clock } from '../../../../base/interfaces/index.ts';

/** How long keys are cached if the response headers specify no lifetime, in ms. */
const lifetimeMsDefault = 300_000;
/**
 * The minimum and maximum cache lifetime, in ms. The minimum limits the request rate, and the maximum limits how long a
 * key still works after the issuer has removed it.
 */
const lifetimeMsMin = 1_000;
const lifetimeMsMax = 3_600_000;
/** How long expired keys are used while requests fail, in ms. */
const staleMsMax = 3_600_000;
/**
 * The minimum interval between requests for keys, in ms. It applies after a failed request and when a token was signed
 * with an unknown key.
 */
const retryMsMin = 5_000;

export type ResponseHeaders = Readonly<Record<string, string | undefined>>;

export interface FetchedKeys<Keys> {
  readonly keys: Keys;
  readonly headers: ResponseHeaders;
}

export class KeySetCache<Keys> {
  readonly #clock: Clock;
  readonly #fetch: () => Promise<FetchedKeys<Keys>>;
  #cached: { readonly keys: Keys; readonly expiresMs: number } | undefined;
  /** The latest request. Callers share its result, including a failure, until the next request is allowed. */
  #request: Promise<Keys> | undefined;
  /** When the latest request ended. It is Infinity while the request is in flight. */
  #endedMs = Infinity;
  #hasFailed = false;

  constructor(clock: Clock, fetch: () => Promise<FetchedKeys<Keys>>) {
    this.#clock = clock;
    this.#fetch = fetch;
  }

  /** Returns the cached keys, and fetches them first if they have expired. */
  async current(): Promise<Keys> {
    const cached = this.#cached;
    if (cached !== undefined && this.#clock.monotonicMs() < cached.expiresMs) return cached.keys;
    try {
      return await this.#fetchUnlessWithin(this.#hasFailed ? retryMsMin : 0);
    } catch (error) {
      if (cached !== undefined && this.#clock.monotonicMs() < cached.expiresMs + staleMsMax) return cached.keys;
      throw error;
    }
  }

  /**
   * Fetches the keys again even if they have not expired. It is used when a token matches none of them, because the
   * issuer may have added a key.
   */
  refreshed(): Promise<Keys> {
    return this.#fetchUnlessWithin(retryMsMin);
  }

  #fetchUnlessWithin(intervalMs: number): Promise<Keys> {
    if (this.#request === undefined || this.#clock.monotonicMs() - this.#endedMs >= intervalMs) {
      this.#request = this.#fetchNow();
    }
    return this.#request;
  }

  async #fetchNow(): Promise<Keys> {
    this.#endedMs = Infinity;
    this.#hasFailed = true;
    try {
      const { keys, headers } = await this.#fetch();
      const lifetimeMs = Math.min(Math.max(freshnessMs(headers, this.#clock.wallMs()), lifetimeMsMin), lifetimeMsMax);
      this.#cached = { keys, expiresMs: this.#clock.monotonicMs() + lifetimeMs };
      this.#hasFailed = false;
      return keys;
    } finally {
      this.#endedMs = this.#clock.monotonicMs();
    }
  }
}

/** Returns how much longer a response is fresh (RFC 9111 §4.2). An invalid lifetime means that it has expired. */
function freshnessMs(headers: ResponseHeaders, nowMs: number): number {
  const directives = (headers['cache-control'] ?? '').split(',').map((text) => text.trim().toLowerCase());
  if (directives.includes('no-store') || directives.includes('no-cache')) return 0;
  const ageMs = Math.max(0, Number(headers['age']) * 1000) || 0;
  const maxAge = directives.find((text) => text.startsWith('max-age='))?.slice('max-age='.length);
  if (maxAge !== undefined) return Number(maxAge.replaceAll('"', '')) * 1000 - ageMs || 0;
  const { expires, date = '' } = headers;
  return expires === undefined ? lifetimeMsDefault : Date.parse(expires) - (Date.parse(date) || nowMs) - ageMs || 0;
}
