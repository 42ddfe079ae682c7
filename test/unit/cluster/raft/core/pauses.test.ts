// A pause of a server's own process, or slow responses on an overloaded machine, cause no needless election.
import { describe, expect, test } from 'vitest';
import { DrivenCore, servers, timing } from './driven-core.ts';

const { leaderLeaseMs, heartbeatTimeoutMs } = timing;

/** Lets time pass without any event, and then delivers the overdue tick. */
function pause(server: DrivenCore, ms: number): void {
  const { dueMs } = server.core;
  server.nowMs += ms;
  server.step({ kind: 'tick', dueMs });
}

/** Delivers every tick on time for `ms`, while the given peers respond. */
function run(server: DrivenCore, ms: number, peers = ''): void {
  for (const endMs = server.nowMs + ms; server.nowMs < endMs && server.core.role === 'leader';) {
    server.advance(10);
    server.acknowledge(peers);
  }
}

const holdsLease = ({ core, nowMs }: DrivenCore): boolean => nowMs < core.safeUntilMs;

describe('a leader that was paused for longer than its lease', () => {
  const pauseMs = 0.9 * heartbeatTimeoutMs;

  test('keeps its role, but serves no read until a majority has responded again', () => {
    const server = new DrivenCore().lead();
    pause(server, pauseMs);
    expect([server.core.role, holdsLease(server)]).toEqual(['leader', false]);
    expect(server.step({ kind: 'verify', id: 7 })).not.toContainEqual(expect.objectContaining({ kind: 'done' }));
    expect(server.acknowledge('b')).toContainEqual(expect.objectContaining({ kind: 'done', id: 7 }));
    run(server, 10, 'b');
    expect([server.core.role, holdsLease(server)]).toEqual(['leader', true]);
  });

  test('does not renew the lease with responses to requests from before the pause', () => {
    const server = new DrivenCore().lead();
    server.advance(heartbeatTimeoutMs / 10);
    pause(server, pauseMs);
    server.respond('b', 'heartbeat');
    server.advance(10);
    expect([server.core.role, holdsLease(server)]).toEqual(['leader', false]);
  });

  test('allows its followers an equally long pause', () => {
    const server = new DrivenCore().lead();
    pause(server, pauseMs);
    run(server, 10, 'bc');
    run(server, pauseMs);
    run(server, 5 * heartbeatTimeoutMs, 'bc');
    expect([server.core.role, holdsLease(server)]).toEqual(['leader', true]);
  });

  test('steps down within a limited time if no follower responds, however often it is paused', () => {
    const server = new DrivenCore().lead();
    const limitMs = server.nowMs + leaderLeaseMs + 2 * heartbeatTimeoutMs;
    while (server.nowMs < limitMs) pause(server, 300);
    expect(server.core.role).toBe('follower');
  });

  test('steps down at once if the pause was long enough for an election', () => {
    const server = new DrivenCore().lead();
    pause(server, 3 * heartbeatTimeoutMs);
    expect(server.core.role).toBe('follower');
  });
});

describe('a leader whose followers respond slowly', () => {
  /** Lets each of the peers respond to one heartbeat in every period, so that it confirms a request of the last one. */
  function runSlowly(server: DrivenCore, periods: number, peers: string): void {
    for (let period = 0; period < periods; period++) {
      run(server, 0.8 * leaderLeaseMs);
      if (server.core.role !== 'leader') return;
      for (const peer of peers) server.respond(peer, 'heartbeat');
    }
  }

  test('keeps its role while each response arrives within the lease', () => {
    const server = new DrivenCore().lead();
    runSlowly(server, 50, 'b');
    expect(server.state).toMatchObject({ role: 'leader', term: 2 });
  });

  test('steps down if those followers are no majority', () => {
    const server = new DrivenCore({ configuration: servers('abcde') }).lead('bc');
    runSlowly(server, 2, 'b');
    expect(server.core.role).toBe('follower');
  });

  test('serves no read, and steps down within a limited time, if the responses confirm only old requests', () => {
    const server = new DrivenCore().lead();
    const limitMs = server.nowMs + leaderLeaseMs + 2 * heartbeatTimeoutMs;
    run(server, 0.9 * leaderLeaseMs);
    const backlog = server.sentTo('b', 'appendEntries').length;
    const drain = (untilMs: number): void => {
      while (server.nowMs < untilMs && server.core.role === 'leader') {
        server.respond('b', 'appendEntries');
        run(server, 0.9 * leaderLeaseMs);
      }
    };
    expect(backlog).toBeGreaterThan(5);
    drain(limitMs - leaderLeaseMs);
    expect([server.core.role, holdsLease(server)]).toEqual(['leader', false]);
    drain(limitMs + leaderLeaseMs);
    expect(server.core.role).toBe('follower');
  });
});

describe('a follower that was paused for longer than its timeout', () => {
  function paused(): DrivenCore {
    const server = new DrivenCore();
    server.receiveHeartbeat();
    pause(server, 3 * heartbeatTimeoutMs);
    return server;
  }

  test('starts no election if a request of the leader has been waiting', () => {
    const server = paused();
    server.receiveHeartbeat();
    server.wait();
    expect(server.state).toMatchObject({ role: 'follower', term: 1 });
  });

  test('postpones an election only once', () => {
    const server = paused();
    expect(server.core.role).toBe('follower');
    pause(server, heartbeatTimeoutMs);
    expect(server.core.role).toBe('candidate');
  });
});
