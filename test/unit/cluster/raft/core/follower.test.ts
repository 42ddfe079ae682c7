// The rules by which a follower stores, acknowledges and commits entries and snapshots.
import { describe, expect, test } from 'vitest';
import { addressOf, configurationEntry, DrivenCore, entry, ofKind, responsesIn, servers } from './driven-core.ts';

const success = [{ Success: true }];
const refusal = [{ Success: false }];

describe('a follower acknowledges', () => {
  test('an entry only after it is on disk', () => {
    const server = new DrivenCore();
    expect(responsesIn(server.receiveAppend({ Entries: [entry(2, 1)] }))).toEqual([]);
    expect(responsesIn(server.persist())).toMatchObject(success);
  });

  test('a repeated entry only after its first copy is on disk', () => {
    const server = new DrivenCore();
    server.receiveAppend({ Entries: [entry(2, 1)] });
    expect(server.receiveAppend({ PrevLogEntry: 1, Entries: [entry(2, 1)] })).toEqual([]);
    expect(responsesIn(server.persist())).toHaveLength(2);
  });

  test('an entry that replaces a durable one only after the replacement is on disk', () => {
    const server = new DrivenCore({ terms: [1, 1] });
    server.receiveHeartbeat({ Term: 2 });
    server.persist();
    expect(responsesIn(server.receiveAppend({ PrevLogEntry: 1, Entries: [entry(2, 2)] }))).toEqual([]);
    expect(responsesIn(server.persist(1))).toEqual([]);
    expect(responsesIn(server.persist())).toMatchObject(success);
  });

  test.each([
    ['a heartbeat', { PrevLogEntry: 0, PrevLogTerm: 0 }],
    ['a request without new entries', {}],
    ['a request that does not match its log', { PrevLogEntry: 9 }],
  ])('%s of a new term only after that term is on disk', (_, fields) => {
    const server = new DrivenCore();
    const actions = server.receiveAppend({ Term: 2, ...fields });
    expect(ofKind('saveState', actions)).toMatchObject([{ state: { currentTerm: 2 } }]);
    expect(responsesIn(actions)).toEqual([]);
    expect(responsesIn(server.persist())).toMatchObject([{ Term: 2 }]);
  });

  test('a request of a new term from the leader that it already follows, and adopts that term', () => {
    const server = new DrivenCore();
    server.receiveHeartbeat();
    server.receiveHeartbeat({ Term: 2 });
    expect(responsesIn(server.persist())).toMatchObject([{ Success: true, Term: 2 }]);
  });

  test('a heartbeat without waiting for log writes', () => {
    const server = new DrivenCore();
    server.receiveAppend({ Entries: [entry(2, 1)] });
    expect(responsesIn(server.receiveHeartbeat())).toMatchObject(success);
  });
});

describe('a follower rejects', () => {
  test('entries of an older term, and does not follow their sender', () => {
    const server = new DrivenCore({ terms: [1, 2] });
    expect(responsesIn(server.receiveAppend({ Term: 1 }))).toMatchObject([{ Success: false, Term: 2 }]);
    expect(server.core.leader).toBe('');
  });

  test.each([
    ['is missing', { PrevLogEntry: 3, PrevLogTerm: 1, Entries: [entry(4, 2)] }],
    ['has another term', { PrevLogEntry: 2, PrevLogTerm: 2, Entries: [entry(3, 2)] }],
  ])('entries whose predecessor %s, and reports where its log ends', (_, fields) => {
    const server = new DrivenCore({ terms: [1, 1] });
    server.receiveAppend({ Term: 2, LeaderCommitIndex: 2, ...fields });
    expect(responsesIn(server.persist())).toMatchObject([{ Success: false, LastLog: 2, NoRetryBackoff: true }]);
    expect(server.state).toMatchObject({ last: { index: 2, term: 1 }, commitIndex: 0 });
  });

  test('an entry that would replace a committed one', () => {
    const server = new DrivenCore({ terms: [1, 1], committed: { index: 2, term: 1 } });
    const actions = server.receiveAppend({ Term: 2, PrevLogEntry: 1, Entries: [entry(2, 2)] });
    expect(actions.map(({ kind }) => kind)).toEqual(expect.arrayContaining(['conflict', 'replyError']));
    expect(responsesIn(server.persist())).toEqual([]);
    expect(server.core.termOf(2)).toBe(1);
  });

  test('an entry whose term is lower than that of its predecessor', () => {
    const server = new DrivenCore({ terms: [1, 2] });
    expect(ofKind('replyError', server.receiveAppend({ Entries: [entry(3, 1)] }))).toHaveLength(1);
    expect(server.core.last.index).toBe(2);
  });

  test('a request that names another server as its recipient', () => {
    const server = new DrivenCore();
    expect(server.receiveHeartbeat({ Term: 2, RecipientID: 'c' })).toMatchObject([{ kind: 'replyError' }]);
    for (const RecipientID of ['a', addressOf('a')]) {
      expect(responsesIn(server.receiveHeartbeat({ RecipientID }))).toMatchObject(success);
    }
  });

  test('entries and votes while its disk fails, but remembers the leader of the newest term', () => {
    const server = new DrivenCore({ terms: [1, 2] });
    server.step({ kind: 'disk', failure: 'no space' });
    const actions = [
      ...server.receiveVoteRequest(),
      ...server.receiveAppend({ Entries: [entry(3, 2)] }),
      ...server.receiveHeartbeat({ Term: 1, Leader: addressOf('c') }),
    ];
    expect(ofKind('replyError', actions)).toHaveLength(3);
    expect(responsesIn([...actions, ...server.persist()])).toEqual([]);
    expect(server.state).toMatchObject({ last: { index: 2 }, term: 2, leader: addressOf('b') });
  });
});

