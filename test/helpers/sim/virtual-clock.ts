/**
 * A clock that advances only when a test advances it. Timers fire in order of due time, and ties in order of creation,
 * so runs are deterministic. `advance` drains promises between timers, as a real event loop does. `advanceSync` does
 * not, and is for code that uses only callbacks.
 */
import type { Clock, Timer } from '../../../src/base/interfaces/index.ts';
import { Heap, invariant } from '../../../src/base/lib/index.ts';

/**
 * The number of microtask rounds that run after each timer. It exceeds the longest chain of awaits in the code and is
 * still cheap.
 */
const microtaskRounds = 64;

/** The default wall time, 2020-09-13T12:26:40Z, which is easy to recognise in output. */
const wallStartMsDefault = 1_600_000_000_000;

interface PendingTimer {
  callback: (() => void) | undefined;
}

export class VirtualClock implements Clock {
  readonly #timers = new Heap<PendingTimer>();
  readonly #drain: () => Promise<unknown>;
  #nowMs = 0;
  #wallOffsetMs: number;
  #pending = 0;

  /**
   * @param options.wallStartMs the initial wall time.
   * @param options.drain waits for pending promises. Pass `() => new Promise(setImmediate)` if the test does real I/O.
   * The default is a fixed number of microtask rounds.
   */
  constructor(options: { readonly wallStartMs?: number; readonly drain?: () => Promise<unknown> } = {}) {
    this.#wallOffsetMs = options.wallStartMs ?? wallStartMsDefault;
    this.#drain = options.drain ?? drainMicrotasks;
  }

  monotonicMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return this.#wallOffsetMs + this.#nowMs;
  }

  /** Moves wall time only, as an administrator or a time server does. */
  jumpWall(deltaMs: number): void {
    this.#wallOffsetMs += deltaMs;
  }

  after(delayMs: number, callback: () => void): Timer {
    invariant(delayMs >= 0, `a delay is not negative, got ${delayMs}`);
    const timer: PendingTimer = { callback };
    this.#timers.push(this.#nowMs + delayMs, timer);
    this.#pending++;
    return {
      cancel: () => {
        if (timer.callback === undefined) return;
        timer.callback = undefined;
        this.#pending--;
      },
    };
  }

  /** The number of pending timers, so that a test can check for leaks. */
  get pendingTimers(): number {
    return this.#pending;
  }

  /** The due time of the next timer in monotonic ms, or undefined if none is pending. */
  get nextDueMs(): number | undefined {
    this.#dropCancelled();
    return this.#timers.peek()?.key;
  }

  /** Moves `ms` ahead, firing every timer on the way and letting promises run after each. */
  async advance(ms: number): Promise<void> {
    const untilMs = this.#nowMs + ms;
    await this.#drain();
    while (this.#fireNext(untilMs)) await this.#drain();
    this.#nowMs = untilMs;
  }

  /** Like {@link advance}, but does not run pending promises. */
  advanceSync(ms: number): void {
    const untilMs = this.#nowMs + ms;
    while (this.#fireNext(untilMs));
    this.#nowMs = untilMs;
  }

  /**
   * Advances from timer to timer until `condition` holds.
   * @throws when it does not hold within `limitMs` or nothing is left to fire.
   */
  async advanceUntil(condition: () => boolean, limitMs: number): Promise<void> {
    const untilMs = this.#nowMs + limitMs;
    await this.#drain();
    while (!condition()) {
      if (!this.#fireNext(untilMs)) throw new Error(`the condition did not hold within ${limitMs} ms of virtual time`);
      await this.#drain();
    }
  }

  /** Fires the next timer due by `untilMs`; false when there is none. */
  #fireNext(untilMs: number): boolean {
    this.#dropCancelled();
    const next = this.#timers.peek();
    if (next === undefined || next.key > untilMs) return false;
    this.#timers.pop();
    this.#nowMs = Math.max(this.#nowMs, next.key);
    const callback = next.value.callback!;
    next.value.callback = undefined;
    this.#pending--;
    callback();
    return true;
  }

  #dropCancelled(): void {
    for (let next = this.#timers.peek(); next !== undefined; next = this.#timers.peek()) {
      if (next.value.callback !== undefined) return;
      this.#timers.pop();
    }
  }
}

/**
 * Waits until the microtask queue is empty. It is a cheaper `drain` for simulations that fire very many timers and do
 * no real I/O.
 */
export function drainUntilNextTick(): Promise<void> {
  return new Promise((resolve) => process.nextTick(resolve));
}

async function drainMicrotasks(): Promise<void> {
  for (let round = 0; round < microtaskRounds; round++) await Promise.resolve();
}
