/**
 * Defers gossip messages so that they do not delay pings, which are handled on arrival. Alive messages have priority
 * because they refute suspicions. A full queue drops new messages. Each sender is limited to a share of each queue, so
 * a flooding sender displaces only its own messages.
 */
import type { Clock, Timer } from '../../interfaces/index.ts';

/** The number of messages handled before yielding to sockets and timers. */
const batchSize = 256;
/** The part of a batch reserved for low-priority messages, so that a flood of alive messages cannot starve them. */
const restBatchSize = batchSize / 4;
/** The fraction of each queue that one sender may fill. */
const senderShare = 0.5;

interface Waiting<T> {
  readonly message: T;
  readonly sender: string;
}

/** A FIFO queue for the messages of one priority. */
class Lane<T> {
  #waiting: Waiting<T>[] = [];
  readonly #held = new Map<string, number>();

  get length(): number {
    return this.#waiting.length;
  }

  /** @returns Whether the message was accepted. */
  push(waiting: Waiting<T>, depth: number): boolean {
    const held = this.#held.get(waiting.sender) ?? 0;
    if (this.#waiting.length >= depth || held >= depth * senderShare) return false;
    this.#held.set(waiting.sender, held + 1);
    this.#waiting.push(waiting);
    return true;
  }

  take(count: number): readonly Waiting<T>[] {
    const taken = this.#waiting.splice(0, count);
    for (const { sender } of taken) {
      const held = this.#held.get(sender)! - 1;
      if (held > 0) this.#held.set(sender, held);
      else this.#held.delete(sender);
    }
    return taken;
  }

  clear(): void {
    this.#waiting = [];
    this.#held.clear();
  }
}

export class HandoffQueue<T> {
  readonly #clock: Clock;
  readonly #depth: number;
  readonly #handle: (message: T, sender: string) => void;
  readonly #onDrop: (sender: string) => void;
  readonly #urgent = new Lane<T>();
  readonly #rest = new Lane<T>();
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
    return this.#urgent.length + this.#rest.length;
  }

  push(message: T, sender: string, priority: 'urgent' | 'rest'): void {
    const lane = priority === 'urgent' ? this.#urgent : this.#rest;
    if (!lane.push({ message, sender }, this.#depth)) {
      this.#onDrop(sender);
      return;
    }
    this.#timer ??= this.#clock.after(0, () => this.#drain());
  }

  clear(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#urgent.clear();
    this.#rest.clear();
  }

  #drain(): void {
    this.#timer = undefined;
    const urgent = this.#urgent.take(batchSize - Math.min(this.#rest.length, restBatchSize));
    const rest = this.#rest.take(batchSize - urgent.length);
    for (const { message, sender } of urgent) this.#handle(message, sender);
    for (const { message, sender } of rest) this.#handle(message, sender);
    if (this.length > 0) this.#timer ??= this.#clock.after(0, () => this.#drain());
  }
}
