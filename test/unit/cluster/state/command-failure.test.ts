// Tests the three outcomes of a bad command: it is rejected before it is proposed to Raft, it fails after it is
// committed, or it stops the server.
import * as fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import { encodeShape, goZeroTime, MsgpackError, type MsgpackValue, shapes } from '../../../../src/base/codec/index.ts';
import { CallError, type ConfigEntryRequest } from '../../../../src/base/model/index.ts';
import {
  type Command,
  CommandFaultError,
  type CommandName,
  commandNumbers,
  compileDiscoveryChain,
  joinKey,
  OrderedMap,
  prepareCommand,
  ReplicatedState,
  StateStore,
} from '../../../../src/cluster/state/index.ts';
import { encodeMsgpack } from '../../../helpers/msgpack.ts';
import { check, register, service } from './helpers.ts';

const uuid = '11111111-2222-3333-4444-555555555555';

/** Applies a log entry that has passed no validation. */
function applyEntry(store: StateStore, type: CommandName, request: MsgpackValue): unknown {
  const Data = Buffer.concat([Uint8Array.of(commandNumbers[type]), encodeMsgpack(request)]);
  return new ReplicatedState(store).apply({ Index: store.lastIndex + 1, Term: 1, Data, Extensions: null });
}

async function restored(store: StateStore): Promise<StateStore> {
  const copy = new StateStore();
  await new ReplicatedState(copy).restore(new ReplicatedState(store).snapshot());
  return copy;
}

describe('validation before a command is proposed to Raft', () => {
  test.each([
    ['a negative index', () => encodeShape(shapes.index, -1)],
    ['a negative uint64', () => encodeShape(shapes.uint64, -1n)],
    ['a uint16 of 65536', () => encodeShape(shapes.uint16, 65_536)],
    ['an integer beyond the safe range', () => encodeShape(shapes.int, 2 ** 53)],
    ['a duration that is NaN', () => encodeShape(shapes.durationNs, Number.NaN)],
    ['a time zone offset of 24 hours', () => encodeShape(shapes.time, '2030-01-01T00:00:00+24:00')],
  ])('the encoder rejects %s', (_, encode) => {
    expect(encode).toThrow(MsgpackError);
  });

  test.each([
    ['more values than a request may hold', { Tags: Array.from({ length: 2_200_000 }, () => '') }, /too many values/],
    ['more bytes than a follower accepts', { Address: 'x'.repeat(33 * 1024 * 1024) }, /the limit is 33554432/],
  ])('a command with %s is rejected', { tags: 'ci' }, (_, fields, text) => {
    const request = { Datacenter: 'dc1', Node: 'n', Address: '', Service: service({ Service: 'web', ...fields }) };
    expect(() => prepareCommand({ type: 'Register', request })).toThrow(text);
  });
});

describe('a committed command', () => {
  test('a committed command with a value out of range fails and changes nothing', () => {
    const store = new StateStore();
    const result = applyEntry(store, 'KVS', { Op: 'set', DirEnt: { Key: 'k', Flags: -1n } });
    expect(result).toBeInstanceOf(CommandFaultError);
    expect(store.kvGet('k').result).toBeNull();
  });

  test('a committed command with an integer beyond 2^53, which Consul accepts, is applied', () => {
    const store = new StateStore();
    applyEntry(store, 'Register', { Node: 'n', Service: { ID: 'web', Service: 'web', Port: 2n ** 60n } });
    expect(store.nodeService('n', 'web')?.Port).toBe(Number.MAX_SAFE_INTEGER);
  });

  test('a committed command with a missing field returns an error instead of throwing', () => {
    expect(applyEntry(new StateStore(), 'ConnectCA', { Op: 'set-config' })).toBeInstanceOf(CommandFaultError);
  });

  /** Applies a transaction that writes a key, and whose second operation throws `error`. */
  function applyThrowing(store: StateStore, error: Error): unknown {
    vi.spyOn(store.intentions, 'apply').mockImplementation(() => {
      throw error;
    });
    const Ops = [{ KV: { Verb: 'set', DirEnt: { Key: 'k' } } }, { Intention: { Op: 'create' } }];
    return applyEntry(store, 'Txn', { Ops });
  }

  test('a committed command that throws an unexpected TypeError is rolled back', () => {
    const store = new StateStore();
    expect(applyThrowing(store, new TypeError('bug'))).toBeInstanceOf(CommandFaultError);
    expect(store.kvGet('k')).toEqual({ index: 1, result: null });
  });

  test.each([
    new RangeError('Maximum call stack size exceeded'),
    Object.assign(new Error('Cannot create a string'), { code: 'ERR_STRING_TOO_LONG' }),
  ])('the server stops if a committed command throws %s, because the command may succeed on other servers', (error) => {
    expect(() => applyThrowing(new StateStore(), error)).toThrow(error);
  });
});

