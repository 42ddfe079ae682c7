// The rules by which a server votes, starts an election and wins it.
import { describe, expect, test } from 'vitest';
import { addressOf, DrivenCore, entry, ofKind, responsesIn, servers, timing } from './driven-core.ts';

const timeoutMs = 2 * timing.electionTimeoutMs;
const timeoutNow = { rpc: 'timeoutNow', request: { ProtocolVersion: 3 } } as const;

/** Returns a candidate in term 2 whose own vote is on disk. */
function candidate(configuration = servers('abc')): DrivenCore {
  const server = new DrivenCore({ configuration });
  server.advance(timeoutMs);
  server.persist();
  return server;
}

describe('a voter', () => {
  test('sends its vote only after the vote is on disk', () => {
    const server = new DrivenCore();
    const actions = server.receiveVoteRequest();
    const writes = ofKind('saveState', actions);
    expect(writes.at(-1)?.state).toEqual({ currentTerm: 2, votedTerm: 2, votedFor: addressOf('b') });
    expect(responsesIn([...actions, ...server.persist(writes.length - 1)])).toEqual([]);
    expect(responsesIn(server.persist())).toMatchObject([{ Granted: true, Term: 2 }]);
  });

  test('votes once in a term', () => {
    const server = new DrivenCore();
    server.receiveVoteRequest({ Term: 2 });
    server.receiveVoteRequest({ Term: 2, Candidate: addressOf('c') });
    expect(responsesIn(server.persist())).toMatchObject([{ Granted: true }, { Granted: false }]);
  });

  test('refuses a candidate of an older term', () => {
    const server = new DrivenCore({ hard: { currentTerm: 3, votedTerm: 0, votedFor: '' } });
    expect(responsesIn(server.receiveVoteRequest({ Term: 2 }))).toMatchObject([{ Granted: false, Term: 3 }]);
  });

  test('remembers its vote after a restart', () => {
    const server = new DrivenCore({ hard: { currentTerm: 2, votedTerm: 2, votedFor: addressOf('c') } });
    expect(responsesIn(server.receiveVoteRequest({ Term: 2 }))).toMatchObject([{ Granted: false }]);
  });

  test('restarts in the term of its last entry if a crash lost the write of that term', () => {
    expect(new DrivenCore({ terms: [1, 3], hard: { currentTerm: 2, votedTerm: 0, votedFor: '' } }).core.term).toBe(3);
  });

  test.each([
    ['a shorter log', { LastLogIndex: 1 }],
    ['a longer log of an older term', { LastLogIndex: 9, LastLogTerm: 1 }],
  ])('refuses a candidate with %s, but adopts its term', (_, log) => {
    const server = new DrivenCore({ terms: [2, 2] });
    server.receiveVoteRequest(log);
    expect(responsesIn(server.persist())).toMatchObject([{ Granted: false, Term: 3 }]);
  });

  test('that has a leader ignores other candidates, except in a leadership transfer', () => {
    const server = new DrivenCore();
    server.receiveHeartbeat({ Leader: addressOf('c') });
    expect(responsesIn(server.receiveVoteRequest())).toMatchObject([{ Granted: false, Term: 1 }]);
    server.receiveVoteRequest({ LeadershipTransfer: true });
    expect(responsesIn(server.persist())).toMatchObject([{ Granted: true, Term: 2 }]);
  });

  test('grants a pre-vote to an up-to-date voter without changing its own state', () => {
    const server = new DrivenCore();
    const request = { Addr: addressOf('b'), ID: 'b', LastLogIndex: 1, LastLogTerm: 1, ProtocolVersion: 3, Term: 2 };
    expect(server.receive({ rpc: 'requestPreVote', request })).toMatchObject([
      { kind: 'reply', message: { response: { Granted: true, Term: 1 } } },
    ]);
  });
});

