// Tests the suggestions for mistyped words.
import { expect, test } from 'vitest';
import { suggestion } from '../../../src/cli/typo-suggestion.ts';
import { editDistance } from '../../../src/base/lib/index.ts';
import { run } from '../../helpers/components/cli.ts';

test.each([
  ['kv', 'kv', 0],
  ['memebrs', 'members', 1],
  ['cat', 'catalog', 4],
  ['', 'kv', 2],
  ['reload', 'leave', 5],
  ['snpashto', 'snapshot', 2],
] as const)('the words %s and %s have an edit distance of %i', (a, b, distance) => {
  expect(editDistance(a, b, 9)).toBe(distance);
  expect(editDistance(b, a, 9)).toBe(distance);
});

test.each([
  ['MEMBERS', 'members'],
  ['memebrs', 'members'],
  ['zzz', undefined],
  ['kw', 'kv'],
  ['k', undefined],
])('the suggestion for %s is %s', (word, expected) => {
  expect(suggestion(word, ['kv', 'members', 'monitor'])).toBe(expected);
});

test('the suggestion is printed after the command list and does not change the exit code', async () => {
  const mistyped = await run(['memebrs']);
  expect(mistyped).toMatchObject({ exit: 127, stdout: '' });
  expect(mistyped.stderr).toMatch(/\n\nDid you mean "portolan members"\?\n$/);
  expect((await run(['acl', 'toekn', 'list'])).stderr).toContain('Did you mean "portolan acl token"?');
  expect((await run(['zzzzzz'])).stderr).not.toContain('Did you mean');
  expect((await run(['kv'])).stderr).not.toContain('Did you mean');
});
