/**
 * When a check runs: first after a random part of its interval, so that a thousand checks registered at once do not run
 * at once, then one interval after the previous run began. A check never overlaps itself: a slow one, as all are on a
 * machine under load, rests for half an interval, so that it does not add to that load.
 *
 * One that somebody waits for, as for that of a container just started, runs at once, and soon again until it passes.
 */
import type { Random } from '../interfaces/index.ts';

/** Shortest interval, ms; a shorter one is raised to it. */
export const intervalMsMin = 1000;
/** Shortest rest between two runs, as a part of the interval. */
const restMin = 0.5;
/**
 * Waits of a check that somebody waits for, until it passes, ms: many a program listens a moment after its container has
 * started, most within a few seconds. Those that reach the interval are left out.
 */
const eagerWaitsMs: readonly number[] = [0, 250, 1000, 2000, 4000];

export function effectiveIntervalMs(intervalMs: number): number {
  return Math.max(intervalMs, intervalMsMin);
}

export class Schedule {
  readonly #intervalMs: number;
  readonly #random: Random;
  #eagerWaits: readonly number[];
  #isSpread = false;

  constructor(options: { readonly intervalMs: number; readonly isAwaited: boolean; readonly random: Random }) {
    this.#intervalMs = options.intervalMs;
    this.#random = options.random;
    this.#eagerWaits = options.isAwaited ? eagerWaitsMs.filter((waitMs) => waitMs < options.intervalMs) : [];
  }

  /** Whether the run under way is followed by another one soon, should it fail. */
  get isEager(): boolean {
    return this.#eagerWaits.length > 0;
  }

  /** The wait before the next run, ms. @param last how the last one went, and how long it took. */
  next({ passed, tookMs }: { readonly passed: boolean; readonly tookMs: number }): number {
    const [eagerMs, ...rest] = passed ? [] : this.#eagerWaits;
    this.#eagerWaits = rest;
    if (eagerMs !== undefined) return eagerMs;
    if (this.#isSpread) return Math.max(this.#intervalMs - tookMs, this.#intervalMs * restMin);
    this.#isSpread = true;
    return this.#random.next() * this.#intervalMs;
  }
}
