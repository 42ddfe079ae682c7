/**
 * Garbage-collects KV tombstones. A tombstone is kept long enough for every watcher of a prefix to notice the deletion.
 * The leader groups deletions into 30 s windows and keeps one timer per window. When a timer fires, the leader proposes
 * to remove all tombstones up to the last deletion in that window.
 */
import type { Clock, Logger, Timer } from '../../../base/interfaces/index.ts';
import { type StateStore, watchKeys } from '../../state/index.ts';
import type { CommandLog } from '../log/command-log.ts';

/** How long a tombstone is kept, in ms. This is 1.5 times the longest blocking query. */
export const tombstoneTtlMs = 15 * 60_000;
/** The length of the time window, in ms, within which deletions share one timer. */
export const tombstoneGranularityMs = 30_000;

/** How long a tombstone is kept at least while memory is full, in ms. A watcher repeats its query within that time. */
const shortageTtlMs = 3000;

export class TombstoneGc {
  readonly #store: StateStore;
  readonly #log: CommandLog;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #datacenter: string;
  /**
   * The scheduled removals, keyed by due time (monotonic ms). Each one holds the highest tombstone index to remove.
   * There are at most `tombstoneTtlMs / tombstoneGranularityMs + 1` entries.
   */
  readonly #slots = new Map<number, { index: number; readonly timer: Timer }>();
  #cancelWatch: (() => void) | undefined;
  #earlyReap: Timer | undefined;

  constructor(options: {
    readonly store: StateStore;
    readonly log: CommandLog;
    readonly clock: Clock;
    readonly logger: Logger;
    readonly datacenter: string;
  }) {
    this.#store = options.store;
    this.#log = options.log;
    this.#clock = options.clock;
    this.#logger = options.logger;
    this.#datacenter = options.datacenter;
  }

  /** Starts collecting, including the tombstones that already exist. */
  start(): void {
    if (this.#store.tombstoneIndex > 0) this.#scheduleReap(this.#log.lastIndex);
    this.#watch();
  }

  stop(): void {
    this.#cancelWatch?.();
    this.#cancelWatch = undefined;
    for (const { timer } of this.#slots.values()) timer.cancel();
    this.#slots.clear();
    this.#earlyReap?.cancel();
    this.#earlyReap = undefined;
  }

  /** Removes the current tombstones within a few seconds, because memory is full. */
  reapSoon(onReaped: () => void): void {
    if (this.#earlyReap !== undefined || this.#slots.size === 0) return;
    const index = Math.max(...[...this.#slots.values()].map((slot) => slot.index));
    this.#earlyReap = this.#clock.after(shortageTtlMs, () => {
      this.#earlyReap = undefined;
      for (const [dueMs, slot] of this.#slots) {
        if (slot.index > index) continue;
        slot.timer.cancel();
        this.#slots.delete(dueMs);
      }
      void this.#reap(index).then(onReaped);
    });
  }

  #watch(): void {
    this.#cancelWatch = this.#store.watch([watchKeys.tombstones], () => {
      this.#scheduleReap(this.#store.tombstoneIndex);
      this.#watch();
    });
  }

  #scheduleReap(index: number): void {
    const nowMs = this.#clock.monotonicMs();
    const dueMs = Math.ceil((nowMs + tombstoneTtlMs) / tombstoneGranularityMs) * tombstoneGranularityMs;
    const slot = this.#slots.get(dueMs);
    if (slot !== undefined) {
      slot.index = Math.max(slot.index, index);
      return;
    }
    const timer = this.#clock.after(dueMs - nowMs, () => {
      void this.#expire(dueMs);
    });
    this.#slots.set(dueMs, { index, timer });
  }

  async #expire(dueMs: number): Promise<void> {
    const slot = this.#slots.get(dueMs);
    this.#slots.delete(dueMs);
    if (slot !== undefined) await this.#reap(slot.index);
  }

  async #reap(index: number): Promise<void> {
    try {
      const request = { Datacenter: this.#datacenter, Op: 'reap', ReapIndex: index } as const;
      await this.#log.propose({ type: 'Tombstone', request });
    } catch (error) {
      // No retry is needed, because the timer of the next deletion also reaps these tombstones.
      this.#logger.warn('failed to reap tombstones', { index, error });
    }
  }
}
