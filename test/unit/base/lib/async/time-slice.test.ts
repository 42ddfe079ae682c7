/** Tests that long work yields when its time slice ends, and that two long tasks never run in the same tick. */
import { expect, test } from 'vitest';
import type { Clock } from '../../../../../src/base/interfaces/index.ts';
import { pacer, runSliced, sliceMsMax } from '../../../../../src/base/lib/index.ts';

/**
 * Creates a fake clock and event loop. Time advances only in the steps of `work`, and a tick runs only when the test
 * calls `turn`.
 */
function fakeEventLoop() {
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
    work: function* (this: void, steps: number, onStep: () => void = () => undefined): Generator<void, number> {
      for (let step = 0; step < steps; step++) {
        onStep();
        nowMs++;
        yield;
      }
      return steps;
    },
  };
}

test('short work completes synchronously', () => {
  const { clock, work, waiting } = fakeEventLoop();
  expect(runSliced(clock, work(sliceMsMax - 1))).toBe(sliceMsMax - 1);
  expect(waiting).toEqual([]);
});

test('long work yields to the event loop after each time slice', async () => {
  const { clock, work, waiting, turn } = fakeEventLoop();
  let steps = 0;
  const done = runSliced(
    clock,
    work(3 * sliceMsMax + 1, () => steps++),
  );
  const seen: number[] = [];
  for (; waiting.length > 0; await turn()) seen.push(steps);
  expect(seen).toEqual([sliceMsMax, 2 * sliceMsMax, 3 * sliceMsMax]);
  expect(await done).toBe(3 * sliceMsMax + 1);
});

test('tasks that start in the same tick share one time slice', async () => {
  const { clock, work, waiting, turn } = fakeEventLoop();
  let steps = 0;
  const onStep = (): void => {
    steps++;
  };
  const first = runSliced(clock, work(sliceMsMax - 1, onStep));
  expect(first).not.toBeInstanceOf(Promise);
  const second = runSliced(clock, work(sliceMsMax, onStep));
  expect(second).toBeInstanceOf(Promise);
  expect(steps).toBe(sliceMsMax);
  expect(runSliced(clock, work(0))).toBe(0);
  while (waiting.length > 0) await turn();
  expect(await second).toBe(sliceMsMax);
});

test('only one of several long tasks runs per tick', async () => {
  const { clock, work, waiting, turn } = fakeEventLoop();
  let steps = 0;
  const each = 4 * sliceMsMax;
  const tasks = [1, 2, 3].map(
    async () =>
      await runSliced(
        clock,
        work(each, () => steps++),
      ),
  );
  const stepsPerTick: number[] = [];
  while (waiting.length > 0) {
    const before = steps;
    await turn();
    stepsPerTick.push(steps - before);
  }
  expect(Math.max(...stepsPerTick)).toBe(sliceMsMax);
  expect(await Promise.all(tasks)).toEqual([each, each, each]);
});

test('pacer returns a promise to wait for only when the current time slice is used up', async () => {
  const { clock, work, turn } = fakeEventLoop();
  const paced = pacer(clock);
  expect(paced()).toBeUndefined();
  for (const _ of work(sliceMsMax));
  const rest = paced();
  expect(rest).toBeInstanceOf(Promise);
  await turn();
  await rest;
  expect(paced()).toBeUndefined();
});
