/** Runs long tasks in time slices, so that gossip, checks, DNS and other requests are handled in between. */
import { frozenList } from '../collections/frozen-list.ts';
import type { Clock } from '../../interfaces/index.ts';

/** The time in ms that a slice may block the event loop. A slice always finishes its current step. */
export const sliceMsMax = 5;
/**
 * The minimum length of a time slice, in ms. A task may run this long even if earlier tasks have used up `sliceMsMax`
 * in the same event loop tick, so a short task never has to yield.
 */
const sliceMsMin = 1;

/** For each clock, when the current run of back-to-back slices began and when its last slice ended. */
const runs = new WeakMap<Clock, { readonly beganMs: number; readonly endedMs: number }>();

/**
 * For each clock, the tasks waiting to resume. Only one resumes per tick, because several slices in one tick would
 * block the event loop for too long.
 */
const queues = new WeakMap<Clock, (() => void)[]>();

/** Resolves in a later tick of the event loop. No other time-sliced task resumes in that tick. */
export function yieldToEventLoop(clock: Clock): Promise<void> {
  return new Promise((resolve) => {
    const queue = queues.get(clock) ?? [];
    queues.set(clock, queue);
    const resumeNext = (): void => {
      runs.delete(clock);
      queue.shift()!();
      if (queue.length > 0) clock.after(0, resumeNext);
    };
    if (queue.push(resolve) === 1) clock.after(0, resumeNext);
  });
}

/**
 * Runs `work` in time slices. It can be paused wherever it yields, so that the event loop runs.
 * @returns a promise only if the work takes more than one slice, so short work has no overhead.
 */
export function runSliced<T>(clock: Clock, work: Iterator<void, T>): T | Promise<T> {
  const step = runSlice(clock, work);
  return step.done === true ? step.value : runRemainingSlices(clock, work);
}

/** Runs `work` to completion without yielding to the event loop. */
export function runSync<T>(work: Iterator<void, T>): T {
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
  }
}

async function runRemainingSlices<T>(clock: Clock, work: Iterator<void, T>): Promise<T> {
  for (;;) {
    await yieldToEventLoop(clock);
    const step = runSlice(clock, work);
    if (step.done === true) return step.value;
  }
}

function runSlice<T>(clock: Clock, work: Iterator<void, T>): IteratorResult<void, T> {
  const nowMs = clock.monotonicMs();
  const before = runs.get(clock);
  // Tasks that run back to back share one time budget, because building one response often runs several tasks in the
  // same tick.
  const beganMs = before !== undefined && nowMs - before.endedMs < sliceMsMax ? before.beganMs : nowMs;
  const endMs = Math.max(beganMs + sliceMsMax, nowMs + sliceMsMin);
  for (;;) {
    const step = work.next();
    const endedMs = clock.monotonicMs();
    if (step.done !== true && endedMs < endMs) continue;
    runs.set(clock, { beganMs, endedMs });
    return step;
  }
}

/** Calls `visit` for each item, in time slices (see {@link runSliced}). */
export function forEachSliced<T>(clock: Clock, items: Iterable<T>, visit: (item: T) => void): void | Promise<void> {
  return runSliced(clock, visitEach(items, visit));
}

/** A time-sliced `map`, which yields after each item. */
export function* mapSliced<T, R>(
  items: readonly T[],
  transform: (item: T, index: number) => R,
): Generator<void, readonly R[]> {
  const results: R[] = [];
  for (const item of items) {
    results.push(transform(item, results.length));
    yield;
  }
  return results;
}

/** A time-sliced `filter`, which yields after each item. */
export function* filterSliced<T>(items: Iterable<T>, keep: (item: T) => boolean): Generator<void, readonly T[]> {
  const selected: T[] = [];
  for (const item of items) {
    if (keep(item)) selected.push(item);
    yield;
  }
  return frozenList(selected);
}

function* visitEach<T>(items: Iterable<T>, visit: (item: T) => void): Generator<void, void> {
  for (const item of items) {
    visit(item);
    yield;
  }
}

/**
 * Returns a `pace` function for an async loop. Such a loop blocks the event loop if all of its awaits resolve within
 * one tick. The loop should therefore `await pace()` after each step, which pauses it when its time slice is used up.
 * Loops that belong to one task share one `pace` function and resume together.
 */
export function pacer(clock: Clock): () => Promise<void> | undefined {
  let endMs = clock.monotonicMs() + sliceMsMax;
  let pause: Promise<void> | undefined;
  return () => {
    if (clock.monotonicMs() < endMs) return undefined;
    return (pause ??= yieldToEventLoop(clock).then(() => {
      endMs = clock.monotonicMs() + sliceMsMax;
      pause = undefined;
    }));
  };
}
