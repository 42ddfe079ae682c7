/**
 * Tracks lock delays. When a session ends without releasing its locks, its owner may still act as if it held them, so
 * the keys cannot be locked again until the session's lock delay has passed. Time cannot be part of the replicated
 * state, so every server records the delays as it applies commands, and the leader checks them before it proposes a
 * lock. The delays are lost on restart.
 */
import type { Clock, Timer } from '../../base/interfaces/index.ts';
import { type ByteString, Heap, nsPerMs } from '../../base/lib/index.ts';
import { lockDelayNsMax } from '../../base/model/index.ts';
import type { SessionChange, StateStore } from '../state/index.ts';

export class LockDelays {
  readonly #clock: Clock;
  /** The time at which each key can be locked again, in monotonic ms. */
  readonly #untilMs = new Map<ByteString, number>();
  /**
   * The keys of `#untilMs`, ordered by expiry so that expired ones can be removed. A key appears once for each delay.
   */
  readonly #expiries = new Heap<ByteString>();
  /** The delays of sessions that held too many keys to record them one by one. Each timer removes its entry. */
  readonly #sets = new Map<{ readonly has: (key: ByteString) => boolean }, Timer>();
  readonly #unsubscribe: () => void;

  constructor(options: { readonly store: StateStore; readonly clock: Clock }) {
    this.#clock = options.clock;
    this.#unsubscribe = options.store.onSessionChange((change) => this.#onSessionChange(change));
  }

  /** Returns whether the key is still in its lock delay. */
  isDelayed(key: ByteString): boolean {
    const untilMs = this.#untilMs.get(key);
    if (untilMs !== undefined && untilMs > this.#clock.monotonicMs()) return true;
    return [...this.#sets.keys()].some((keys) => keys.has(key));
  }

  /** The number of tracked keys. */
  get size(): number {
    return this.#untilMs.size;
  }

  stop(): void {
    this.#unsubscribe();
    for (const timer of this.#sets.values()) timer.cancel();
  }

  #onSessionChange(change: SessionChange): void {
    this.#removeExpired();
    if (change.kind !== 'ended' || change.session.LockDelay <= 0) return;
    const { heldKeys, session } = change;
    const delayMs = Math.min(session.LockDelay, lockDelayNsMax) / nsPerMs;
    if ('has' in heldKeys) {
      const timer = this.#clock.after(delayMs, () => this.#sets.delete(heldKeys));
      this.#sets.set(heldKeys, timer);
      return;
    }
    const untilMs = this.#clock.monotonicMs() + delayMs;
    for (const key of heldKeys) {
      this.#untilMs.set(key, untilMs);
      this.#expiries.push(untilMs, key);
    }
  }

  #removeExpired(): void {
    const nowMs = this.#clock.monotonicMs();
    for (let next = this.#expiries.peek(); next !== undefined && next.key <= nowMs; next = this.#expiries.peek()) {
      this.#expiries.pop();
      if ((this.#untilMs.get(next.value) ?? Infinity) <= nowMs) this.#untilMs.delete(next.value);
    }
  }
}
