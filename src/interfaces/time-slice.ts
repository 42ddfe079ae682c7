/** Long work in pieces: gossip, checks, DNS and other requests have their turn between them. */
import { frozenList } from '../lib/index.ts';
import type { Clock } from './clock.ts';

/** How long a piece may hold the event loop, ms; it ends with the step in which that is over. */
export const pieceMsMax = 5;
/** What is done of a work in a turn that others have used up, ms: short works never need another turn. */
const pieceMsMin = 1;

/** When pieces of work began to follow each other without a turn between them, and when the last of them ended. */
const runs = new WeakMap<Clock, { readonly beganMs: number; readonly endedMs: number }>();

/** Works that wait to go on, for each clock: several in one turn would hold it up together. */
const lines = new WeakMap<Clock, (() => void)[]>();

/** Resolves in a later turn of the event loop, which no other long work has. */
export function nextTurn(clock: Clock): Promise<void> {
  return new Promise((resolve) => {
    const line = lines.get(clock) ?? [];
    lines.set(clock, line);
    const goOn = (): void => {
      runs.delete(clock);
      line.shift()!();
      if (line.length > 0) clock.after(0, goOn);
    };
    if (line.push(resolve) === 1) clock.after(0, goOn);
  });
}

/**
 * Runs `work`, which yields wherever it can wait, and lets others have their turn as often as they need it.
 * @returns a promise only when it takes more than one piece, so short work costs nothing more.
 */
export function inTurns<T>(clock: Clock, work: Iterator<void, T>): T | Promise<T> {
  const step = nextPiece(clock, work);
  return step.done === true ? step.value : goingOn(clock, work);
}

/** The same without turns, for who has nothing else to do. */
export function atOnce<T>(work: Iterator<void, T>): T {
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
  }
}

async function goingOn<T>(clock: Clock, work: Iterator<void, T>): Promise<T> {
  for (;;) {
    await nextTurn(clock);
    const step = nextPiece(clock, work);
    if (step.done === true) return step.value;
  }
}

function nextPiece<T>(clock: Clock, work: Iterator<void, T>): IteratorResult<void, T> {
  const nowMs = clock.monotonicMs();
  const before = runs.get(clock);
  // An answer is made by several works, one after the other: what they wait for is mostly there.
  const beganMs = before !== undefined && nowMs - before.endedMs < pieceMsMax ? before.beganMs : nowMs;
  const endMs = Math.max(beganMs + pieceMsMax, nowMs + pieceMsMin);
  for (;;) {
    const step = work.next();
    const endedMs = clock.monotonicMs();
    if (step.done !== true && endedMs < endMs) continue;
    runs.set(clock, { beganMs, endedMs });
    return step;
  }
}

/** {@link inTurns} for what is done to each item. */
export function visitInTurns<T>(clock: Clock, items: Iterable<T>, visit: (item: T) => void): void | Promise<void> {
  return inTurns(clock, visiting(items, visit));
}

/** The work of making something of each item. */
export function* mapping<T, R>(
  items: readonly T[],
  make: (item: T, index: number) => R,
): Generator<void, readonly R[]> {
  const made: R[] = [];
  for (const item of items) {
    made.push(make(item, made.length));
    yield;
  }
  return made;
}

/** The work of leaving out all items for which `keep` is false. */
export function* selecting<T>(items: Iterable<T>, keep: (item: T) => boolean): Generator<void, readonly T[]> {
  const selected: T[] = [];
  for (const item of items) {
    if (keep(item)) selected.push(item);
    yield;
  }
  return frozenList(selected);
}

function* visiting<T>(items: Iterable<T>, visit: (item: T) => void): Generator<void, void> {
  for (const item of items) {
    visit(item);
    yield;
  }
}

/**
 * For loops that wait for others, who may answer within the turn: what it returns is to be waited for after each step.
 * Loops of one work share a pacer, and go on together.
 */
export function pacer(clock: Clock): () => Promise<void> | undefined {
  let endMs = clock.monotonicMs() + pieceMsMax;
  let pause: Promise<void> | undefined;
  return () => {
    if (clock.monotonicMs() < endMs) return undefined;
    return (pause ??= nextTurn(clock).then(() => {
      endMs = clock.monotonicMs() + pieceMsMax;
      pause = undefined;
    }));
  };
}
