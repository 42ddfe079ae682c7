/**
 * Tracks the pings that are waiting for an ack. Acks are matched by sequence number. An entry is removed by the first
 * ack or when it expires.
 */
import type { Clock, Timer } from '../../interfaces/index.ts';

interface Waiting {
  readonly onAck: (payload: Uint8Array) => void;
  readonly onNack: () => void;
  readonly timer: Timer | undefined;
}

export class AckTable {
  readonly #clock: Clock;
  readonly #waiting = new Map<number, Waiting>();
  #sequence: number;

  /** @param firstSequence The initial sequence number, which may be any 32-bit value. */
  constructor(clock: Clock, firstSequence: number) {
    this.#clock = clock;
    this.#sequence = firstSequence;
  }

  get size(): number {
    return this.#waiting.size;
  }

  nextSequence(): number {
    this.#sequence = (this.#sequence + 1) >>> 0;
    return this.#sequence;
  }

  /** @param lifetimeMs The time until the entry expires. If it is undefined, the caller must remove the entry. */
  expect(
    sequence: number,
    lifetimeMs: number | undefined,
    onAck: (payload: Uint8Array) => void,
    onNack: () => void,
  ): void {
    const timer =
      lifetimeMs === undefined ? undefined : this.#clock.after(lifetimeMs, () => this.#waiting.delete(sequence));
    this.#waiting.set(sequence, { onAck, onNack, timer });
  }

  ack(sequence: number, payload: Uint8Array): void {
    const waiting = this.#waiting.get(sequence);
    this.forget(sequence);
    waiting?.onAck(payload);
  }

  nack(sequence: number): void {
    this.#waiting.get(sequence)?.onNack();
  }

  forget(sequence: number): void {
    this.#waiting.get(sequence)?.timer?.cancel();
    this.#waiting.delete(sequence);
  }

  clear(): void {
    for (const sequence of [...this.#waiting.keys()]) this.forget(sequence);
  }
}
