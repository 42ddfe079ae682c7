/**
 * Detects duplicate messages. Gossip delivers each message several times, and the state exchange (push/pull) repeats
 * it. A ring buffer records the messages already seen, with one slot per recent Lamport time. A message that is too old
 * for the buffer is dropped, because it might be a duplicate.
 */

/**
 * The number of slots in the ring buffer. All members use the same size, because Serf sends its buffer of user events
 * in every state exchange (push/pull).
 */
export const recentBufferSize = 512;
/**
 * The maximum number of messages that are recorded for one Lamport time, which concurrent senders can share. Messages
 * above this limit are dropped.
 */
const messagesPerTimeMax = 256;

export interface RecentSlot<T> {
  readonly lTime: number;
  readonly messages: readonly T[];
}

export class MessageDeduplication<T> {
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
   * @param clockTime The value of the Lamport clock after it was advanced past `lTime`.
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
