/**
 * Queues incoming gossip messages for later handling, so that they do not delay pings, which are handled on arrival.
 * Alive messages have priority because they keep a suspected member from being declared dead. A full queue drops new
 * messages. Each sender may fill only a share of each queue, so a flooding sender loses only its own messages.
 */
import type { Clock, Timer } from '../../../base/interfaces/index.ts';
import { sliceMsMax } from '../../../base/lib/index.ts';

/** The number of messages that are taken from the queues together. */
const batchSize = 256;
/** The part of a batch reserved for low-priority messages, so that a flood of alive messages cannot starve them. */
const lowPriorityBatchSize = batchSize / 4;
/** The fraction of each queue that one sender may fill. */
const senderShare = 0.5;

interface QueuedMessage<T> {
  readonly message: T;
  readonly sender: string;
}

/** A FIFO queue for the messages of one priority. */
class FairQueue<T> {
  #messages: QueuedMessage<T>[] = [];
  readonly #countBySender = new Map<string, number>();

  get length(): number {
    return this.#messages.length;
  }

  /** @returns Whether the message was accepted. */
  push(queued: QueuedMessage<T>, depth: number): boolean {
    const senderCount = this.#countBySender.get(queued.sender) ?? 0;
    if (this.#messages.length >= depth || senderCount >= depth * senderShare) return false;
    this.#countBySender.set(queued.sender, senderCount + 1);
    this.#messages.push(queued);
    return true;
  }

  take(count: number): readonly QueuedMessage<T>[] {
    const taken = this.#messages.splice(0, count);
    for (const { sender } of taken) {
      const senderCount = this.#countBySender.get(sender)! - 1;
      if (senderCount > 0) this.#countBySender.set(sender, senderCount);
      else this.#countBySender.delete(sender);
    }
    return taken;
  }

  clear(): void {
    this.#messages = [];
    this.#countBySender.clear();
  }
}

export class IncomingMessageQueue<T> {
  readonly #clock: Clock;
  readonly #depth: number;
  readonly #handle: (message: T, sender: string) => void;
  readonly #onDrop: (sender: string) => void;
  readonly #urgent = new FairQueue<T>();
  readonly #lowPriority = new FairQueue<T>();
  /** The unhandled messages of the current batch, in reverse order. */
  #batch: QueuedMessage<T>[] = [];
  #timer: Timer | undefined;

  /** @param depth The maximum number of messages per priority. */
  constructor(
    clock: Clock,
    depth: number,
    handle: (message: T, sender: string) => void,
    onDrop: (sender: string) => void,
  ) {
    this.#clock = clock;
    this.#depth = depth;
    this.#handle = handle;
    this.#onDrop = onDrop;
  }

  get length(): number {
    return this.#batch.length + this.#urgent.length + this.#lowPriority.length;
  }

  push(message: T, sender: string, priority: 'urgent' | 'low'): void {
    const queue = priority === 'urgent' ? this.#urgent : this.#lowPriority;
    if (!queue.push({ message, sender }, this.#depth)) {
      this.#onDrop(sender);
      return;
    }
    this.#timer ??= this.#clock.after(0, () => this.#drain());
  }

  clear(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#batch = [];
    this.#urgent.clear();
    this.#lowPriority.clear();
  }

  /** Handles one batch, or as much of it as fits into one time slice. */
  #drain(): void {
    this.#timer = undefined;
    if (this.#batch.length === 0) {
      const urgent = this.#urgent.take(batchSize - Math.min(this.#lowPriority.length, lowPriorityBatchSize));
      this.#batch = [...urgent, ...this.#lowPriority.take(batchSize - urgent.length)].reverse();
    }
    const endMs = this.#clock.monotonicMs() + sliceMsMax;
    for (let next = this.#batch.pop(); next !== undefined; next = this.#batch.pop()) {
      this.#handle(next.message, next.sender);
      if (this.#clock.monotonicMs() >= endMs) break;
    }
    if (this.length > 0) this.#timer ??= this.#clock.after(0, () => this.#drain());
  }
}
