// Tests that a write which needs no permission, because it changes nothing, does not reach the log.
import { expect, test } from 'vitest';
import type { CallName } from '../../../../../src/base/model/index.ts';
import { masterToken, serverWithRules } from './server-with-rules.ts';

const node = { Node: 'n', Address: '192.0.2.1' };
const unknownId = '11111111-0000-4000-8000-000000000000';
const query = (Session: string) => ({
  Op: 'create',
  Query: {
    ID: '',
    Name: '',
    Session,
    Token: '',
    DNS: { TTL: '' },
    Template: { Type: '', Regexp: '' },
    Service: { Service: 'web', Failover: { NearestN: 0 } },
  },
});

const failure = (text: string): unknown => expect.objectContaining({ message: expect.stringContaining(text) });

test.each<[string, CallName, object, unknown]>([
  ['a registration that skips the node', 'Catalog.Register', { Node: 'n', SkipNodeUpdate: true }, null],
  ['a registration of the same node', 'Catalog.Register', node, null],
  ['a registration of a null check', 'Catalog.Register', { ...node, Checks: [null] }, expect.any(Error)],
  ['the end of an unknown session', 'Session.Apply', { Op: 'destroy', Session: { ID: unknownId } }, ''],
  [
    'an unknown session operation',
    'Session.Apply',
    { Op: 'other', Session: { ID: unknownId } },
    failure('Invalid Session'),
  ],
  ['a transaction without operations', 'Txn.Apply', { Ops: [] }, expect.objectContaining({ Errors: null })],
  [
    'a transaction that only reads',
    'Txn.Apply',
    { Ops: [{ KV: { Verb: 'get-tree', DirEnt: { Key: 'app/' } } }] },
    expect.objectContaining({ Errors: null }),
  ],
  ['a prepared query with an unknown session', 'PreparedQuery.Apply', query(unknownId), failure('invalid session')],
  ['a prepared query with a malformed session', 'PreparedQuery.Apply', query('x'), failure('invalid session')],
])('%s adds no log entry without a token', async (_, method, request, outcome) => {
  const { call, store } = await serverWithRules('');
  await call('Catalog.Register', { ...node, Token: masterToken });
  const { lastIndex } = store;
  expect(await call(method, request).catch((error: unknown) => error)).toEqual(outcome);
  expect(store.lastIndex).toBe(lastIndex);
});
