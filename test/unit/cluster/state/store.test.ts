import { expect, test } from 'vitest';
import { ReplicatedState, StateStore } from '../../../../src/cluster/state/index.ts';

const keyOf = (store: StateStore): string => store.kvGet('key').result?.[0]?.Key ?? '';

test('the store calls onChange before each command, including failed ones, and before a restore', async () => {
  const seen: string[] = [];
  const store: StateStore = new StateStore(() => seen.push(keyOf(store)));
  const pair = {
    Key: 'key',
    Value: Buffer.from('1'),
    Flags: 0n,
    Session: '',
    LockIndex: 0,
    CreateIndex: 0,
    ModifyIndex: 0,
  };
  store.apply(2, { type: 'KVS', request: { Datacenter: 'dc1', Op: 'set', DirEnt: pair } });
  const failing = { ...pair, Session: 'none' };
  expect(() => store.apply(3, { type: 'KVS', request: { Datacenter: 'dc1', Op: 'lock', DirEnt: failing } })).toThrow();
  await new ReplicatedState(store).restore(new ReplicatedState(new StateStore()).snapshot());
  expect(seen).toEqual(['', 'key', 'key']);
  expect(keyOf(store)).toBe('');
});