describe('snapshots', () => {
  test('a snapshot preserves an intention without timestamps', async () => {
    const store = new StateStore();
    applyEntry(store, 'Intention', { Op: 'create', Intention: { ID: uuid } });
    expect((await restored(store)).intentions.get(uuid).result?.CreatedAt).toBe(goZeroTime);
  });

  test('a snapshot preserves a key that is locked at the highest lock index', async () => {
    const store = new StateStore();
    register(store, { Node: 'n' });
    applyEntry(store, 'Session', { Op: 'create', Session: { ID: uuid, Node: 'n' } });
    applyEntry(store, 'KVS', { Op: 'set', DirEnt: { Key: 'k', LockIndex: 2n ** 64n - 1n } });
    expect(applyEntry(store, 'KVS', { Op: 'lock', DirEnt: { Key: 'k', Session: uuid } })).toBe(true);
    expect((await restored(store)).kvGet('k').result).toEqual(store.kvGet('k').result);
  });

  test(
    'a snapshot preserves a record that combines the data of several commands and is larger than any one of them',
    { tags: 'ci' },
    async () => {
      const store = new StateStore();
      const Tags = Array.from({ length: 1_200_000 }, () => '');
      const Definition = { ScriptArgs: Tags };
      const node = { Datacenter: 'dc1', Node: 'n', Address: '' };
      for (const part of [
        { Service: service({ Service: 'web', Tags }) },
        { Check: check({ Node: 'n', CheckID: 'c', ServiceID: 'web', Definition }) },
      ]) {
        store.apply(store.lastIndex + 1, prepareCommand({ type: 'Register', request: { ...node, ...part } }).decoded);
      }
      expect((await restored(store)).nodeCheck('n', 'c')?.ServiceTags?.length).toBe(Tags.length);
    },
  );
});

describe('unusual names', () => {
  const name = fc.string({ unit: fc.constantFrom('\0', '\x01', '\x02', 'a', '\uffff'), maxLength: 3 });

  test('a prefix scan by the first part of a two-part key returns the matching keys in order, even with control characters', async () => {
    await fc.assert(
      fc.property(fc.uniqueArray(fc.tuple(name, name), { selector: (pair) => JSON.stringify(pair) }), (pairs) => {
        const map = new OrderedMap<readonly [string, string]>();
        for (const pair of pairs) map.set(joinKey(...pair), pair);
        const sorted = pairs.toSorted(([a, x], [b, y]) => ((a === b ? x < y : a < b) ? -1 : 1));
        expect(map.values()).toEqual(sorted);
        for (const [first] of pairs) {
          expect(map.prefixView(joinKey(first, '')).values()).toEqual(sorted.filter(([other]) => other === first));
        }
      }),
    );
  });

  test('deleting the node "a" keeps the sessions of the node "a<NUL>b"', () => {
    const store = new StateStore();
    for (const Node of ['a', 'a\0b']) register(store, { Node });
    applyEntry(store, 'Session', { Op: 'create', Session: { ID: uuid, Node: 'a\0b' } });
    applyEntry(store, 'Deregister', { Node: 'a' });
    expect(store.sessions().result).toHaveLength(1);
  });
});

describe('discovery chains', () => {
  function write(store: StateStore, Entry: ConfigEntryRequest['Entry']): void {
    const command: Command = { type: 'ConfigEntry', request: { Datacenter: 'dc1', Op: 'upsert', Entry } };
    store.apply(store.lastIndex + 1, command);
  }

  test('the wildcard failover also applies to a subset named "constructor", which is a property of every JavaScript object', () => {
    const store = new StateStore();
    const subsets = { DefaultSubset: 'constructor', Subsets: { constructor: {} } };
    write(store, { Kind: 'service-resolver', Name: 'web', ...subsets, Failover: { '*': { Datacenters: ['dc2'] } } });
    const request = { service: 'web', datacenter: 'dc1', useInDatacenter: 'dc1', trustDomain: 'consul' };
    const { chain } = compileDiscoveryChain((kind, name) => store.configEntries.find(kind, name), request);
    expect(chain.Nodes[chain.StartNode]?.Resolver?.Failover?.Targets).toEqual(['constructor.web.default.dc2']);
  });

  test.each([
    ['nested too deeply', 257, ['a'], /nests more than 256 splitters/],
    ['doubling the number of splits at each level', 40, ['a', 'b'], /expands to more than 250000 splits/],
  ])('splitters that are %s are rejected', { tags: 'ci' }, (_, levels, names, text) => {
    const store = new StateStore();
    write(store, { Kind: 'proxy-defaults', Name: 'global', Config: { protocol: 'http' } });
    const splitter = (Name: string, next: number) =>
      ({
        Kind: 'service-splitter',
        Name,
        Splits: names.map((one) => ({ Service: one + next, Weight: 100 / names.length })),
      }) as const;
    // Writing a splitter compiles the levels below it. The test writes the upper levels first, while the lower ones do
    // not exist yet. Each of these writes therefore compiles only two levels and stays within the limits.
    for (let level = 1; level < levels; level++)
      for (const one of names) write(store, splitter(one + level, level + 1));
    expect(() => write(store, splitter('top', 1))).toThrow(CallError);
    expect(() => write(store, splitter('top', 1))).toThrow(text);
  });
});
