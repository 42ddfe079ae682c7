// The timeouts of the core, and the limits on how often and how much a leader sends.
import { describe, expect, test } from 'vitest';
import { addressOf, DrivenCore, servers, timing } from './driven-core.ts';

const { heartbeatTimeoutMs, electionTimeoutMs, commitTimeoutMs, leaderLeaseMs } = timing;

describe('the next election waits a full timeout', () => {
  test.each<[string, () => DrivenCore]>([
    ['a start', () => new DrivenCore()],
    ['a start outside a cluster of one voter', () => new DrivenCore({ configuration: servers('b', 'a') })],
  ])('after %s', (_, start) => {
    const server = start();
    expect([server.wait(), server.wait()]).toEqual([heartbeatTimeoutMs, electionTimeoutMs]);
  });

  test('after a pre-vote', () => {
    const server = new DrivenCore({ speaksPreVote: () => true });
    server.wait();
    expect(server.advance(electionTimeoutMs - 1)).toEqual([]);
  });

  test('after a timeout that found a recent contact with the leader', () => {
    const server = new DrivenCore();
    server.advance(1);
    server.receiveHeartbeat();
    server.wait();
    expect(server.wait()).toBe(heartbeatTimeoutMs);
  });

  test('after the leader has stepped down', () => {
    const server = new DrivenCore().lead();
    server.advance(2 * leaderLeaseMs);
    expect(server.core.role).toBe('follower');
    expect(server.wait()).toBe(heartbeatTimeoutMs);
  });

  test('after the disk has recovered', () => {
    const server = new DrivenCore();
    server.step({ kind: 'disk', failure: 'no space' });
    server.advance(heartbeatTimeoutMs - 1);
    server.step({ kind: 'disk', failure: undefined });
    expect(server.wait()).toBe(heartbeatTimeoutMs);
  });
});

test('a server with a failed disk forgets the leader one timeout after its last request', () => {
  const server = new DrivenCore();
  server.step({ kind: 'disk', failure: 'no space' });
  server.advance(1);
  server.receiveHeartbeat();
  server.wait();
  expect(server.core.leader).toBe(addressOf('b'));
  expect(server.wait()).toBe(heartbeatTimeoutMs);
  expect(server.core.leader).toBe('');
});

describe('a leader', () => {
  const leaderOfB = (): DrivenCore => new DrivenCore({ configuration: servers('a', 'b') }).lead('');

  test('that is idle sends its commit index and heartbeats at their intervals', () => {
    const server = new DrivenCore().lead();
    expect(server.wait()).toBe(commitTimeoutMs);
    expect(server.sentTo('b', 'appendEntries')).toMatchObject([{ commitIndex: 2 }]);
    expect(server.sentTo('b', 'heartbeat')).toEqual([]);
    expect(commitTimeoutMs + server.wait()).toBe(heartbeatTimeoutMs / 10);
    expect(server.sentTo('b', 'heartbeat')).toHaveLength(1);
  });

  test('sends the keepalives of all followers that have everything together, every 75 ms', () => {
    const server = new DrivenCore().lead('b');
    server.advance(10);
    server.acknowledge('c');
    const sentMs: Record<string, number[]> = { b: [], c: [] };
    for (const endMs = server.nowMs + 1000; server.nowMs < endMs; server.wait()) {
      for (const [peer, times] of Object.entries(sentMs)) {
        if (server.sentTo(peer, 'heartbeat').length > 0) server.respond(peer, 'heartbeat');
        if (server.sentTo(peer, 'appendEntries').length === 0) continue;
        server.respond(peer, 'appendEntries');
        times.push(server.nowMs);
      }
    }
    const last = sentMs['b']!.slice(-10);
    expect(last).toEqual(Array.from({ length: 10 }, (_, at) => last[0]! + 75 * at));
    expect(sentMs['c']!.slice(-10)).toEqual(last);
  });

  test('sends one request and one heartbeat to a silent follower, and wakes up only to check its lease', () => {
    const server = leaderOfB();
    server.propose();
    expect([server.wait(), server.wait()]).toEqual([leaderLeaseMs, leaderLeaseMs]);
    expect(server.sentTo('b', 'appendEntries')).toHaveLength(1);
    expect(server.sentTo('b', 'heartbeat')).toHaveLength(1);
  });

  test('pipelines at most 32 requests, and only one after a failure or a rejection', () => {
    for (const end of ['fail', 'reject']) {
      const server = new DrivenCore().lead();
      for (let count = 0; count < 40; count++) server.propose();
      expect(server.sentTo('b', 'appendEntries')).toHaveLength(32);
      for (let count = 0; count < 32; count++) {
        if (end === 'fail') server.fail('b', 'appendEntries');
        else server.respond('b', 'appendEntries', { Success: false, LastLog: 2 });
      }
      expect(server.sentTo('b', 'appendEntries')).toMatchObject([{ through: 42 }]);
    }
  });

  test.each<[string, (server: DrivenCore) => unknown]>([
    ['lost', (server) => server.fail('b', 'appendEntries')],
    ['refused', (server) => server.respond('b', 'appendEntries', { Success: false, NoRetryBackoff: false })],
  ])('repeats %s entries twice at once and then with exponential backoff, until one succeeds', (_, fail) => {
    const server = leaderOfB();
    const retryDelayMs = (): number => {
      fail(server);
      return server.sentTo('b', 'appendEntries').length > 0 ? 0 : server.wait();
    };
    expect(Array.from({ length: 5 }, retryDelayMs)).toEqual([0, 0, 20, 40, 80]);
    server.respond('b', 'appendEntries');
    server.propose();
    expect(retryDelayMs()).toBe(0);
  });

  test('repeats lost heartbeats with a backoff that stays below the heartbeat timeout', () => {
    const server = leaderOfB();
    const delaysMs = Array.from({ length: 12 }, () => {
      const startMs = server.nowMs;
      server.fail('b', 'heartbeat');
      while (server.sentTo('b', 'heartbeat').length === 0) server.wait();
      return server.nowMs - startMs;
    });
    expect([delaysMs[0], delaysMs.at(-1)]).toEqual([heartbeatTimeoutMs / 10, heartbeatTimeoutMs / 2]);
  });

  test('ends the backoff for entries when a follower responds to a heartbeat again', () => {
    const server = leaderOfB();
    server.fail('b', 'heartbeat');
    server.advance(heartbeatTimeoutMs / 10);
    for (let count = 0; count < 3; count++) server.fail('b', 'appendEntries');
    expect(server.sentTo('b', 'appendEntries')).toEqual([]);
    server.respond('b', 'heartbeat');
    expect(server.sentTo('b', 'appendEntries')).toHaveLength(1);
  });
});
