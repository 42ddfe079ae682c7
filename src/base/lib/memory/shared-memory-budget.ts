/**
 * A memory budget that all clients share. When it is exceeded, the client that holds the most loses its oldest
 * reservation. A client that fills the budget therefore cannot lock out other clients, nor newer requests from its own
 * address.
 */

export interface Reservation {
  /** Sets the reserved size. This may evict any reservation, including this one. Zero releases the reservation. */
  resize(bytes: number): void;
}

interface Entry {
  readonly client: string;
  readonly onEvicted: () => void;
  bytes: number;
}

interface Account {
  bytes: number;
  /** The client's reservations, oldest first. */
  readonly entries: Set<Entry>;
}

export class SharedMemoryBudget {
  readonly #bytesMax: () => number;
  readonly #accounts = new Map<string, Account>();
  #bytes = 0;

  constructor(bytesMax: () => number) {
    this.#bytesMax = bytesMax;
  }

  get bytesMax(): number {
    return this.#bytesMax();
  }

  /** @param onEvicted must drop the data. The reservation is already released when it is called. */
  reserve(client: string, onEvicted: () => void): Reservation {
    const entry: Entry = { client, onEvicted, bytes: 0 };
    return {
      resize: (bytes) => {
        if (bytes === entry.bytes) return;
        this.#set(entry, bytes);
        while (this.#bytes > this.#bytesMax()) this.#evictOne();
      },
    };
  }

  #set(entry: Entry, bytes: number): void {
    const account = this.#accounts.get(entry.client) ?? { bytes: 0, entries: new Set() };
    account.bytes += bytes - entry.bytes;
    this.#bytes += bytes - entry.bytes;
    entry.bytes = bytes;
    if (bytes > 0) account.entries.add(entry);
    else account.entries.delete(entry);
    if (account.entries.size > 0) this.#accounts.set(entry.client, account);
    else this.#accounts.delete(entry.client);
  }

  #evictOne(): void {
    const largest = [...this.#accounts.values()].reduce((a, b) => (b.bytes > a.bytes ? b : a));
    const [oldest] = largest.entries;
    this.#set(oldest!, 0);
    oldest!.onEvicted();
  }
}
