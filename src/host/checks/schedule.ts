/**
 * Computes when a check runs. The first run comes after a random part of the interval, so that checks that are
 * registered together do not run together. Later runs start one interval after the previous start. Runs never overlap,
 * and a slow check pauses for at least half an interval, so that it does not add to the load of a busy machine.
 *
 * An eager check, such as that of a new container, runs immediately and retries quickly until it passes.
 */
import type { Random } from '../../base/interfaces/index.ts';

/** The minimum interval, in ms. Shorter intervals are raised to it. */
export const intervalMsMin = 1000;
/** The minimum pause between the end of one run and the start of the next, as a fraction of the interval. */
const pauseFractionMin = 0.5;
/**
 * The delays before the first runs of an eager check, in ms. An eager check, such as that of a new container, retries
 * quickly until it passes. The delays are short because many programs listen right after their container starts, and
 * most within a few seconds. Only delays below the check's interval are used.
 */
export const eagerWaitsMs: readonly number[] = [0, 250, 1000, 2000, 4000];

/**
 * The length of a time slot, in ms. Periodic runs start only at the beginning of a slot. On a host with many checks,
 * the process then wakes up once for several runs, which saves CPU time.
 */
const shortSlotMs = 100;
/** The slot length for intervals of at least {@link longSlotsMin} such slots, in ms. */
const longSlotMs = 1000;
/** With fewer slots per interval, too many checks would run at the same time. */
const longSlotsMin = 10;
/**
 * The tolerance for a timer that fires early, in ms. Without it, rounding down would move the next run one slot
 * earlier.
 */
const timerErrorMs = 5;

export function effectiveIntervalMs(intervalMs: number): number {
  return Math.max(intervalMs, intervalMsMin);
}

export class Schedule {
  readonly #intervalMs: number;
  readonly #slotMs: number;
  readonly #runsEagerly: boolean;
  readonly #random: Random;
  #eagerWaits: readonly number[];
  #isStaggered = false;

  constructor(options: { readonly intervalMs: number; readonly runsEagerly: boolean; readonly random: Random }) {
    this.#intervalMs = options.intervalMs;
    const hasLongSlots = options.intervalMs >= longSlotsMin * longSlotMs && options.intervalMs % longSlotMs === 0;
    this.#slotMs = hasLongSlots ? longSlotMs : shortSlotMs;
    this.#runsEagerly = options.runsEagerly;
    this.#random = options.random;
    this.#eagerWaits = options.runsEagerly ? eagerWaitsMs.filter((waitMs) => waitMs < options.intervalMs) : [];
  }

  /** Whether a quick retry follows if the current run fails. */
  get isEager(): boolean {
    return this.#eagerWaits.length > 0;
  }

  /** Returns the delay before the next run in ms, given the result and the duration of the last run. */
  next({ passed, tookMs }: { readonly passed: boolean; readonly tookMs: number }, nowMs: number): number {
    if (this.isEager) {
      const [eagerMs, ...rest] = passed ? [] : this.#eagerWaits;
      this.#eagerWaits = rest;
      if (eagerMs !== undefined) return eagerMs;
    }
    if (this.#isStaggered) {
      return Math.max(this.#align(this.#intervalMs - tookMs, nowMs), this.#intervalMs * pauseFractionMin);
    }
    this.#isStaggered = true;
    const delayMs = this.#align(this.#random.next() * this.#intervalMs, nowMs);
    // An eager check has just run, so it skips the slot that has already begun.
    return delayMs <= 0 && this.#runsEagerly ? delayMs + this.#slotMs : Math.max(delayMs, 0);
  }

  /**
   * Shortens a delay so that it ends at the start of a time slot. If the interval is not a multiple of the slot length,
   * the delay is unchanged, because rounding would alter the interval.
   */
  #align(delayMs: number, nowMs: number): number {
    const slotMs = this.#slotMs;
    if (this.#intervalMs % slotMs !== 0) return delayMs;
    return Math.floor((nowMs + delayMs + timerErrorMs) / slotMs) * slotMs - nowMs;
  }
}