describe("a follower's log", () => {
  test('loses a conflicting entry and all later ones', () => {
    const server = new DrivenCore({ terms: [1, 1, 1, 1] });
    const actions = server.receiveAppend({ Term: 2, PrevLogEntry: 1, Entries: [entry(2, 1), entry(3, 2)] });
    expect(ofKind('truncate', actions)).toMatchObject([{ from: 3 }]);
    expect(ofKind('append', actions)).toMatchObject([{ entries: [entry(3, 2)] }]);
    expect(server.core.last).toEqual({ index: 3, term: 2 });
  });

  test('keeps the terms of the entries before a conflict', () => {
    const server = new DrivenCore({ terms: [1, 2, 3, 3] });
    server.receiveAppend({ Term: 4, PrevLogEntry: 3, Entries: [entry(4, 4)] });
    expect([1, 2, 3, 4].map((index) => server.core.termOf(index))).toEqual([1, 2, 3, 4]);
  });

  test('keeps its later entries when a delayed request repeats earlier ones', () => {
    const server = new DrivenCore({ terms: [1, 1, 1] });
    expect(responsesIn(server.receiveAppend({ PrevLogEntry: 1, Entries: [entry(2, 1)] }))).toMatchObject(success);
    expect(server.core.last.index).toBe(3);
  });

  test('puts a configuration into effect when it is stored, and reverts it when it is truncated', () => {
    const server = new DrivenCore();
    server.receiveAppend({ Entries: [configurationEntry(2, 1, servers('abcd'))] });
    expect(server.core.configuration.configuration).toEqual(servers('abcd'));
    server.receiveAppend({ Term: 2, PrevLogEntry: 1, Entries: [entry(2, 2)] });
    expect(server.core.configuration.configuration).toEqual(servers('abc'));
  });
});

describe("a follower's commit index", () => {
  test("does not pass the last entry that is known to match the leader's log", () => {
    const server = new DrivenCore({ terms: [1, 1, 1] });
    const actions = server.receiveAppend({ Term: 2, PrevLogEntry: 1, Entries: [entry(2, 1)], LeaderCommitIndex: 3 });
    expect(ofKind('commit', actions)).toMatchObject([{ index: 2 }]);
  });

  test("does not pass the leader's, and never decreases", () => {
    const server = new DrivenCore({ terms: [1, 1, 1] });
    server.receiveAppend({ LeaderCommitIndex: 2 });
    expect(server.core.commitIndex).toBe(2);
    server.receiveAppend({ LeaderCommitIndex: 1 });
    expect(server.core.commitIndex).toBe(2);
  });

  test('counts as durable only up to the entries on its own disk', () => {
    const server = new DrivenCore();
    server.receiveAppend({ Entries: [entry(2, 1)], LeaderCommitIndex: 2 });
    expect(server.core.durableCommitIndex).toBe(1);
    server.persist();
    expect(server.core.durableCommitIndex).toBe(2);
  });

  test('is restored after a restart only if the log contains that entry with the same term', () => {
    const restart = (index: number, term: number) =>
      new DrivenCore({ terms: [1, 1], committed: { index, term } }).state;
    expect(restart(2, 1)).toMatchObject({ commitIndex: 2, committedConfiguration: { index: 1 } });
    expect(restart(2, 2).commitIndex).toBe(0);
    expect(restart(3, 1).commitIndex).toBe(0);
  });
});

