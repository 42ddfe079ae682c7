/**
 * Tracks a cache generation for each service on a server. Cached responses are valid until their generation ends, so a
 * write invalidates only the responses about the service that it changes.
 */
import { BoundedMap, type Generation } from '../../base/lib/index.ts';
import { type StateStore, watchKeys } from '../../cluster/state/index.ts';

/** The maximum number of tracked services. Above it, the oldest entry is evicted and its cached responses expire. */
const servicesMax = 16_384;
/**
 * The maximum length of a tracked service name, in characters. It bounds the memory that queries for nonexistent
 * services can use.
 */
const nameLengthMax = 256;

interface TrackedGeneration extends Generation {
  end(): void;
}

export class ServiceCacheGenerations {
  readonly #store: StateStore;
  readonly #byName = new BoundedMap<TrackedGeneration>({
    entriesMax: servicesMax,
    onEvict: (generation) => generation.end(),
  });

  constructor(store: StateStore) {
    this.#store = store;
  }

  /**
   * Returns the service's cache generation, or undefined if the service cannot be tracked. The generation ends when an
   * instance, check or node of the service changes, or when a snapshot is restored.
   * @param usesIndex whether the cached response contains the query index. If it does, a service without instances
   * cannot be tracked, because writes to other services change its index.
   */
  of(service: string, usesIndex: boolean): Generation | undefined {
    if (service.length > nameLengthMax || (usesIndex && !this.#store.hasService(service))) return undefined;
    const key = watchKeys.service(service);
    return this.#byName.get(key) ?? this.#track(key);
  }

  #track(key: string): Generation {
    let isCurrent = true;
    const end = (): void => {
      isCurrent = false;
      cancelWatch();
      this.#byName.delete(key);
    };
    const cancelWatch = this.#store.watch([key], end);
    const generation = { isCurrent: () => isCurrent, end };
    this.#byName.set(key, generation);
    return generation;
  }
}
