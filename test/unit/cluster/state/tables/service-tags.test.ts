// Tests the union of tags that the catalog keeps for each service name.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { StateStore } from '../../../../../src/cluster/state/index.ts';
import { bytesRetainedBy } from '../../../../helpers/retained-memory.ts';
import { register, service } from '../helpers.ts';

function deregister(store: StateStore, ServiceID: string): void {
  store.apply(store.lastIndex + 1, { type: 'Deregister', request: { Datacenter: 'dc1', Node: 'n', ServiceID } });
}

test(
  'the tags of a service are those of its instances in order of first appearance, after any changes',
  { tags: 'ci' },
  async () => {
    const change = fc.record({
      ID: fc.constantFrom('a', 'b', 'c', 'd'),
      Service: fc.constantFrom('web', 'web', 'Web', 'db', undefined),
      Tags: fc.shuffledSubarray(['x', 'y']),
      isRead: fc.boolean(),
    });
    await fc.assert(
      fc.property(fc.array(change, { minLength: 20 }), (changes) => {
        const store = new StateStore();
        for (const { ID, Service, Tags, isRead } of changes) {
          if (Service === undefined) deregister(store, ID);
          else register(store, { Node: 'n', Service: service({ ID, Service, Tags }) });
          if (!isRead) continue;
          const expected: Record<string, string[]> = {};
          for (const instance of store.nodeServiceList('n').result?.list ?? []) {
            expected[instance.Service] = [
              ...new Set([...(expected[instance.Service] ?? []), ...(instance.Tags ?? [])]),
            ];
          }
          expect(Object.fromEntries(store.services().result)).toEqual(expected);
        }
      }),
    );
  },
);

test('an instance that only repeats the tags of earlier instances does not change the list of services', () => {
  const store = new StateStore();
  const add = (ID: string) => register(store, { Node: 'n', Service: service({ ID, Service: 'web', Tags: ['x'] }) });
  add('a');
  const { result } = store.services();
  add('b');
  add('c');
  deregister(store, 'b');
  expect(store.services().result).toBe(result);
});

test(
  'the name of a service is freed with its last instance, even if the services are never listed',
  { tags: 'ci' },
  async () => {
    const store = new StateStore();
    const [count, nameLength] = [2000, 4000];
    const bytes = await bytesRetainedBy(() => {
      for (let at = 0; at < count; at++) {
        register(store, { Node: 'n', Service: service({ ID: 'id', Service: `${at}`.padEnd(nameLength, 'N') }) });
        deregister(store, 'id');
      }
    });
    expect(bytes / count).toBeLessThan(nameLength / 4);
    expect([...store.services().result]).toEqual([]);
  },
);
