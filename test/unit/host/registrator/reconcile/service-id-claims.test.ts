// The rules by which one of several containers gets a service ID that they all request.
import { expect, test } from 'vitest';
import { ServiceIdClaims } from '../../../../../src/host/registrator/reconcile/service-id-claims.ts';

test.each([
  ['running', 'running', 'first'],
  ['running', 'stopped', 'first'],
  ['stopped', 'stopped', 'first'],
  ['stopped', 'running', 'second'],
])('if a %s container holds an ID and a %s one requests it, the %s one has it', (first, second, holder) => {
  const claims = new ServiceIdClaims();
  claims.take('web', 'first', first === 'stopped');
  expect(claims.take('web', 'second', second === 'stopped')).toBe(holder === 'first' ? 'first' : undefined);
  expect(claims.holder('web')).toBe(holder);
});

test('only the holder can release an ID, which notifies the containers that still wait for it', () => {
  const claims = new ServiceIdClaims();
  for (const container of ['first', 'second', 'third']) claims.take('web', container);
  expect(claims.release('web', 'second')).toEqual([]);
  expect(claims.holder('web')).toBe('first');
  expect(claims.release('web', 'first')).toEqual(['third']);
  expect(claims.holder('web')).toBeUndefined();
});

test('a claim stays confirmed for its holder, but is provisional again after a takeover', () => {
  const claims = new ServiceIdClaims();
  claims.take('web', 'first', true);
  claims.setConfirmed('web', 'first', true);
  claims.take('web', 'first', true);
  expect(claims.isConfirmed('web')).toBe(true);
  claims.take('web', 'second');
  claims.take('web', 'third');
  expect(claims.isConfirmed('web')).toBe(false);
  expect(claims.setConfirmed('web', 'second', true)).toEqual(['third']);
});

test('only the holder confirms a claim, and a waiting container is told once', () => {
  const claims = new ServiceIdClaims();
  for (const container of ['first', 'second']) claims.take('web', container);
  expect([claims.setConfirmed('web', 'second', true), claims.isConfirmed('web')]).toEqual([[], false]);
  expect([true, true, false].map((value) => claims.setConfirmed('web', 'first', value))).toEqual([['second'], [], []]);
});
