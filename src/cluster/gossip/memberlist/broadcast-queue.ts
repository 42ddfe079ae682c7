/**
 * A transmit-limited broadcast queue. Each message is sent a number of times that grows with the logarithm of the pool
 * size and is then dropped. Messages with the fewest transmissions are sent first. Among those, the longest message
 * that still fits is chosen, so that packets are full.
 */
import { retransmitLimit } from './scaling-formulas.ts';

export interface BroadcastOptions {
  /** A newer message with the same name replaces this one. memberlist uses the name of the affected node. */
  readonly name?: string;
  /** Called once, when the message reaches its transmit limit, is replaced or is dropped. */
  readonly onFinished?: () => void;
}

interface Entry {
  readonly message: Uint8Array;
  readonly name: string | undefined;
  readonly onFinished: (() => void) | undefined;
  /** Increases with every queued message. */
  readonly id: number;
  transmits: number;
}

export interface BroadcastQueueOptions {
  readonly retransmitMultiplier: number;
  /** Returns the pool size for the retransmit limit. It is called on each `take`. */
  readonly memberCount: () => number;
  /** The maximum queue length. On overflow, the messages with the most transmissions are dropped, oldest first. */
  readonly lengthMax: number;
  /** Called for each queued message. It must wake the gossip ticker, which sleeps while all queues are empty. */
  readonly onQueued: () => void;
}

export class BroadcastQueue {
  readonly #retransmitMultiplier: number;
  readonly #memberCount: () => number;
  readonly #lengthMax: number;
  readonly #onQueued: () => void;
  /**
   * `#tiers[n]` lists the entries that have been sent `n` times. Each tier is sorted longest first, then newest first.
   */
  readonly #tiers: Entry[][] = [];
  readonly #named = new Map<string, Entry>();
  #length = 0;
  #nextId = 1;

  constructor(options: BroadcastQueueOptions) {
    this.#retransmitMultiplier = options.retransmitMultiplier;
    this.#memberCount = options.memberCount;
    this.#lengthMax = options.lengthMax;
    this.#onQueued = options.onQueued;
  }

  get length(): number {
    return this.#length;
  }

  /** Queues a copy of a non-empty message. A slice would keep its whole buffer in memory while it waits. */
  queue(message: Uint8Array, options: BroadcastOptions = {}): void {
    const { name, onFinished } = options;
    if (name !== undefined) {
      const replaced = this.#named.get(name);
      if (replaced !== undefined) {
        this.#remove(replaced);
        replaced.onFinished?.();
      }
    }
    const entry: Entry = { message: new Uint8Array(message), name, onFinished, id: this.#nextId++, transmits: 0 };
    if (name !== undefined) this.#named.set(name, entry);
    this.#insert(entry);
    if (this.#length > this.#lengthMax) this.prune(this.#lengthMax);
    this.#onQueued();
  }

  /**
   * Returns the messages for one packet and counts them as sent. Their total size, with `overhead` bytes per message,
   * is at most `limit`.
   */
  take(overhead: number, limit: number): Uint8Array[] {
    const taken: Uint8Array[] = [];
    if (this.#length === 0) return taken;
    const transmitLimit = retransmitLimit(this.#retransmitMultiplier, this.#memberCount());
    const requeued: Entry[] = [];
    const finished: Entry[] = [];
    let free = limit;
    for (const tier of this.#tiers) {
      for (let at = firstFitting(tier, 0, free - overhead); at < tier.length;) {
        // The tier is sorted longest first, so the following entries usually fit too. The loop collects all consecutive
        // entries that fit and removes them in one splice.
        let end = at;
        for (; end < tier.length && tier[end]!.message.length + overhead <= free; end++) {
          const entry = tier[end]!;
          taken.push(entry.message);
          free -= entry.message.length + overhead;
          entry.transmits++;
          (entry.transmits >= transmitLimit ? finished : requeued).push(entry);
        }
        tier.splice(at, end - at);
        at = firstFitting(tier, at, free - overhead);
      }
    }
    this.#length -= finished.length + requeued.length;
    for (const entry of requeued) this.#insert(entry);
    for (const entry of finished) {
      if (entry.name !== undefined && this.#named.get(entry.name) === entry) this.#named.delete(entry.name);
      entry.onFinished?.();
    }
    return taken;
  }

  /** Shrinks the queue to `lengthMax` by dropping the messages with the most transmissions, oldest first. */
  prune(lengthMax: number): void {
    const dropped: Entry[] = [];
    for (let at = this.#tiers.length - 1; at >= 0 && this.#length - dropped.length > lengthMax; at--) {
      const oldestFirst = this.#tiers[at]!.toSorted((a, b) => a.id - b.id);
      dropped.push(...oldestFirst.slice(0, this.#length - dropped.length - lengthMax));
    }
    for (const entry of dropped) this.#remove(entry);
    for (const entry of dropped) entry.onFinished?.();
  }

  #insert(entry: Entry): void {
    while (this.#tiers.length <= entry.transmits) this.#tiers.push([]);
    const tier = this.#tiers[entry.transmits]!;
    tier.splice(position(tier, entry), 0, entry);
    this.#length++;
  }

  #remove(entry: Entry): void {
    const tier = this.#tiers[entry.transmits]!;
    tier.splice(position(tier, entry), 1);
    this.#length--;
    if (entry.name !== undefined) this.#named.delete(entry.name);
  }
}

/** Returns the index of the first entry at or after `from` whose message is at most `bytes` long. */
function firstFitting(tier: readonly Entry[], from: number, bytes: number): number {
  let low = from;
  let high = tier.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (tier[middle]!.message.length > bytes) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns the sorted position of `entry` in its tier. */
function position(tier: readonly Entry[], entry: Entry): number {
  let low = 0;
  let high = tier.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    const other = tier[middle]!;
    const before =
      other.message.length > entry.message.length ||
      (other.message.length === entry.message.length && other.id > entry.id);
    if (before) low = middle + 1;
    else high = middle;
  }
  return low;
}
