// The rules by which a leader commits entries, confirms reads, steps down and hands over.
import { describe, expect, test } from 'vitest';
import { addressOf, DrivenCore, ofKind, servers, timing } from './driven-core.ts';

const refused = (reason: string) => [{ kind: 'refused', reason }];

describe('a leader commits', () => {
  test('an entry when a majority has it on disk', () => {
    const server = new DrivenCore({ configuration: servers('abcd') }).lead('bcd');
    expect(ofKind('accepted', server.propose())).toMatchObject([{ index: 3 }]);
    server.persist();
    expect(ofKind('commit', server.acknowledge('b'))).toEqual([]);
    expect(ofKind('commit', server.acknowledge('c'))).toMatchObject([{ index: 3 }]);
  });

  test('with its own copy of an entry only after that copy is on disk', () => {
    const server = new DrivenCore().lead();
    server.propose();
    expect(ofKind('commit', server.acknowledge('b'))).toEqual([]);
    expect(ofKind('commit', server.persist())).toMatchObject([{ index: 3 }]);
  });

  test('without counting non-voters', () => {
    const server = new DrivenCore({ configuration: servers('abc', 'de') }).lead();
    server.propose();
    server.persist();
    expect(ofKind('commit', server.acknowledge('de'))).toEqual([]);
    expect(ofKind('commit', server.acknowledge('b'))).toHaveLength(1);
  });

  test('an entry of an earlier term only together with one of its own term', () => {
    const server = new DrivenCore({ terms: [1, 1] }).elect();
    server.persist();
    server.respond('b', 'appendEntries', { Success: false, LastLog: 1 });
    server.respond('b', 'appendEntries', {}, 2);
    expect(server.core.commitIndex).toBe(0);
    server.acknowledge('c');
    expect(server.core.commitIndex).toBe(3);
  });

  test.each<[string, (server: DrivenCore) => unknown]>([
    ['a heartbeat response', (server) => server.respond('b', 'heartbeat')],
    ['a rejection', (server) => server.respond('b', 'appendEntries', { Success: false, LastLog: 9 })],
    ['a lost request', (server) => server.fail('b', 'appendEntries')],
  ])('nothing because of %s', (_, happen) => {
    const server = new DrivenCore().elect();
    server.persist();
    happen(server);
    expect(server.core.commitIndex).toBe(0);
  });

  test('nothing because of an acknowledgement from an earlier term of its own', () => {
    const server = new DrivenCore().elect('bc');
    server.receiveHeartbeat({ Term: 3 });
    server.persist();
    server.elect('c').persist();
    server.respond('b', 'appendEntries', { Term: 2 }, 3);
    expect(server.state).toMatchObject({ role: 'leader', commitIndex: 0 });
  });

  test('only the entries that a shortened request contained', () => {
    const server = new DrivenCore().lead();
    const proposal = { id: 1, type: 0, data: null, extensions: null };
    server.step({ kind: 'propose', proposals: [proposal, proposal] });
    server.persist();
    server.respond('b', 'appendEntries', {}, 3);
    expect(server.core.commitIndex).toBe(3);
  });
});

describe('a leader sends', () => {
  test('earlier entries after a rejection, starting at the end of the log of the follower', () => {
    const server = new DrivenCore({ terms: [1, 1, 2, 2] }).elect();
    server.respond('b', 'appendEntries', { Success: false, LastLog: 2 });
    expect(server.sentTo('b', 'appendEntries')).toMatchObject([{ term: 3, prev: { index: 2, term: 1 }, through: 5 }]);
  });

  test('the entries of a lost request again', () => {
    const server = new DrivenCore().lead();
    server.propose();
    server.fail('b', 'appendEntries');
    expect(server.sentTo('b', 'appendEntries')).toMatchObject([{ prev: { index: 2 }, through: 3 }]);
  });

  test('its commit index with entries, but not with a heartbeat, which proves no match', () => {
    const server = new DrivenCore().lead();
    server.propose();
    server.advance(timing.heartbeatTimeoutMs / 5);
    expect(server.sentTo('b', 'appendEntries')[0]).toMatchObject({ through: 3, commitIndex: 2 });
    expect(server.sentTo('b', 'heartbeat')).toMatchObject([{ commitIndex: 0 }]);
  });

  test('one snapshot at a time to a follower that needs compacted entries, until one is installed', () => {
    const server = new DrivenCore({ terms: [1, 1, 1] }).lead('c');
    server.step({ kind: 'snapshotTaken', position: { index: 3, term: 1 } });
    server.respond('b', 'appendEntries', { Success: false, LastLog: 1 });
    server.fail('b', 'installSnapshot');
    server.respond('b', 'installSnapshot', { Success: false }, 3);
    server.advance(1);
    expect(server.sentTo('b', 'installSnapshot')).toHaveLength(1);
    expect(server.sentTo('b', 'appendEntries')).toEqual([]);
    server.respond('b', 'installSnapshot', {}, 3);
    expect(server.sentTo('b', 'appendEntries')).toMatchObject([{ prev: { index: 3 }, through: 4 }]);
  });
});

