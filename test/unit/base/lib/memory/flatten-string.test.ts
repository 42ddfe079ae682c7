import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { encodeGoJson } from '../../../../../src/base/codec/index.ts';
import { flattenString } from '../../../../../src/base/lib/index.ts';

test('a flattened string takes little more memory than its characters', () => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const record = Object.fromEntries(Array.from({ length: 30 }, (_, at) => [`Field${at}`, at]));
  const count = 5_000;
  const texts: string[] = [];
  collect();
  const before = process.memoryUsage().heapUsed;
  for (let at = 0; at < count; at++) texts.push(flattenString(encodeGoJson({ ...record, at })));
  collect();
  const each = (process.memoryUsage().heapUsed - before) / count;
  expect(texts[7]).toBe(JSON.stringify({ ...record, at: 7 }));
  expect(each).toBeLessThan(texts[0]!.length * 2);
});