describe('a snapshot', () => {
  const install = (server: DrivenCore, index: number, term: number) =>
    server.step({
      kind: 'snapshotInstalled',
      replyId: 1,
      position: { index, term },
      configuration: servers('abcd'),
      configurationIndex: 2,
    });
  const offer = (server: DrivenCore, Term: number) => {
    const content = { Configuration: null, ConfigurationIndex: 1, Peers: null, Size: 0, SnapshotVersion: 1 };
    const request = { ...content, LastLogIndex: 9, LastLogTerm: 1, Leader: addressOf('b'), ProtocolVersion: 3, Term };
    return server.receive({ rpc: 'installSnapshot', request });
  };

  test('of an older term is not read', () => {
    const actions = offer(new DrivenCore({ terms: [1, 2] }), 1);
    expect(actions).toHaveLength(1);
    expect(responsesIn(actions)).toMatchObject(refusal);
  });

  test('of a newer term makes a leader follow its sender', () => {
    const server = new DrivenCore().lead();
    expect(ofKind('receiveSnapshot', offer(server, 3))).toHaveLength(1);
    expect(server.state).toMatchObject({ role: 'follower', term: 3, leader: addressOf('b') });
  });

  test('counts as contact with the leader when it begins and when it is installed', () => {
    const server = new DrivenCore();
    server.nowMs = 10;
    offer(server, 1);
    expect(server.state).toMatchObject({ leader: addressOf('b'), lastContactMs: 10 });
    server.nowMs = 20;
    install(server, 9, 1);
    expect(server.core.lastContactMs).toBe(20);
  });

  test('determines the commit index and the configuration after a restart, even if older entries remain', () => {
    const snapshot = { index: 3, term: 1, configuration: { index: 3, configuration: servers('ab') } };
    const log = [configurationEntry(2, 1, servers('abc')), configurationEntry(3, 1, servers('ab')), entry(4, 1)];
    const logBase = { index: 1, term: 1 };
    const { state } = new DrivenCore({ snapshot, log, logBase, committed: { index: 2, term: 1 } });
    expect(state).toMatchObject({ commitIndex: 3, last: { index: 4 }, committedConfiguration: snapshot.configuration });
  });

  test('that cannot be restored is reported as a failure', () => {
    const actions = new DrivenCore().step({ kind: 'snapshotRefused', replyId: 1, error: 'damaged' });
    expect(actions).toMatchObject([{ kind: 'replyError', message: { response: { Success: false } } }]);
  });

  test('replaces a log that conflicts with it, and is acknowledged only after that write', () => {
    const server = new DrivenCore({ terms: [1, 1, 1, 1] });
    expect(install(server, 3, 2)).toMatchObject([{ kind: 'resetLog', nextIndex: 4 }]);
    expect(responsesIn(server.persist())).toMatchObject(success);
    expect(server.state).toMatchObject({ last: { index: 3, term: 2 }, snapshot: { index: 3 }, durableCommitIndex: 3 });
    expect(server.core.configuration.configuration).toEqual(servers('abcd'));
  });

  test('keeps the entries that follow it in a matching log', () => {
    const server = new DrivenCore({ terms: [1, 1, 1, 1] });
    expect(install(server, 3, 1)).toMatchObject([{ kind: 'compactLog', through: 3 }, { kind: 'reply' }]);
    expect(server.state).toMatchObject({ last: { index: 4 }, commitIndex: 3, configuration: { index: 2 } });
  });

  test('keeps a configuration that follows it in a matching log', () => {
    const server = new DrivenCore({ terms: [1, 1, 1] });
    server.receiveAppend({ Entries: [configurationEntry(4, 1, servers('ab'))] });
    install(server, 3, 1);
    expect(server.core.configuration.configuration).toEqual(servers('ab'));
  });

  test('that ends before the commit index changes nothing', () => {
    const server = new DrivenCore({ terms: [1, 1, 1], committed: { index: 3, term: 1 } });
    expect(install(server, 2, 1)).toMatchObject([{ kind: 'reply' }]);
    expect(server.state).toMatchObject({ commitIndex: 3, snapshot: { index: 0 } });
  });

  test('removes only the entries that it covers, and keeps the trailing ones', () => {
    const take = (index: number) =>
      new DrivenCore({ terms: [1, 1, 1, 1] }).step({ kind: 'snapshotTaken', position: { index, term: 1 } });
    expect(take(2)).toEqual([{ kind: 'compactLog', through: 2 }]);
    expect(take(4)).toEqual([{ kind: 'compactLog', through: 3 }]);
  });

  test('is not replaced by an older one that finishes later', () => {
    const server = new DrivenCore();
    install(server, 5, 1);
    server.step({ kind: 'snapshotTaken', position: { index: 1, term: 1 } });
    expect(server.core.snapshot.index).toBe(5);
  });

  test('counts as a match for the entries that it covers', () => {
    const server = new DrivenCore();
    install(server, 3, 1);
    server.receiveAppend({ PrevLogEntry: 1, Entries: [entry(2, 1), entry(3, 1), entry(4, 1)] });
    expect(responsesIn(server.persist())).toMatchObject([...success, ...success]);
    expect(server.core.last.index).toBe(4);
  });

  test.each([2, 3])('makes the follower reject a leader that has a later term at its index %i', (PrevLogEntry) => {
    const server = new DrivenCore();
    install(server, 3, 1);
    server.persist();
    expect(ofKind('conflict', server.receiveAppend({ Term: 2, PrevLogEntry, PrevLogTerm: 2 }))).toHaveLength(1);
    expect(responsesIn(server.persist())).toEqual([]);
  });
});
