// Simulates clients that repeat a blocking query with the last index they received. Under any concurrent writes, each
// client must end with the result of a plain read, and its query must return only when the index has increased.
import {
  type Arbitrary,
  array,
  assert as assertProperty,
  constant,
  constantFrom,
  integer,
  oneof,
  property,
  record,
} from 'fast-check';
import { expect, test } from 'vitest';
import { sizeOf } from '../../../helpers/settings.ts';
import { check, service } from '../state/helpers.ts';
import { type SingleServer, singleServer } from '../../../helpers/sim/single-server.ts';

const nodeNames = ['n1', 'n2'];
const serviceNames = ['web', 'api'];
const keys = ['a', 'a/b', 'b'];

type Write =
  | { readonly op: 'service' | 'drop-service'; readonly node: string; readonly name: string; readonly port: number }
  | { readonly op: 'check'; readonly node: string; readonly status: string }
  | { readonly op: 'set' | 'delete'; readonly key: string; readonly value: number }
  | { readonly op: 'session'; readonly node: string };

const node = constantFrom(...nodeNames);
const value = integer({ min: 1, max: 2 });
const write: Arbitrary<Write> = oneof(
  record({
    op: constantFrom('service' as const, 'service' as const, 'drop-service' as const),
    node,
    name: constantFrom(...serviceNames),
    port: value,
  }),
  record({ op: constant('check' as const), node, status: constantFrom('passing', 'critical') }),
  record({ op: constantFrom('set' as const, 'set' as const, 'delete' as const), key: constantFrom(...keys), value }),
  record({ op: constant('session' as const), node }),
);

function send({ call }: SingleServer, given: Write): Promise<unknown> {
  switch (given.op) {
    case 'service':
      return call('Catalog.Register', {
        Node: given.node,
        Address: '192.0.2.1',
        Service: service({ Service: given.name, Port: given.port }),
      });
    case 'drop-service':
      return call('Catalog.Deregister', { Node: given.node, ServiceID: given.name });
    case 'check':
      return call('Catalog.Register', {
        Node: given.node,
        Address: '192.0.2.1',
        Check: check({ Node: given.node, CheckID: 'c', Status: given.status }),
      });
    case 'set':
    case 'delete':
      return call('KVS.Apply', { Op: given.op, DirEnt: { Key: given.key, Value: Buffer.from([given.value]) } });
    case 'session':
      // Creating a session fails if the node is not registered yet, which is a valid outcome here.
      return call('Session.Apply', { Op: 'create', Session: { Node: given.node } }).catch(() => undefined);
  }
}

type Query = (single: SingleServer, MinQueryIndex: number) => Promise<{ readonly Index: number }>;

const queries: Readonly<Record<string, Query>> = {
  nodes: ({ call }, MinQueryIndex) => call('Catalog.ListNodes', { MinQueryIndex }),
  services: ({ call }, MinQueryIndex) => call('Catalog.ListServices', { MinQueryIndex }),
  sessions: ({ call }, MinQueryIndex) => call('Session.List', { SessionID: '', MinQueryIndex }),
  all: ({ call }, MinQueryIndex) => call('KVS.List', { Key: '', MinQueryIndex }),
  ...Object.fromEntries(
    [...serviceNames, 'nowhere'].flatMap((ServiceName): [string, Query][] => [
      [
        `health ${ServiceName}`,
        ({ call }, MinQueryIndex) => call('Health.ServiceNodes', { ServiceName, MinQueryIndex }),
      ],
      [
        `catalog ${ServiceName}`,
        ({ call }, MinQueryIndex) => call('Catalog.ServiceNodes', { ServiceName, MinQueryIndex }),
      ],
    ]),
  ),
  ...Object.fromEntries(
    [...keys, 'none'].flatMap((Key): [string, Query][] => [
      [`key ${Key}`, ({ call }, MinQueryIndex) => call('KVS.Get', { Key, MinQueryIndex })],
      [`prefix ${Key}`, ({ call }, MinQueryIndex) => call('KVS.List', { Key, MinQueryIndex })],
    ]),
  ),
};

/** Runs all pending callbacks. Nothing in this test waits for a timer. */
const settle = (): Promise<void> => new Promise((done) => setImmediate(done));

const textOf = (reply: object): string =>
  JSON.stringify(reply, (_, item: unknown) => (typeof item === 'bigint' ? String(item) : item));

/**
 * Serializes a response for comparison, and omits the index if the result is empty. An empty result has the index of
 * the whole table. Unrelated writes change that index, and they need not wake the watcher.
 */
const comparableText = ({ Index, ...body }: { readonly Index: number }): string => {
  const isEmpty = Object.values(body).some((part) => part === null || (Array.isArray(part) && part.length === 0));
  return isEmpty ? textOf(body) : `${Index}: ${textOf(body)}`;
};

class Watcher {
  readonly name: string;
  reply: { readonly Index: number } | undefined;
  returns = 0;
  readonly #query: Query;
  #ended = false;

  constructor(name: string, query: Query) {
    this.name = name;
    this.#query = query;
  }

  async run(single: SingleServer): Promise<void> {
    while (!this.#ended) {
      const index = this.reply?.Index ?? 0;
      const reply = await this.#query(single, index).catch(() => undefined);
      if (reply === undefined) return;
      if (this.#ended) return;
      expect(reply.Index, `${this.name} returned an unchanged index`).toBeGreaterThan(index);
      this.reply = reply;
      this.returns++;
    }
  }

  end(): void {
    this.#ended = true;
  }
}

test('watchers miss no change and return only when their index has increased', { tags: 'ci' }, async () => {
  await assertProperty(
    property(array(array(write, { minLength: 1, maxLength: 3 }), { minLength: 1, maxLength: 12 }), async (batches) => {
      const single = singleServer();
      await single.server.start();
      const watchers = Object.entries(queries).map(([name, query]) => new Watcher(name, query));
      const failures: unknown[] = [];
      const runs = watchers.map((watcher) => watcher.run(single).catch((error: unknown) => failures.push(error)));
      await settle();
      for (const batch of batches) {
        const before = watchers.map(({ reply, returns }) => ({ index: reply!.Index, returns }));
        await Promise.all(batch.map((each) => send(single, each)));
        await settle();
        for (const [at, watcher] of watchers.entries()) {
          const { index, returns } = before[at]!;
          const now = await queries[watcher.name]!(single, 0);
          const description = `${watcher.name} after ${JSON.stringify(batch)}`;
          expect(comparableText(watcher.reply!), description).toBe(comparableText(now));
          expect(now.Index, `${description}: the index decreased`).toBeGreaterThanOrEqual(index);
          // A watcher returns at most once per write, and never if the index is unchanged.
          expect(watcher.returns - returns, `${description}: returns`).toBeLessThanOrEqual(
            now.Index > index ? batch.length : 0,
          );
        }
      }
      for (const watcher of watchers) watcher.end();
      single.server.stop();
      await Promise.all(runs);
      expect(failures).toEqual([]);
    }),
    { numRuns: sizeOf({ quick: 25, soak: 200 }) },
  );
});
