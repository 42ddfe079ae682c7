// Applies random commands to the store and to a simple model, and compares their results. It also checks index changes,
// watcher notifications, and that unchanged results remain the same objects.
import {
  type Arbitrary,
  array,
  assert,
  boolean,
  constant,
  constantFrom,
  integer,
  oneof,
  property,
  record,
} from 'fast-check';
import { expect, test } from 'vitest';
import { CallError } from '../../../../src/base/model/index.ts';
import { type IndexedResult, type Command, StateStore } from '../../../../src/cluster/state/index.ts';
import { check, service } from './helpers.ts';
import { sizeOf } from '../../../helpers/settings.ts';

const nodeNames = ['n1', 'n2', 'N3'];
const serviceNames = ['web', 'api'];
const statuses = ['passing', 'critical'];
const keys = ['', 'a', 'a/b', 'a/b/c', 'ab', 'b', '\u00ff'];

/**
 * A random write. Each service ID always has the same name and each check ID the same service, so no write moves a row
 * from one service's list to another.
 */
type Op =
  | { readonly op: 'node'; readonly node: string; readonly meta: string }
  | { readonly op: 'service'; readonly node: string; readonly name: string; readonly port: number }
  | { readonly op: 'check'; readonly node: string; readonly of: string; readonly status: string }
  | { readonly op: 'broken'; readonly node: string; readonly name: string }
  | { readonly op: 'drop-node' | 'drop-service' | 'drop-check'; readonly node: string; readonly name: string }
  | { readonly op: 'set' | 'delete' | 'delete-tree'; readonly key: string; readonly value: number }
  | { readonly op: 'cas' | 'delete-cas'; readonly key: string; readonly value: number; readonly fits: boolean };

const node = constantFrom(...nodeNames);
const name = constantFrom(...serviceNames);
const key = constantFrom(...keys.slice(1));
const value = integer({ min: 1, max: 2 });
const opArbitrary: Arbitrary<Op> = oneof(
  record({ op: constant('node' as const), node, meta: constantFrom('x', 'y') }),
  record({ op: constant('service' as const), node, name, port: value }),
  record({
    op: constant('check' as const),
    node,
    of: constantFrom('', ...serviceNames),
    status: constantFrom(...statuses),
  }),
  record({ op: constant('broken' as const), node, name }),
  record({ op: constantFrom('drop-node' as const, 'drop-service' as const, 'drop-check' as const), node, name }),
  record({ op: constantFrom('set' as const, 'delete' as const), key, value }),
  record({ op: constant('delete-tree' as const), key: constantFrom(...keys), value }),
  record({ op: constantFrom('cas' as const, 'delete-cas' as const), key, value, fits: boolean() }),
);

interface ModelNode {
  meta: string;
  readonly services: Map<string, number>;
  readonly checks: Map<string, string>;
}

interface Model {
  readonly nodes: Map<string, ModelNode>;
  readonly kv: Map<string, number>;
}

function commandOf(op: Op, store: StateStore, model: Model): Command {
  const dc = { Datacenter: 'dc1' };
  switch (op.op) {
    case 'node':
      return { type: 'Register', request: { ...dc, Node: op.node, Address: '192.0.2.1', NodeMeta: { m: op.meta } } };
    case 'service': {
      const Service = service({ Service: op.name, Port: op.port });
      return { type: 'Register', request: { ...dc, Node: op.node, Address: '', SkipNodeUpdate: true, Service } };
    }
    case 'check': {
      const Check = check({ Node: op.node, CheckID: `c-${op.of}`, ServiceID: op.of, Status: op.status });
      return { type: 'Register', request: { ...dc, Node: op.node, Address: '', SkipNodeUpdate: true, Check } };
    }
    case 'broken': {
      // Only the last check is invalid, so the store must roll back the node, the service and the first check.
      const Checks = [
        check({ Node: op.node, CheckID: 'c-', Status: 'warning' }),
        check({ Node: op.node, CheckID: 'bad', ServiceID: 'nowhere' }),
      ];
      const Service = service({ Service: op.name, Port: 99 });
      return { type: 'Register', request: { ...dc, Node: op.node, Address: '198.51.100.1', Service, Checks } };
    }
    case 'drop-node':
      return { type: 'Deregister', request: { ...dc, Node: op.node } };
    case 'drop-service':
      return { type: 'Deregister', request: { ...dc, Node: op.node, ServiceID: op.name } };
    case 'drop-check': {
      const ids = [...(model.nodes.get(op.node)?.checks.keys() ?? [])];
      return { type: 'Deregister', request: { ...dc, Node: op.node, CheckID: ids[0] ?? 'none' } };
    }
    default: {
      const ModifyIndex = 'fits' in op && op.fits ? (store.kvGet(op.key).result?.[0]?.ModifyIndex ?? 0) : 1_000_000;
      const DirEnt = { Key: op.key, Value: Buffer.from([op.value]), ModifyIndex };
      return { type: 'KVS', request: { ...dc, Op: op.op, DirEnt } };
    }
  }
}

