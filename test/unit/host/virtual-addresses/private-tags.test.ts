import { expect, test } from 'vitest';
import { isCaller } from '../../../../src/host/virtual-addresses/private/callers.ts';
import { groupOf, tagsOf } from '../../../../src/host/virtual-addresses/private/tags.ts';

const tags = (network: string, datacenter = 'dc1', ...keys: number[]): readonly number[] =>
  tagsOf({ datacenter, gossipKeys: { all: keys.map((key) => Uint8Array.of(key)), onChange() {} } }, network);

test('a tag depends on the network, the datacenter and the key', () => {
  const all = [tags('back'), tags('Back'), tags('back', 'dc2'), tags('back', 'dc1', 1), tags('back', 'dc1', 2)].flat();
  expect(new Set(all).size).toBe(5);
  expect(tags('back', 'DC1')).toEqual(tags('back'));
  expect(tags('back', 'dc1', 2, 1)).toEqual([all[4], all[3]]);
});

test('tags and groups are positive numbers of 31 bits', () => {
  const numbers = Array.from({ length: 50 }, (_, at) => [...tags(`n${at}`), groupOf([`n${at}`])]).flat();
  expect(numbers.filter((number) => number < 1 || number >= 2 ** 31)).toEqual([]);
  expect(groupOf(['a', 'b'])).not.toBe(groupOf(['a,b']));
});

test.each([
  [{}, true],
  [{ bridgePort: 'veth1" }' }, false],
  [{ bridgePort: 1 }, false],
  [{ hardwareAddress: '02:42' }, false],
  [{ networks: 'back' }, false],
])('a stored caller with %j is valid: %s', (changes, isValid) => {
  expect(isCaller({ bridgePort: 'veth1', hardwareAddress: '02:42:ac:11:00:02', networks: ['back'], ...changes })).toBe(
    isValid,
  );
});
