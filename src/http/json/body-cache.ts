/** Caches response bodies by the immutable value that they encode. All such caches share one size limit. */
import { CacheBudget } from '../../base/lib/index.ts';
import { Body, type JsonBody } from '../response.ts';

/** The total size of all cached bodies and their compressed forms, in bytes. It holds about 25,000 instances. */
const budget = new CacheBudget(64 * 1024 * 1024);
/** The size of the objects of one cached body, in bytes. */
const bodyOverheadBytes = 512;

export class BodyCache<K extends object> {
  readonly #bodies = budget.createCache<K, Body>((body) => bodyOverheadBytes + body.lengthWithGzip);
  readonly #building = new WeakMap<K, Promise<JsonBody>>();

  /**
   * Returns the cached body for `key`, or builds it.
   * @returns a promise while a large body is being built. Concurrent callers share it.
   */
  bodyOf(key: K, build: () => JsonBody | Promise<JsonBody>): JsonBody | Promise<JsonBody> {
    const known = this.#bodies.get(key) ?? this.#building.get(key);
    if (known !== undefined) return known;
    const body = build();
    if (!(body instanceof Promise)) return this.#store(key, body);
    const stored = body.then((built) => this.#store(key, built)).finally(() => this.#building.delete(key));
    this.#building.set(key, stored);
    return stored;
  }

  #store(key: K, built: JsonBody): JsonBody {
    if (!(built instanceof Body)) return built;
    const body = built.forCache(onCompressed);
    this.#bodies.set(key, body);
    return body;
  }
}

function onCompressed(bytes: number): void {
  budget.charge(bodyOverheadBytes + bytes);
}
