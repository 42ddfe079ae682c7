import { expect, test } from 'vitest';
import { mayHaveStartError, startErrorOf } from '../../../../../src/host/registrator/engine/start-error.ts';

test('only the exit codes 125 to 128 can belong to a failed start', () => {
  expect(
    [124, 125, 128, 129].filter((code) => mayHaveStartError({ Id: 'id', Status: `Exited (${code}) 1 second ago` })),
  ).toEqual([125, 128]);
});

test.each([
  [{ Error: 'runc: unable to start container process: exec: "app": not found: unknown' }, 'exec: "app": not found'],
  [{ Error: 'exec: "app -p secret": not found' }, 'exec: "app …": not found'],
  [{ Error: 'exec: "KEY=secret": not found' }, 'exec: "KEY=…": not found'],
  [{ Error: 'an earlier failure', Running: true }, undefined],
])('the start error of %j is %s', (State, reason) => {
  expect(startErrorOf({ Id: 'id', State })).toBe(reason);
});
