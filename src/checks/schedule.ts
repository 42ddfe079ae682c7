/**
 * Computes when a check runs. The first run comes after a random part of the interval, so that checks that are
 * registered together do not run together. Later runs start one interval after the previous start. Runs never overlap,
 * and a slow check pauses for at least half an interval, so that it does not add to the load of a busy machine.
 *
 * An eager check, such as that of a new container, runs immediately and retries quickly until it passes.
 */
import type { Random } from '../interfaces/index.ts';

/** The minimum interval, in ms. Shorter intervals are raised to it. */
export const intervalMsMin = 1000;
/** The minimum pause between two runs, as a fraction of the interval. */
const pauseFractionMin = 0.5;
/**
 * The delays between the first runs of an eager check, until it passes, in ms. Many programs listen right after their
 * container starts, and most within a few seconds. Only delays below the check's interval are used.
 */
const eagerWaitsMs: readonly number[] = [0, 250, 1000, 2000, 4000];

/**
 * Periodic runs start at multiples of this time, in ms. On a host with many checks, the process then wakes up once for
 * several runs, which uses less CPU time than one wake-up for each.
 */
const slotMs = 100;
/** A timer can fire this much too early, in ms. The next run must still get the same slot. */
const timerErrorMs = 5;

export function effectiveIntervalMs(intervalMs: number): number {
  return Math.max(intervalMs, intervalMsMin);
}

export class Schedule {
  readonly #intervalMs: number;
  readonly #random: Random;
  #eagerWaits: readonly number[];
  #isStaggered = false;

  constructor(options: { readonly intervalMs: number; readonly runsEagerly: boolean; readonly random: Random }) {
    this.#intervalMs = options.intervalMs;
    this.#random = options.random;
    this.#eagerWaits = options.runsEagerly ? eagerWaitsMs.filter((waitMs) => waitMs < options.intervalMs) : [];
  }

  /** Whether a quick retry follows if the current run fails. */
  get isEager(): boolean {
    return this.#eagerWaits.length > 0;
  }

  /** Returns the delay before the next run in ms, given the result and the duration of the last run. */
  next({ passed, tookMs }: { readonly passed: boolean; readonly tookMs: number }, nowMs: number): number {
    const [eagerMs, ...rest] = passed ? [] : this.#eagerWaits;
    this.#eagerWaits = rest;
    if (eagerMs !== undefined) return eagerMs;
    if (this.#isStaggered) {
      return Math.max(this.#align(this.#intervalMs - tookMs, nowMs), this.#intervalMs * pauseFractionMin);
    }
    this.#isStaggered = true;
    return Math.max(this.#align(this.#random.next() * this.#intervalMs, nowMs), 0);
  }

  /** Moves the end of a delay to the start of its slot, unless the interval is not a whole number of slots. */
  #align(delayMs: number, nowMs: number): number {
    if (this.#intervalMs % slotMs !== 0) return delayMs;
    return Math.floor((nowMs + delayMs + timerErrorMs) / slotMs) * slotMs - nowMs;
  }
}
