/**
 * Deduplicates messages, which gossip delivers several times and push/pull replays. A ring buffer with one slot per
 * recent Lamport time records the messages already seen. A message older than the buffer cannot be distinguished from a
 * duplicate and is dropped.
 */

/** The size of the ring buffer. Serf sends the event buffer in every push/pull, so all members use the same size. */
export const recentBufferSize = 512;
/**
 * The maximum number of messages per Lamport time, which concurrent senders can share. Further messages are dropped.
 */
const messagesPerTimeMax = 256;

export interface RecentSlot<T> {
  readonly lTime: number;
  readonly messages: readonly T[];
}

export class RecentMessages<T> {
  readonly #isSame: (a: T, b: T) => boolean;
  readonly #slots: ({ readonly lTime: number; readonly messages: T[] } | null)[];
  #timeMin = 0;

  constructor(isSame: (a: T, b: T) => boolean) {
    this.#isSame = isSame;
    this.#slots = Array.from({ length: recentBufferSize }, () => null);
  }

  /** The ring buffer as it is sent in a push/pull. */
  get slots(): readonly (RecentSlot<T> | null)[] {
    return this.#slots;
  }

  /** Ignores messages with an earlier Lamport time. The threshold never decreases. */
  ignoreBefore(lTime: number): void {
    this.#timeMin = Math.max(this.#timeMin, lTime);
  }

  /**
   * Records a message.
   * @param clockTime The Lamport clock after it has witnessed `lTime`.
   * @returns Whether the message is new.
   */
  add(lTime: number, message: T, clockTime: number): boolean {
    if (lTime < this.#timeMin) return false;
    if (clockTime > recentBufferSize && lTime < clockTime - recentBufferSize) return false;
    const at = lTime % recentBufferSize;
    const slot = this.#slots[at];
    if (slot?.lTime !== lTime) {
      this.#slots[at] = { lTime, messages: [message] };
      return true;
    }
    if (slot.messages.length >= messagesPerTimeMax) return false;
    if (slot.messages.some((known) => this.#isSame(known, message))) return false;
    slot.messages.push(message);
    return true;
  }
}
