/** Long work ends its turn by the clock, and one turn is never that of two long works. */
import { expect, test } from 'vitest';
import { type Clock, inTurns, pacer, pieceMsMax } from '../../../src/interfaces/index.ts';

/** The clock and the event loop of one who works: time passes by work alone, turns when the test says so. */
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
    /** One turn of the event loop, with what its promises do. */
    turn: async () => {
      for (const callback of waiting.splice(0)) callback();
      await new Promise((resolve) => setImmediate(resolve));
    },
    /** So many steps, a millisecond each. */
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

test('short work is done at once', () => {
  const { clock, work, waiting } = workshop();
  expect(inTurns(clock, work(pieceMsMax - 1))).toBe(pieceMsMax - 1);
  expect(waiting).toEqual([]);
});

test('long work lets others go first whenever the time of a piece is over', async () => {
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

test('works that follow each other in one turn share its time, and short ones are done in it all the same', async () => {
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

test('of many long works one has its turn at a time', async () => {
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

test('a loop whose steps are answered at once is paced the same way', async () => {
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