describe('no election is started by a server that', () => {
  test.each<[string, (server: DrivenCore) => unknown]>([
    ['a heartbeat', (server) => server.receiveHeartbeat()],
    ['entries', (server) => server.receiveAppend({ Entries: [entry(2, 1)] })],
    ['a vote request that it granted', (server) => server.receiveVoteRequest()],
  ])('has received %s within the heartbeat timeout', (_, contact) => {
    const server = new DrivenCore();
    server.advance(timing.heartbeatTimeoutMs - 1);
    contact(server);
    server.advance(timing.heartbeatTimeoutMs - 1);
    expect(server.core.role).toBe('follower');
    server.advance(timeoutMs);
    expect(server.state).toMatchObject({ role: 'candidate', leader: '' });
  });

  test.each([
    ['is a non-voter', { configuration: servers('bc', 'a') }],
    ['is not in the configuration', { configuration: servers('b') }],
    ['has no configuration', { terms: [] }],
  ])('%s, and it forgets a silent leader', (_, setup) => {
    const server = new DrivenCore(setup);
    server.receiveHeartbeat({ Term: 1 });
    server.receive(timeoutNow);
    server.advance(timeoutMs);
    expect(server.state).toMatchObject({ role: 'follower', term: 1, leader: '' });
  });

  test('cannot write to its disk, until the disk recovers', () => {
    const server = new DrivenCore();
    server.step({ kind: 'disk', failure: 'no space' });
    server.advance(timeoutMs);
    expect(server.core.role).toBe('follower');
    server.step({ kind: 'disk', failure: undefined });
    server.advance(timeoutMs);
    expect(server.core.role).toBe('candidate');
  });

  test('already leads and receives TimeoutNow', () => {
    const server = new DrivenCore().lead();
    server.receive(timeoutNow);
    expect(server.state).toMatchObject({ role: 'leader', term: 2 });
  });
});

describe('a candidate', () => {
  test('requests votes only after its term and its own vote are on disk', () => {
    const server = new DrivenCore({ terms: [1, 1] });
    const actions = server.advance(timeoutMs);
    expect(ofKind('saveState', actions)).toMatchObject([{ state: { currentTerm: 2, votedTerm: 2 } }]);
    expect(ofKind('send', actions)).toEqual([]);
    server.persist();
    expect(server.sentTo('b', 'requestVote')).toMatchObject([
      { request: { Term: 2, LastLogIndex: 2, LastLogTerm: 1, LeadershipTransfer: false } },
    ]);
  });

  test('that is the only voter leads without a timeout, but only after its own vote is on disk', () => {
    const server = new DrivenCore({ configuration: servers('a', 'b') });
    server.advance(0);
    expect(server.core.role).toBe('candidate');
    server.persist();
    expect(server.core.role).toBe('leader');
  });

  test('needs the votes of a majority, and a refusal is not a vote', () => {
    const server = candidate(servers('abcd', 'e'));
    server.respond('b', 'requestVote');
    server.respond('c', 'requestVote', { Granted: false });
    expect(server.core.role).toBe('candidate');
    expect(server.sentTo('e', 'requestVote')).toEqual([]);
    server.respond('d', 'requestVote');
    expect(server.state).toMatchObject({ role: 'leader', leader: addressOf('a') });
  });

  test('does not count a vote from an earlier election', () => {
    const server = candidate();
    server.advance(timeoutMs);
    server.persist();
    server.respond('b', 'requestVote', { Term: 2 });
    expect(server.state).toMatchObject({ role: 'candidate', term: 3 });
  });

  test('follows the winner of its term, ignores late votes and keeps its own vote', () => {
    const server = candidate();
    server.receiveHeartbeat({ Leader: addressOf('c') });
    server.respond('b', 'requestVote');
    expect(server.state).toMatchObject({ role: 'follower', leader: addressOf('c') });
    const actions = server.receiveVoteRequest({ Term: 2, LeadershipTransfer: true });
    expect(responsesIn(actions)).toMatchObject([{ Granted: false }]);
  });

  test('gives up when a response has a higher term', () => {
    const server = candidate();
    server.respond('b', 'requestVote', { Term: 5, Granted: false });
    expect(server.state).toMatchObject({ role: 'follower', term: 5 });
  });

  test('that received TimeoutNow skips the pre-vote and marks its requests as a leadership transfer', () => {
    const server = new DrivenCore({ speaksPreVote: () => true });
    server.receive(timeoutNow);
    server.persist();
    expect(server.sentTo('c', 'requestVote')).toMatchObject([{ request: { Term: 2, LeadershipTransfer: true } }]);
  });
});

