/**
 * Tracks the pings that are waiting for an ack. Acks are matched by sequence number. An entry is removed by the first
 * ack or when it expires.
 */
import type { Clock, Timer } from '../../../base/interfaces/index.ts';

interface PendingAck {
  readonly onAck: (payload: Uint8Array) => void;
  readonly onNack: () => void;
  readonly timer: Timer | undefined;
}

export class AckTable {
  readonly #clock: Clock;
  readonly #pending = new Map<number, PendingAck>();
  #sequence: number;

  /** @param firstSequence The initial sequence number, which may be any 32-bit value. */
  constructor(clock: Clock, firstSequence: number) {
    this.#clock = clock;
    this.#sequence = firstSequence;
  }

  get size(): number {
    return this.#pending.size;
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
      lifetimeMs === undefined ? undefined : this.#clock.after(lifetimeMs, () => this.#pending.delete(sequence));
    this.#pending.set(sequence, { onAck, onNack, timer });
  }

  ack(sequence: number, payload: Uint8Array): void {
    const pending = this.#pending.get(sequence);
    this.forget(sequence);
    pending?.onAck(payload);
  }

  nack(sequence: number): void {
    this.#pending.get(sequence)?.onNack();
  }

  forget(sequence: number): void {
    this.#pending.get(sequence)?.timer?.cancel();
    this.#pending.delete(sequence);
  }

  clear(): void {
    for (const sequence of [...this.#pending.keys()]) this.forget(sequence);
  }
}