describe('a consistent read', () => {
  const verify = { kind: 'verify', id: 7 } as const;

  test('is confirmed by a majority of responses to heartbeats that were sent after it began', () => {
    const server = new DrivenCore().lead();
    server.advance(timing.heartbeatTimeoutMs / 5);
    expect(ofKind('done', [...server.step(verify), ...server.respond('b', 'heartbeat')])).toEqual([]);
    expect(ofKind('done', server.respond('b', 'heartbeat'))).toEqual([{ kind: 'done', id: 7, index: 2 }]);
  });

  test('needs no response if the leader is the only voter', () => {
    const server = new DrivenCore({ configuration: servers('a') }).lead('');
    expect(server.step(verify)).toEqual([{ kind: 'done', id: 7, index: 2 }]);
  });

  test('is not confirmed by a rejected heartbeat or by a non-voter', () => {
    const server = new DrivenCore({ configuration: servers('abc', 'd') }).lead();
    server.step(verify);
    const actions = [...server.respond('b', 'heartbeat', { Success: false }), ...server.acknowledge('d')];
    expect(ofKind('done', actions)).toEqual([]);
  });

  test('waits until the leader has committed an entry of its own term', () => {
    const server = new DrivenCore().elect();
    server.step(verify);
    expect(ofKind('done', server.acknowledge('b'))).toEqual([]);
    expect(ofKind('done', server.persist())).toMatchObject([{ id: 7, index: 2 }]);
  });

  test('fails on a follower, and when the leader is deposed', () => {
    expect(new DrivenCore().step(verify)).toMatchObject(refused('not leader'));
    const server = new DrivenCore().lead();
    server.step(verify);
    expect(ofKind('refused', server.respond('b', 'heartbeat', { Term: 3 }))).toMatchObject(refused('leadership lost'));
  });
});

describe('a leader steps down', () => {
  test('when a response has a higher term, and then accepts no proposals', () => {
    const server = new DrivenCore().lead();
    server.propose();
    const actions = server.respond('b', 'appendEntries', { Term: 3, Success: false });
    expect(ofKind('role', actions)).toMatchObject([{ role: 'follower', term: 3, leader: '' }]);
    expect(server.propose()).toMatchObject(refused('not leader'));
  });

  test('when no majority of the voters has responded within the lease', () => {
    const server = new DrivenCore({ configuration: servers('abc', 'd') }).lead();
    const run = (peers: string): string => {
      for (let round = 0; round < 8; round++) {
        server.advance(timing.leaderLeaseMs / 4);
        server.acknowledge(peers);
      }
      return server.core.role;
    };
    expect(run('b')).toBe('leader');
    expect(run('d')).toBe('follower');
  });

  test('one lease after the last response, which does not extend the lease if it was late', () => {
    const server = new DrivenCore().elect();
    const { safeUntilMs } = server.core;
    server.nowMs += timing.leaderLeaseMs;
    server.respond('b', 'heartbeat');
    server.advance(timing.leaderLeaseMs - 10);
    expect([server.core.role, server.core.safeUntilMs]).toEqual(['leader', safeUntilMs]);
    server.advance(10);
    expect(server.core.role).toBe('follower');
  });

  test('before a follower can start an election', () => {
    const server = new DrivenCore().lead();
    expect(server.core.dueMs).toBeLessThan(server.core.safeUntilMs);
    expect(server.core.safeUntilMs).toBeLessThan(server.nowMs + timing.heartbeatTimeoutMs);
    expect(new DrivenCore().core.safeUntilMs).toBeLessThan(0);
  });

  test('when its disk fails, and asks the most up-to-date voter to take over', () => {
    const server = new DrivenCore().lead();
    server.propose();
    server.acknowledge('c');
    const actions = server.step({ kind: 'disk', failure: 'no space' });
    expect(server.core.role).toBe('follower');
    expect(ofKind('send', actions)).toMatchObject([{ to: { id: 'c' }, message: { rpc: 'timeoutNow' } }]);
  });

  test('for a leader of a later term, but not for a server that claims its own term', () => {
    const server = new DrivenCore().lead();
    expect(ofKind('conflict', server.receiveHeartbeat())).toHaveLength(1);
    expect(server.core.role).toBe('leader');
    server.receiveHeartbeat({ Term: 3 });
    expect(server.state).toMatchObject({ role: 'follower', leader: addressOf('b') });
  });
});

