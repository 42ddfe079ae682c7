import { array, assert, boolean, constantFrom, nat, property, record } from 'fast-check';
import { expect, test } from 'vitest';
import { BoundedMap } from '../../../../../src/base/lib/index.ts';

function mapOf(limits: { entriesMax: number; bytesMax?: number }) {
  const evicted: string[] = [];
  return { evicted, map: new BoundedMap<string>({ ...limits, onEvict: (value) => evicted.push(value) }) };
}

test('the entry that was set longest ago is evicted, even if it was just read', () => {
  const { map, evicted } = mapOf({ entriesMax: 3 });
  for (const key of ['a', 'b', 'c', 'a']) map.set(key, key);
  expect([map.get('b'), map.has('b')]).toEqual(['b', true]);
  map.set('d', 'd');
  expect(evicted).toEqual(['b']);
  expect(map.values()).toEqual(['c', 'a', 'd']);
});

test('a value above the size limit is evicted at once and removes only the earlier value of its key', () => {
  const { map, evicted } = mapOf({ entriesMax: 3, bytesMax: 10 });
  map.set('a', 'small', 2);
  map.set('b', 'other', 3);
  map.set('a', 'large', 11);
  expect([evicted, map.entries(), map.bytes]).toEqual([['large'], [['b', 'other']], 3]);
});

test('clearing evicts nothing and frees all bytes', () => {
  const { map, evicted } = mapOf({ entriesMax: 3, bytesMax: 10 });
  for (const key of ['a', 'b']) map.set(key, key, 4);
  map.clear();
  expect([evicted, map.size, map.bytes]).toEqual([[], 0, 0]);
});

test('the eviction callback may delete entries', () => {
  const map = new BoundedMap<string>({ entriesMax: 3, bytesMax: 10, onEvict: () => map.delete('b') });
  for (const key of ['a', 'b', 'c', 'd']) map.set(key, key, 3);
  expect([map.values(), map.bytes]).toEqual([['c', 'd'], 6]);
});

test('sweeping once per insertion removes obsolete entries as fast as they are inserted', () => {
  const map = new BoundedMap<boolean>({ entriesMax: 10_000 });
  for (let at = 0; at < 50; at++) map.set(`current-${at}`, false);
  for (let at = 0; at < 5000; at++) {
    map.set(`obsolete-${at}`, true);
    map.sweep((isObsolete) => isObsolete);
  }
  expect(map.size).toBeLessThanOrEqual(110);
  expect(map.values().filter((isObsolete) => !isObsolete)).toHaveLength(50);
});

test('any sequence of changes gives the same entries and evictions as a list', { tags: 'ci' }, async () => {
  const change = record({ key: constantFrom('a', 'b', 'c', 'd', 'e', 'f'), bytes: nat(10), deletes: boolean() });
  await assert(
    property(array(change, { size: 'medium' }), (changes) => {
      const { map, evicted } = mapOf({ entriesMax: 3, bytesMax: 12 });
      let list: typeof changes = [];
      const removed: string[] = [];
      const total = () => list.reduce((sum, { bytes }) => sum + bytes, 0);
      for (const each of changes) {
        if (each.deletes) map.delete(each.key);
        else map.set(each.key, each.key, each.bytes);
        list = [...list.filter(({ key }) => key !== each.key), ...(each.deletes ? [] : [each])];
        while (list.length > 3 || total() > 12) removed.push(list.shift()!.key);
        expect([map.values(), map.bytes, evicted]).toEqual([list.map(({ key }) => key), total(), removed]);
      }
    }),
  );
});