/** Applies the operation to the model, and returns false if the command must fail. */
function applyToModel(op: Op, model: Model): boolean {
  const { nodes, kv } = model;
  const ensure = (): ModelNode => {
    const known = nodes.get('node' in op ? op.node : '');
    const entry = known ?? { meta: '', services: new Map<string, number>(), checks: new Map<string, string>() };
    if (known === undefined && 'node' in op) nodes.set(op.node, entry);
    return entry;
  };
  switch (op.op) {
    case 'node':
      ensure().meta = op.meta;
      return true;
    case 'service':
      ensure().services.set(op.name, op.port);
      return true;
    case 'check':
      if (op.of !== '' && nodes.get(op.node)?.services.has(op.of) !== true) return false;
      ensure().checks.set(`c-${op.of}`, op.status);
      return true;
    case 'broken':
      return false;
    case 'drop-node':
      nodes.delete(op.node);
      return true;
    case 'drop-service':
      nodes.get(op.node)?.services.delete(op.name);
      nodes.get(op.node)?.checks.delete(`c-${op.name}`);
      return true;
    case 'drop-check': {
      const first = [...(nodes.get(op.node)?.checks.keys() ?? [])][0];
      if (first !== undefined) nodes.get(op.node)!.checks.delete(first);
      return true;
    }
    case 'set':
      kv.set(op.key, op.value);
      return true;
    case 'cas':
      if (op.fits) kv.set(op.key, op.value);
      return true;
    case 'delete':
      kv.delete(op.key);
      return true;
    case 'delete-cas':
      if (op.fits) kv.delete(op.key);
      return true;
    case 'delete-tree':
      for (const stored of kv.keys()) if (stored.startsWith(op.key)) kv.delete(stored);
      return true;
  }
}

type Query = (store: StateStore, watch?: string[]) => IndexedResult<unknown>;
const queries: Readonly<Record<string, Query>> = {
  nodes: (store, watch) => store.nodes(watch),
  services: (store, watch) => store.services(watch),
  any: (store, watch) => store.checksInState('any', watch),
  dump: (store, watch) => store.nodeDump(watch),
  ...Object.fromEntries(
    nodeNames.flatMap((name): [string, Query][] => [
      [`node ${name}`, (store, watch) => store.nodeServices(name.toLowerCase(), watch)],
      [`checks of node ${name}`, (store, watch) => store.nodeChecks(name, watch)],
      [`info of node ${name}`, (store, watch) => store.nodeInfo(name, watch)],
    ]),
  ),
  ...Object.fromEntries(
    [...serviceNames, 'never'].flatMap((name): [string, Query][] => [
      [`catalog ${name}`, (store, watch) => store.serviceNodes(name, watch)],
      [`health ${name}`, (store, watch) => store.serviceHealth(name.toUpperCase(), watch)],
      [`checks of service ${name}`, (store, watch) => store.serviceChecks(name, watch)],
    ]),
  ),
  ...Object.fromEntries(
    statuses.map((status): [string, Query] => [status, (store, watch) => store.checksInState(status, watch)]),
  ),
  ...Object.fromEntries(
    keys.flatMap((key): [string, Query][] => [
      [`key ${key}`, (store, watch) => store.kvGet(key, watch)],
      [`prefix ${key}`, (store, watch) => store.kvList(key, watch)],
    ]),
  ),
};
/** Matches the queries that return the same result object as long as the result is unchanged. */
const keepsIdentity = /^(catalog|health|key|nodes$|any$|passing$|checks)/;
/** Matches the queries whose watchers must be notified of every index change, unless the result was empty. */
const precise = /^(catalog|health|nodes$)/;
/** Matches the queries whose index drops to 1 when the queried node is deleted. */
const mayDecrease = /^node /;

