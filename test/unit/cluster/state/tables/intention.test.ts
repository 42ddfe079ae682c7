// Tests that intentions are indexed by precedence and by source and destination, so that writes and lists need no scan
// or sort.
import * as fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { type Intention, intentionPrecedence, type IntentionRequest } from '../../../../../src/base/model/index.ts';
import { StateStore } from '../../../../../src/cluster/state/index.ts';
import { OrderedMap } from '../../../../../src/cluster/state/storage/ordered-map.ts';

const idOf = (number: number): string => `a0000000-0000-4000-8000-${String(number).padStart(12, '0')}`;

function write(number: number, SourceName: string, DestinationName: string): IntentionRequest {
  const ends = { SourceNS: 'default', SourceName, DestinationNS: 'default', DestinationName };
  const Intention = { ...ends, ID: idOf(number), Precedence: intentionPrecedence(ends) };
  return { Datacenter: 'dc1', Op: 'update', Intention };
}

function remove(number: number): IntentionRequest {
  return { Datacenter: 'dc1', Op: 'delete', Intention: { ID: idOf(number) } };
}

/**
 * Applies the requests in one transaction.
 * @returns true if it succeeded.
 */
function apply(store: StateStore, requests: readonly IntentionRequest[]): boolean {
  const Ops = requests.map((Intention) => ({ Intention }));
  const { Errors } = store.apply(store.lastIndex + 1, { type: 'Txn', request: { Datacenter: 'dc1', Ops } });
  return (Errors?.length ?? 0) === 0;
}

test('the intention list stays sorted through writes, rejections and rollbacks', { tags: 'ci' }, async () => {
  const name = fc.constantFrom('*', 'a', 'A', 'a-b', 'ab', 'b');
  const number = fc.nat(7);
  const request = fc.oneof(
    fc.tuple(number, name, name).map((words) => write(...words)),
    number.map(remove),
  );
  const order = (a = '', b = ''): number => (a < b ? -1 : Number(a > b));
  const endsOf = (one: Partial<Intention>): string => `${one.SourceName}>${one.DestinationName}`.toLowerCase();
  await fc.assert(
    fc.property(fc.array(fc.array(request, { minLength: 1, maxLength: 4 }), { minLength: 20 }), (transactions) => {
      const store = new StateStore();
      let model = new Map<string, Partial<Intention>>();
      for (const requests of transactions) {
        const next = new Map(model);
        const fits = requests.every(({ Op, Intention }) => {
          next.delete(Intention.ID!);
          if (Op === 'delete') return true;
          const isFree = ![...next.values()].some((other) => endsOf(other) === endsOf(Intention));
          next.set(Intention.ID!, Intention);
          return isFree;
        });
        expect(apply(store, requests)).toBe(fits);
        if (fits) model = next;
        const sorted = [...model.values()].sort(
          (a, b) =>
            b.Precedence! - a.Precedence! ||
            order(a.SourceName, b.SourceName) ||
            order(a.DestinationName, b.DestinationName),
        );
        expect(store.intentions.list().result).toMatchObject(sorted);
      }
    }),
    { seed: 19 },
  );
});

test('writing an intention does not scan the other intentions', () => {
  const store = new StateStore();
  const lists = vi.spyOn(OrderedMap.prototype, 'values');
  for (let number = 0; number < 100; number++) apply(store, [write(number, 'web', `service-${number}`)]);
  const made = lists.mock.calls.length;
  lists.mockRestore();
  expect(made).toBe(0);
  expect(store.intentions.list().result).toHaveLength(100);
});

test('intentions are matched regardless of the letter case of the name', () => {
  const store = new StateStore();
  apply(store, [write(1, 'Web', 'DB'), write(2, 'api', 'cache')]);
  const match = (end: 'source' | 'destination', Name: string) =>
    store.intentions.match(end, { Namespace: 'default', Name }).result.map(({ ID }) => ID);
  expect(match('destination', 'db')).toEqual([idOf(1)]);
  expect(match('source', 'web')).toEqual([idOf(1)]);
  expect(match('destination', 'CACHE')).toEqual([idOf(2)]);
});
