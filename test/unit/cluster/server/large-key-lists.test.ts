import { expect, test } from 'vitest';
import { byteStringFromUtf8 } from '../../../../src/base/lib/index.ts';
import { LargeKeyLists } from '../../../../src/cluster/server/large-key-lists.ts';

const leaderIndex = 20;

/** Makes a consistent read of a large list on a follower, whose state has `ownIndex` after it has waited. */
async function read(ownIndex: number, { staysCurrent = true } = {}) {
  const log = { isCurrent: true, isLeader: false };
  const calls: Record<string, unknown>[] = [];
  const route = async (method: string, request: { AllowStale?: boolean }) => {
    calls.push({ method, ...request });
    if (request.AllowStale !== true) return { Index: leaderIndex, KnownLeader: true, LastContact: 0, from: 'leader' };
    log.isCurrent = staysCurrent;
    return { Index: ownIndex, KnownLeader: true, LastContact: 1e6, from: 'follower' };
  };
  const store = { firstKeys: () => [{ Key: 'a', Value: { length: 1 << 20 } }] };
  const lists = new LargeKeyLists({ datacenter: 'dc1', store, log, forwarding: { route }, handlers: {} } as never);
  const request = { Datacenter: 'dc1', Token: 'secret', Key: byteStringFromUtf8('a'), RequireConsistent: true };
  return { reply: await lists.read(request, undefined), calls };
}

test("a follower serves a large list itself once it has the leader's index for the same token and consistency", async () => {
  const { reply, calls } = await read(leaderIndex);
  expect(reply).toMatchObject({ from: 'follower', LastContact: 0 });
  expect(calls).toMatchObject([
    { method: 'KVS.ListKeys', Prefix: 'a', Token: 'secret', RequireConsistent: true },
    { method: 'KVS.List', Token: 'secret', MinQueryIndex: leaderIndex - 1 },
  ]);
});

test.each([
  ['still lags', leaderIndex - 1, {}],
  ['is no longer current', leaderIndex, { staysCurrent: false }],
])('a follower that %s forwards the read', async (_, ownIndex, options) => {
  const { reply, calls } = await read(ownIndex, options);
  expect(reply).toMatchObject({ from: 'leader' });
  expect(calls.at(-1)).toMatchObject({ RequireConsistent: true, MinQueryIndex: leaderIndex - 1 });
});
