import { beforeEach, expect, test } from 'vitest';
import { byteStringFromUtf8 } from '../../../../src/base/lib/index.ts';
import { type CallName, leaderOutOfMemory, semaphoreFlags } from '../../../../src/base/model/index.ts';
import { type SingleServer, singleServer } from '../../../helpers/sim/single-server.ts';

let single: SingleServer;
let isFull: boolean;
let removals: number;
let session: string;

type Call = readonly [CallName, object];
const send = ([name, request]: Call): Promise<unknown> => single.call(name, request);
const entry = (key: string, value = '', more = {}) => ({
  Key: byteStringFromUtf8(key),
  Value: Buffer.from(value),
  ...more,
});
const kv = (Op: string, ...args: Parameters<typeof entry>): Call => ['KVS.Apply', { Op, DirEnt: entry(...args) }];
const txn = (...Ops: object[]): Call => ['Txn.Apply', { Ops }];
const register = (more: object): Call => ['Catalog.Register', { Node: 'n', Address: '192.0.2.1', ...more }];
const web = { ID: 'web', Service: 'web', Port: 80 };
const check = (CheckID: string, Status: string) => ({ Node: 'n', CheckID, Name: 'c', ServiceID: 'web', Status });
const createSession: Call = ['Session.Apply', { Op: 'create', Session: { Node: 'n', NodeChecks: [] } }];
const defaults = (Name: string): Call => [
  'ConfigEntry.Apply',
  { Op: 'upsert', Entry: { Kind: 'service-defaults', Name, Protocol: 'http' } },
];

beforeEach(async () => {
  [isFull, removals] = [false, 0];
  single = singleServer({
    memory: {
      admitsWrite: () => !isFull,
      writeRefusal: async (kind) => kind,
      dataRemoved: () => {
        removals++;
      },
      monitorRestore: async () => async () => undefined,
    },
  });
  await single.server.start();
  await send(kv('set', 'old', 'value'));
  await send(register({ Service: web, Check: check('http', 'passing') }));
  await send(defaults('web'));
  session = (await send(createSession)) as string;
  isFull = true;
});

const newService = { Service: { Verb: 'set', Node: 'n', Service: { ...web, ID: 'web2' } } };
const newKey = { KV: { Verb: 'set', DirEnt: entry('new') } };

test.each<[string, string, Call]>([
  ['a new key', 'other', kv('set', 'new')],
  ['a longer value', 'other', kv('cas', 'old', 'longer value')],
  ['a transaction with a new key', 'other', txn({ KV: { Verb: 'delete', DirEnt: entry('old') } }, newKey)],
  ['a transaction with a new service and a new key', 'other', txn(newService, newKey)],
  ['a lock with a large value', 'other', kv('lock', 'new', 'x'.repeat(5_000))],
  ['a new config entry', 'other', defaults('api')],
  ['a transaction with a new service', 'discovery', txn(newService)],
  ['a new node', 'discovery', register({ Node: 'other' })],
  ['a new service instance', 'discovery', register({ Service: { ...web, ID: 'web2' } })],
  ['a much larger service instance', 'discovery', register({ Service: { ...web, Tags: ['x'.repeat(2_000)] } })],
  ['a new check', 'discovery', register({ Checks: [check('tcp', 'passing')] })],
  ['a new session', 'discovery', createSession],
  ['a new lock', 'discovery', kv('lock', 'new', 'holder')],
  ['a new holder of a semaphore', 'discovery', kv('cas', 'old', 'two holders', { Flags: semaphoreFlags })],
])('a full leader refuses %s at the limit for the kind %s', async (_, kind, call) => {
  const { lastIndex } = single.store;
  await expect(send(call)).rejects.toThrow(`${leaderOutOfMemory}: ${kind}`);
  expect(single.store.lastIndex).toBe(lastIndex);
});

test('a refusal removes the earlier tombstones within seconds', async () => {
  await send(kv('delete', 'old'));
  await single.clock.advance(10_000);
  expect(single.store.tombstones()).toHaveLength(1);
  await expect(send(kv('set', 'new'))).rejects.toThrow(leaderOutOfMemory);
  await single.clock.advance(3000);
  expect([single.store.tombstones(), removals]).toEqual([[], 2]);
});

test.each<[string, number, () => Call]>([
  ['a value of the same size', 0, () => kv('set', 'old', 'other')],
  ['a lock on a stored key', 0, () => kv('lock', 'old', '', { Session: session })],
  ['a change of health', 0, () => register({ Check: { ...check('http', 'critical'), Output: 'connection refused' } })],
  ['a change of health in a transaction', 0, () => txn({ Check: { Verb: 'set', Check: check('http', 'critical') } })],
  ['maintenance mode', 0, () => register({ Check: check('_service_maintenance:web', 'critical') })],
  ['a new address of an instance', 0, () => register({ Service: { ...web, Address: '192.0.2.200' } })],
  ['an update of a config entry', 0, () => defaults('web')],
  ['a recursive delete', 1, () => kv('delete-tree', '')],
  ['a delete in a transaction', 1, () => txn({ KV: { Verb: 'delete', DirEnt: entry('old') } })],
  ['a deregistration', 1, () => ['Catalog.Deregister', { Node: 'n', ServiceID: 'web' }]],
  ['the end of a session', 1, () => ['Session.Apply', { Op: 'destroy', Session: { ID: session } }]],
])('a full leader accepts %s', async (_, expectedRemovals, call) => {
  const { lastIndex } = single.store;
  await send(call());
  expect(single.store.lastIndex).toBe(lastIndex + 1);
  expect(removals).toBe(expectedRemovals);
});
