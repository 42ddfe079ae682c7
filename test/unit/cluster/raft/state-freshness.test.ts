import { expect, test } from 'vitest';
import { StateFreshness } from '../../../../src/cluster/raft/state-freshness.ts';
import { DrivenCore, entry } from './core/driven-core.ts';

/** A follower that has applied its only entry, which is the leader's commit index at time 0. */
function follower() {
  const server = new DrivenCore();
  const applier = { appliedIndex: 1 };
  const freshness = new StateFreshness(server.core, applier, server.nowMs);
  const receive = (afterMs: number, fields?: Parameters<DrivenCore['receiveAppend']>[0]) => {
    server.nowMs += afterMs;
    if (fields === undefined) server.receiveHeartbeat();
    else server.receiveAppend(fields);
    freshness.update(server.nowMs);
    return { isCurrent: freshness.isCurrent(server.nowMs), ageMs: freshness.ageMs(server.nowMs) };
  };
  expect(receive(0)).toEqual({ isCurrent: false, ageMs: undefined });
  expect(receive(0, { LeaderCommitIndex: 1 })).toEqual({ isCurrent: true, ageMs: 0 });
  return { applier, freshness, receive };
}

test('heartbeats alone do not keep the state current', () => {
  const { receive } = follower();
  for (let i = 0; i < 5; i++) expect(receive(500).isCurrent).toBe(true);
  expect(receive(500)).toEqual({ isCurrent: false, ageMs: 3000 });
  expect(receive(500, { LeaderCommitIndex: 1 })).toEqual({ isCurrent: true, ageMs: 0 });
});

test('a silent leader raises the age, but reads are not forwarded to it', () => {
  const { freshness } = follower();
  freshness.update(4000);
  expect([freshness.isCurrent(4000), freshness.ageMs(4000)]).toEqual([true, 4000]);
});

test('the age counts from the request whose commit index has been applied', () => {
  const { applier, receive } = follower();
  expect(receive(100, { Entries: [entry(2, 1)], LeaderCommitIndex: 2 }).ageMs).toBe(100);
  applier.appliedIndex = 2;
  expect(receive(300).ageMs).toBe(300);
});

test('the commit index of a new leader counts only when it is an entry of that leader', () => {
  const { applier, receive } = follower();
  expect(receive(100, { Term: 2, Entries: [entry(2, 2)], LeaderCommitIndex: 1 }).ageMs).toBe(100);
  applier.appliedIndex = 2;
  expect(receive(100, { LeaderCommitIndex: 2 }).ageMs).toBe(0);
});

test('the requests that arrive right after a long silence do not reset the age', () => {
  const { receive } = follower();
  expect(receive(60_000, { LeaderCommitIndex: 1 }).ageMs).toBe(60_000);
  expect(receive(1, { LeaderCommitIndex: 1 }).ageMs).toBe(60_001);
  expect(receive(100, { LeaderCommitIndex: 1 }).ageMs).toBe(0);
});

test('the first requests after a start prove nothing if they end a long silence', () => {
  const server = new DrivenCore();
  const freshness = new StateFreshness(server.core, { appliedIndex: 1 }, server.nowMs);
  const ageAfter = (ms: number): number | undefined => {
    server.nowMs += ms;
    server.receiveAppend({ LeaderCommitIndex: 1 });
    freshness.update(server.nowMs);
    return freshness.ageMs(server.nowMs);
  };
  expect([ageAfter(5000), ageAfter(100)]).toEqual([undefined, 0]);
});
