import { expect, test } from 'vitest';
import { observeChanges, type ObservedChanges } from '../../../../src/ui/pages/services/observed-changes.ts';
import type { State } from '../../../../src/views/index.ts';

test.each<[string, readonly (readonly [State, number?])[], number | undefined]>([
  ['the first response', [['critical', 1]], undefined],
  ['a change', [['passing'], ['critical', 2]], 2],
  ['a response without a change', [['passing'], ['critical', 2], ['critical', 3]], 2],
  ['a gap without a visible change', [['passing'], ['critical', 2], ['critical']], undefined],
  ['a change during a gap', [['passing'], ['critical']], undefined],
])('the observed time after %s', (_, responses, expected) => {
  let observed: ObservedChanges = new Map();
  for (const [state, atMs] of responses) observed = observeChanges(observed, [['web', state]], atMs);
  expect(observed.get('web')!.sinceMs).toBe(expected);
});