function expectResults(store: StateStore, model: Model): void {
  const sorted = [...model.nodes].toSorted(([a], [b]) => (a.toLowerCase() < b.toLowerCase() ? -1 : 1));
  expect(store.nodes().result.map((row) => row.Node)).toEqual(sorted.map(([name]) => name));
  for (const name of serviceNames) {
    const expected = sorted.flatMap(([node, { services, checks }]) =>
      services.has(name)
        ? [[node, services.get(name), [checks.get('c-'), checks.get(`c-${name}`)].filter(Boolean)]]
        : [],
    );
    const health = store.serviceHealth(name).result;
    expect(health.map((row) => [row.Node.Node, row.Service.Port, row.Checks.map(({ Status }) => Status)])).toEqual(
      expected,
    );
    expect(store.serviceNodes(name).result.map((row) => [row.Node, row.ServicePort])).toEqual(
      expected.map(([node, port]) => [node, port]),
    );
  }
  for (const status of statuses) {
    const count = sorted.flatMap(([, { checks }]) => [...checks.values()].filter((has) => has === status)).length;
    expect(store.checksInState(status).result.length).toBe(count);
  }
  const entries = [...model.kv].toSorted(([a], [b]) => (a < b ? -1 : 1));
  expect((store.kvList('').result ?? []).map((entry) => [entry.Key, entry.Value?.[0]])).toEqual(entries);
}

function textOf(result: unknown): string {
  return JSON.stringify(result, (_, value: unknown) => (typeof value === 'bigint' ? String(value) : value));
}

test(
  'results match a simple model, watchers get no missed or spurious notifications, and indexes do not decrease',
  { tags: 'ci' },
  async () => {
    await assert(
      property(array(opArbitrary, { minLength: 1, maxLength: 40 }), (ops) => {
        const store = new StateStore();
        // Skip index 1, which is the index of an empty result and never that of a real command.
        store.apply(1, { type: 'Tombstone', request: { Datacenter: 'dc1', Op: 'reap', ReapIndex: 0 } });
        const model: Model = { nodes: new Map(), kv: new Map() };
        for (const op of ops) {
          const woken = new Set<string>();
          const before = new Map<string, { readonly indexed: IndexedResult<unknown>; readonly text: string }>();
          const cancels = Object.entries(queries).map(([name, query]) => {
            const watch: string[] = [];
            const indexed = query(store, watch);
            before.set(name, { indexed, text: textOf(indexed.result) });
            return store.watch(watch, () => woken.add(name));
          });
          const command = commandOf(op, store, model);
          const isValid = applyToModel(op, model);
          const apply = (): unknown => store.apply(store.lastIndex + 1, command);
          if (isValid) apply();
          else expect(apply).toThrow(CallError);
          for (const cancel of cancels) cancel();
          expect(store.watchedKeys).toBe(0);
          expectResults(store, model);
          for (const [name, query] of Object.entries(queries)) {
            const now = query(store);
            // Deleting a tree leaves one tombstone at the deleted prefix. A query for a longer prefix does not see that
            // tombstone and may use an older one, so its index can decrease, as in Consul. Such queries are skipped.
            const deeper = /^(?:prefix|names) (.*)$/.exec(name)?.[1];
            if (op.op === 'delete-tree' && deeper?.startsWith(op.key) === true && deeper !== op.key) continue;
            const previous = before.get(name)!;
            const changed = textOf(now.result) !== previous.text;
            const moved = now.index !== previous.indexed.index;
            const about = `${name} at ${JSON.stringify(op)}`;
            if (changed) expect([moved, woken.has(name)], `missed change: ${about}`).toEqual([true, true]);
            if (!isValid)
              expect([moved, woken.has(name)], `changed by a failed command: ${about}`).toEqual([false, false]);
            if (moved && precise.test(name) && previous.text !== '[]') {
              expect(woken.has(name), `index changed without a notification: ${about}`).toBe(true);
            }
            if (woken.has(name)) expect(moved, `spurious notification: ${about}`).toBe(true);
            if (!mayDecrease.test(name))
              expect(now.index, `index decreased: ${about}`).toBeGreaterThanOrEqual(previous.indexed.index);
            if (isValid && !changed && keepsIdentity.test(name)) {
              expect(now.result === previous.indexed.result, `identity lost: ${about}`).toBe(true);
            }
          }
        }
      }),
      { numRuns: sizeOf({ quick: 100, soak: 300 }) },
    );
  },
);
