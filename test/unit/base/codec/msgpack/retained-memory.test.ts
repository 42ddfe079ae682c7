// Tests how much memory decoded values retain. This matters because a server holds 100,000 records, and each garbage
// collection scans them all. Each limit lies well between the expected size and the size after a regression.
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { decodeShape, encodeShape, type Shape, shapes } from '../../../../../src/base/codec/index.ts';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;
const count = 20_000;

/**
 * The number of measurements. Their median is used, so that an unrelated allocation during one of them has no effect.
 */
const measurements = 5;

/** Returns the heap bytes per value when many equal values are decoded. */
function bytesOf<T>(shape: Shape<T, T>, value: T): number {
  const bytes = encodeShape(shape, value);
  const measured = Array.from({ length: measurements }, () => {
    const retained = Array.from({ length: count }, () => decodeShape(shape, bytes));
    collect();
    const heapBefore = process.memoryUsage().heapUsed;
    retained.fill(shape.zero);
    collect();
    return (heapBefore - process.memoryUsage().heapUsed) / count;
  });
  return measured.toSorted((x, y) => x - y)[Math.floor(measurements / 2)]!;
}

test('a decoded one-item list retains less than 80 bytes, which shows that the array has no spare capacity', () => {
  expect(bytesOf(shapes.list(shapes.int), [1])).toBeLessThan(80);
});

test('a decoded time with millisecond precision retains less than 80 bytes, which shows that V8 stores it as one flat string', () => {
  expect(bytesOf(shapes.time, '2026-11-20T09:54:30.581Z')).toBeLessThan(80);
});
