/** A map with limits on its entries and their total size. The entry that was set longest ago is evicted first. */

/**
 * The number of entries that one call of `sweep` examines. It exceeds 1 so that entries are examined faster than they
 * are inserted.
 */
const entriesPerSweep = 2;

interface Slot<V> {
  readonly value: V;
  readonly bytes: number;
}

export class BoundedMap<V> {
  readonly #entriesMax: number;
  readonly #bytesMax: number;
  readonly #onEvict: ((value: V) => void) | undefined;
  readonly #slots = new Map<string, Slot<V>>();
  #bytes = 0;
  #sweepCursor: Iterator<[string, Slot<V>]> | undefined;

  /** @param options.onEvict is called for entries that a limit removes, but not for deleted or replaced ones. */
  constructor(options: {
    readonly entriesMax: number;
    readonly bytesMax?: number;
    readonly onEvict?: (value: V) => void;
  }) {
    this.#entriesMax = options.entriesMax;
    this.#bytesMax = options.bytesMax ?? Infinity;
    this.#onEvict = options.onEvict;
  }

  get size(): number {
    return this.#slots.size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get(key: string): V | undefined {
    return this.#slots.get(key)?.value;
  }

  has(key: string): boolean {
    return this.#slots.has(key);
  }

  *entries(): Generator<[string, V]> {
    for (const [key, { value }] of this.#slots) yield [key, value];
  }

  *values(): Generator<V> {
    for (const { value } of this.#slots.values()) yield value;
  }

  /** Stores the value as the newest entry. A value that alone exceeds the size limit is evicted at once. */
  set(key: string, value: V, bytes = 0): void {
    this.delete(key);
    if (bytes > this.#bytesMax) return this.#onEvict?.(value);
    this.#slots.set(key, { value, bytes });
    this.#bytes += bytes;
    while (this.#bytes > this.#bytesMax || this.#slots.size > this.#entriesMax) {
      const [oldestKey, oldest] = this.#slots.entries().next().value!;
      this.delete(oldestKey);
      this.#onEvict?.(oldest.value);
    }
  }

  delete(key: string): void {
    const slot = this.#slots.get(key);
    if (slot === undefined) return;
    this.#slots.delete(key);
    this.#bytes -= slot.bytes;
  }

  clear(): void {
    this.#slots.clear();
    this.#bytes = 0;
    this.#sweepCursor = undefined;
  }

  /**
   * Examines the next few entries and deletes the obsolete ones. Successive calls cycle through the whole map. Call it
   * once per insertion.
   */
  sweep(isObsolete: (value: V) => boolean): void {
    for (let count = 0; count < entriesPerSweep; count++) {
      const next = (this.#sweepCursor ??= this.#slots.entries()).next();
      if (next.done === true) this.#sweepCursor = undefined;
      else if (isObsolete(next.value[1].value)) this.delete(next.value[0]);
    }
  }
}
