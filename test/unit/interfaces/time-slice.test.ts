/** Tests that long work yields based on the clock, and that two long tasks never share a tick. */
import { expect, test } from 'vitest';
import { type Clock, inTurns, pacer, pieceMsMax } from '../../../src/interfaces/index.ts';

/** Creates a fake clock and event loop. Time advances only through work, and ticks run only on request. */
function workshop() {
  const waiting: (() => void)[] = [];
  let nowMs = 0;
  const clock: Clock = {
    monotonicMs: () => nowMs,
    wallMs: () => nowMs,
    after: (delayMs, callback) => {
      expect(delayMs).toBe(0);
      waiting.push(callback);
      return { cancel: () => undefined };
    },
  };
  return {
    clock,
    waiting,
    /** Runs one tick of the event loop, including its promise callbacks. */
    turn: async () => {
      for (const callback of waiting.splice(0)) callback();
      await new Promise((resolve) => setImmediate(resolve));
    },
    /** A task with the given number of steps, each taking one millisecond. */
    work: function* (this: void, steps: number, note: () => void = () => undefined): Generator<void, number> {
      for (let step = 0; step < steps; step++) {
        note();
        nowMs++;
        yield;
      }
      return steps;
    },
  };
}

test('short work completes synchronously', () => {
  const { clock, work, waiting } = workshop();
  expect(inTurns(clock, work(pieceMsMax - 1))).toBe(pieceMsMax - 1);
  expect(waiting).toEqual([]);
});

test('long work yields to the event loop after each time slice', async () => {
  const { clock, work, waiting, turn } = workshop();
  let steps = 0;
  const done = inTurns(
    clock,
    work(3 * pieceMsMax + 1, () => steps++),
  );
  const seen: number[] = [];
  for (; waiting.length > 0; await turn()) seen.push(steps);
  expect(seen).toEqual([pieceMsMax, 2 * pieceMsMax, 3 * pieceMsMax]);
  expect(await done).toBe(3 * pieceMsMax + 1);
});

test('consecutive tasks in one tick share its budget, but short tasks still complete in it', async () => {
  const { clock, work, waiting, turn } = workshop();
  let steps = 0;
  const note = (): void => void steps++;
  const first = inTurns(clock, work(pieceMsMax - 1, note));
  expect(first).not.toBeInstanceOf(Promise);
  const second = inTurns(clock, work(pieceMsMax, note));
  expect(second).toBeInstanceOf(Promise);
  expect(steps).toBe(pieceMsMax);
  expect(inTurns(clock, work(0))).toBe(0);
  while (waiting.length > 0) await turn();
  expect(await second).toBe(pieceMsMax);
});

test('only one of several long tasks runs per tick', async () => {
  const { clock, work, waiting, turn } = workshop();
  let steps = 0;
  const each = 4 * pieceMsMax;
  const works = [1, 2, 3].map(
    async () =>
      await inTurns(
        clock,
        work(each, () => steps++),
      ),
  );
  const inTurn: number[] = [];
  while (waiting.length > 0) {
    const before = steps;
    await turn();
    inTurn.push(steps - before);
  }
  expect(Math.max(...inTurn)).toBe(pieceMsMax);
  expect(await Promise.all(works)).toEqual([each, each, each]);
});

test('pacer time-slices a loop whose steps resolve immediately', async () => {
  const { clock, work, turn } = workshop();
  const paced = pacer(clock);
  expect(paced()).toBeUndefined();
  for (const _ of work(pieceMsMax));
  const rest = paced();
  expect(rest).toBeInstanceOf(Promise);
  await turn();
  await rest;
  expect(paced()).toBeUndefined();
});
