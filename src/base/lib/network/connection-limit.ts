/**
 * Limits connections per address and in total. A new connection is always admitted, and an old one is evicted instead.
 * Idle connections therefore cannot lock out other clients, nor other agents behind the same NAT address.
 */

interface Entry {
  readonly onEvicted: () => void;
}

export class ConnectionLimit {
  readonly #limits: { readonly total: number; readonly perAddress: number };
  /** The connections of each address, oldest first. */
  readonly #byAddress = new Map<string, Set<Entry>>();
  #count = 0;

  constructor(limits: { readonly total: number; readonly perAddress: number }) {
    this.#limits = limits;
  }

  /**
   * Counts a connection. At a limit, it evicts the oldest connection of the address that has the most.
   * @param onEvicted must close the connection.
   * @returns a function that stops counting the connection. Calling it again has no effect.
   */
  admit(address: string, onEvicted: () => void): () => void {
    if ((this.#byAddress.get(address)?.size ?? 0) >= this.#limits.perAddress) this.evictOldest(address);
    else if (this.#count >= this.#limits.total) this.evictOldest(this.#addressWithMost());
    const entry: Entry = { onEvicted };
    this.#byAddress.set(address, (this.#byAddress.get(address) ?? new Set<Entry>()).add(entry));
    this.#count++;
    return () => this.#release(address, entry);
  }

  #addressWithMost(): string {
    let most = { address: '', count: 0 };
    for (const [address, { size }] of this.#byAddress) if (size > most.count) most = { address, count: size };
    return most.address;
  }

  /** @returns false if the address has no connection. */
  evictOldest(address: string): boolean {
    const [oldest] = this.#byAddress.get(address) ?? [];
    if (oldest === undefined) return false;
    this.#release(address, oldest);
    oldest.onEvicted();
    return true;
  }

  #release(address: string, entry: Entry): void {
    const entries = this.#byAddress.get(address);
    if (entries?.delete(entry) !== true) return;
    this.#count--;
    if (entries.size === 0) this.#byAddress.delete(address);
  }
}
