import { expect, test } from 'vitest';
import { editDistance } from '../../../../../src/base/lib/index.ts';

test.each([
  ['service', 'service', 0],
  ['serviec', 'service', 1],
  ['servce', 'service', 1],
  ['services', 'service', 1],
  ['device', 'service', 2],
  ['', 'ab', 2],
  ['abcdef', 'uvwxyz', 4],
  ['a', 'abcdefgh', 4],
])('the edit distance from %j to %j is computed, and is capped at the limit plus one', (a, b, distance) => {
  expect(editDistance(a, b, 3)).toBe(distance);
});