describe('a leadership transfer', () => {
  const transferTo = (target?: string) => ({ kind: 'transfer', id: 7, target }) as const;

  test('blocks proposals, waits until the target has every entry and ends when the leader is deposed', () => {
    const server = new DrivenCore().lead();
    server.propose();
    server.step(transferTo('b'));
    expect(server.propose()).toMatchObject(refused('leadership transfer in progress'));
    expect(server.sentTo('b', 'timeoutNow')).toEqual([]);
    server.acknowledge('bc');
    expect(server.sentTo('b', 'timeoutNow')).toHaveLength(1);
    expect(ofKind('done', server.receiveVoteRequest({ LeadershipTransfer: true }))).toMatchObject([{ id: 7 }]);
  });

  test('asks an up-to-date target at once, and asks again if that request is lost', () => {
    const server = new DrivenCore().lead();
    server.step(transferTo('b'));
    server.fail('b', 'timeoutNow');
    expect(server.sentTo('b', 'timeoutNow')).toHaveLength(1);
  });

  test('is refused by a follower', () => {
    expect(new DrivenCore().step(transferTo('b'))).toMatchObject(refused('not leader'));
  });

  test('never goes to a non-voter', () => {
    const server = new DrivenCore({ configuration: servers('a', 'b') }).lead('');
    for (const target of ['b', undefined]) expect(server.step(transferTo(target))).toMatchObject(refused('no target'));
  });

  test('stops blocking proposals after an election timeout', () => {
    const server = new DrivenCore({ timing: { ...timing, electionTimeoutMs: timing.leaderLeaseMs } }).lead();
    server.step(transferTo('b'));
    expect(ofKind('refused', server.advance(timing.leaderLeaseMs - 1))).toEqual([]);
    expect(ofKind('refused', server.advance(1))).toMatchObject(refused('transfer timed out'));
    expect(ofKind('accepted', server.propose())).toHaveLength(1);
  });
});

describe('a restore', () => {
  test.each([
    [1, 3],
    [9, 10],
  ])('of an archive at index %i continues after both the archive and the log, at %i', (archiveIndex, index) => {
    const server = new DrivenCore().lead();
    expect(server.step({ kind: 'restoreBegin', id: 7, archiveIndex })).toMatchObject([{ kind: 'accepted', index }]);
  });

  test('blocks proposals until it ends, and leaves the log alone if it fails', () => {
    const server = new DrivenCore().lead();
    server.step({ kind: 'restoreBegin', id: 7, archiveIndex: 9 });
    expect(server.propose()).toMatchObject(refused('restore in progress'));
    expect(server.step({ kind: 'restoreEnd', position: undefined })).toEqual([]);
    expect(ofKind('accepted', server.propose())).toMatchObject([{ index: 3 }]);
  });

  test('is refused by a follower, and changes nothing if the leader is deposed before it ends', () => {
    const begin = { kind: 'restoreBegin', id: 7, archiveIndex: 9 } as const;
    expect(new DrivenCore().step(begin)).toMatchObject(refused('not leader'));
    const server = new DrivenCore().lead();
    server.step(begin);
    server.receiveHeartbeat({ Term: 3 });
    expect(server.step({ kind: 'restoreEnd', position: { index: 10, term: 2 } })).toEqual([]);
  });

  test('replaces the log, so that the followers receive the snapshot', () => {
    const server = new DrivenCore().lead();
    server.step({ kind: 'restoreBegin', id: 7, archiveIndex: 9 });
    server.step({ kind: 'restoreEnd', position: { index: 10, term: 2 } });
    expect(server.state).toMatchObject({ snapshot: { index: 10 }, commitIndex: 10, last: { index: 11 } });
    server.respond('b', 'appendEntries', { Success: false, LastLog: 2 });
    expect(server.sentTo('b', 'installSnapshot')).toHaveLength(1);
  });
});