describe('a pre-vote', () => {
  function preVoting(speaksPreVote = (_id: string): boolean => true, configuration = servers('abc')): DrivenCore {
    const server = new DrivenCore({ speaksPreVote, configuration });
    server.advance(timeoutMs);
    return server;
  }

  test('raises the term only after a majority has granted it', () => {
    const server = preVoting();
    expect(server.sentTo('b', 'requestPreVote')).toMatchObject([{ request: { Term: 2 } }]);
    server.respond('b', 'requestPreVote', { Granted: false });
    expect(server.core.term).toBe(1);
    server.respond('c', 'requestPreVote', { Term: 2 });
    expect(server.state).toMatchObject({ role: 'candidate', term: 2 });
  });

  test('needs a majority of five voters, and the election that follows is not a leadership transfer', () => {
    const server = preVoting(undefined, servers('abcde'));
    server.respond('b', 'requestPreVote');
    expect(server.core.term).toBe(1);
    server.respond('c', 'requestPreVote');
    server.persist();
    expect(server.sentTo('b', 'requestVote')).toMatchObject([{ request: { LeadershipTransfer: false } }]);
    for (const peer of 'bc') server.respond(peer, 'requestVote');
    expect(server.core.role).toBe('leader');
  });

  test('counts as granted by the voters that do not support it', () => {
    const supportedByB = (id: string): boolean => id === 'b';
    expect(preVoting(supportedByB).core.term).toBe(2);
    expect(preVoting((id) => id !== 'e', servers('abcde')).core.term).toBe(1);
  });

  test('is not granted by a voter that does not respond, but is by one that does not know the request', () => {
    const server = preVoting();
    server.fail('b', 'requestPreVote');
    expect(server.core.term).toBe(1);
    server.fail('c', 'requestPreVote', true);
    expect(server.core.term).toBe(2);
  });

  test('that arrives during the real election is not a vote', () => {
    const server = preVoting();
    server.respond('b', 'requestPreVote');
    server.persist();
    server.respond('c', 'requestPreVote');
    expect(server.state).toMatchObject({ role: 'candidate', term: 2 });
  });

  test('is not mixed with the late votes of the previous election', () => {
    const server = preVoting();
    server.respond('b', 'requestPreVote');
    server.persist();
    server.advance(timeoutMs);
    server.respond('b', 'requestVote');
    expect(server.core.role).toBe('candidate');
  });

  test('that arrives after a leader was found starts no election', () => {
    const server = preVoting();
    server.receiveHeartbeat();
    server.respond('c', 'requestPreVote');
    expect(server.state).toMatchObject({ role: 'follower', term: 1 });
  });

  test('ends when a voter reports a higher term', () => {
    const server = preVoting();
    server.respond('b', 'requestPreVote', { Term: 5, Granted: false });
    expect(server.state).toMatchObject({ role: 'follower', term: 5 });
  });
});

test('every change of the role or of the leader is reported once', () => {
  const server = new DrivenCore();
  const actions = [
    ...server.receiveHeartbeat(),
    ...server.receiveHeartbeat(),
    ...server.advance(timeoutMs),
    ...server.persist(),
    ...server.respond('b', 'requestVote'),
    ...server.receiveHeartbeat({ Term: 3 }),
  ];
  expect(ofKind('role', actions).map(({ role, term, leader }) => [role, term, leader])).toEqual([
    ['follower', 1, addressOf('b')],
    ['candidate', 2, ''],
    ['leader', 2, addressOf('a')],
    ['follower', 3, addressOf('b')],
  ]);
});
