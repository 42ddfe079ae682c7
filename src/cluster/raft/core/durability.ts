/**
 * Tracks which disk writes are durable. Each write gets a sequence number. A response that depends on a write is held
 * until that write and all earlier ones have completed.
 * The class also tracks the last durable log index. The leader uses that index as its own match index when it computes
 * the commit index.
 */

/**
 * A write in progress. `logEnd` is the last log index that the write makes durable, or undefined if the write does not
 * affect the log.
 */
interface PendingWrite {
  readonly sequence: number;
  logEnd: number | undefined;
}

export class Durability<Deferred> {
  #issued = 0;
  #pending: PendingWrite[] = [];
  readonly #done = new Set<number>();
  #durableIndex: number;
  #deferred: { readonly after: number; readonly item: Deferred }[] = [];

  /** @param durableIndex The last index that is on disk at startup. */
  constructor(durableIndex: number) {
    this.#durableIndex = durableIndex;
  }

  /** Every entry up to this one is on the disk. */
  get durableIndex(): number {
    return this.#durableIndex;
  }

  /** The sequence number of the latest write. */
  get issued(): number {
    return this.#issued;
  }

  /** Whether every write up to `sequence` is on the disk. */
  isDone(sequence: number): boolean {
    const oldest = this.#pending[0];
    return oldest === undefined || oldest.sequence > sequence;
  }

  /** Registers a write that does not affect the log. @returns Its sequence number. */
  issue(): number {
    this.#pending.push({ sequence: ++this.#issued, logEnd: undefined });
    return this.#issued;
  }

  /** Registers an append after which the log ends at `logEnd`. */
  issueAppend(logEnd: number): number {
    this.#pending.push({ sequence: ++this.#issued, logEnd });
    return this.#issued;
  }

  /** Registers a truncation after `logEnd`. The removed entries no longer count as durable. */
  issueTruncate(logEnd: number): number {
    this.#durableIndex = Math.min(this.#durableIndex, logEnd);
    for (const pending of this.#pending) {
      if (pending.logEnd !== undefined) pending.logEnd = Math.min(pending.logEnd, logEnd);
    }
    return this.issueAppend(logEnd);
  }

  /** Registers a write that discards the whole log. A durable snapshot that ends at `index` replaces the log. */
  issueReset(index: number): number {
    const sequence = this.issueTruncate(0);
    this.#pending.at(-1)!.logEnd = index;
    return sequence;
  }

  /** Defers an item until the write `after` and all earlier writes have completed. */
  defer(after: number, item: Deferred): void {
    this.#deferred.push({ after, item });
  }

  /** Marks a write as durable. @returns The deferred items that are now released, oldest first. */
  complete(sequence: number): readonly Deferred[] {
    this.#done.add(sequence);
    while (this.#pending.length > 0 && this.#done.delete(this.#pending[0]!.sequence)) {
      const { logEnd } = this.#pending.shift()!;
      if (logEnd !== undefined) this.#durableIndex = Math.max(this.#durableIndex, logEnd);
    }
    const released = this.#deferred.filter(({ after }) => this.isDone(after));
    this.#deferred = this.#deferred.filter(({ after }) => !this.isDone(after));
    return released.map(({ item }) => item);
  }
}
