import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { sortSliced } from '../../../../../src/base/lib/index.ts';

test('the time-sliced sort is stable and matches toSorted', async () => {
  const items = fc.array(fc.nat(50), { maxLength: 3000, size: 'max' });
  await fc.assert(
    fc.property(items, (values) => {
      const rows = values.map((value, at) => ({ value, at }));
      const byValue = (a: { value: number }, b: { value: number }): number => a.value - b.value;
      const work = sortSliced(rows, byValue);
      let step = work.next();
      let steps = 0;
      for (; step.done !== true; step = work.next()) steps++;
      expect(step.value).toEqual(rows.toSorted(byValue));
      if (values.length > 1000) expect(steps).toBeGreaterThan(10);
    }),
    { numRuns: 50 },
  );
});
