// Tests the individual Raft rules.
import { describe, expect, test } from 'vitest';
import {
  changedConfiguration,
  type ConfigurationChange,
  type Server,
  suffrage,
} from '../../../../src/cluster/raft/configuration.ts';
import { commitIndexFor } from '../../../../src/cluster/raft/core/commitment.ts';
import { ConfigurationHistory } from '../../../../src/cluster/raft/core/configuration-history.ts';
import { Durability } from '../../../../src/cluster/raft/core/durability.ts';
import { type VoterState, decidePreVote, decideVote, Tally } from '../../../../src/cluster/raft/core/election.ts';
import { Lease } from '../../../../src/cluster/raft/core/lease.ts';
import { LogTerms } from '../../../../src/cluster/raft/core/log-terms.ts';
import { backoffMs } from '../../../../src/cluster/raft/core/replication.ts';
import { LeaderVerification } from '../../../../src/cluster/raft/core/leader-verification.ts';

const server = (id: string, votingRights: Server['Suffrage'] = suffrage.voter): Server => ({
  Suffrage: votingRights,
  ID: id,
  Address: `${id}:8300`,
});
const three = { Servers: [server('a'), server('b'), server('c')] };

describe('a vote', () => {
  const voter: VoterState = {
    hard: { currentTerm: 5, votedTerm: 4, votedFor: 'z:1' },
    leader: '',
    last: { index: 10, term: 4 },
    configuration: three,
  };
  const request = {
    Candidate: 'b:8300',
    LastLogIndex: 10,
    LastLogTerm: 4,
    LeadershipTransfer: false,
    ProtocolVersion: 3,
    Term: 6,
  };
  const voted = { hard: { currentTerm: 6, votedTerm: 6, votedFor: 'c:8300' } };

  test.each([
    ['is granted to a candidate whose log is equally up to date', {}, {}, true, true],
    ['is granted to a candidate with a longer log', {}, { LastLogIndex: 11 }, true, true],
    [
      'is granted to a candidate whose log is shorter but ends in a later term',
      {},
      { LastLogIndex: 1, LastLogTerm: 5 },
      true,
      true,
    ],
    [
      'is denied to a candidate with a shorter log, but the voter adopts its term',
      {},
      { LastLogIndex: 9 },
      false,
      true,
    ],
    [
      'is denied to a candidate whose log is longer but ends in an earlier term',
      {},
      { LastLogIndex: 99, LastLogTerm: 3 },
      false,
      true,
    ],
    ["is denied to a candidate whose term is earlier than the voter's", {}, { Term: 4 }, false, false],
    ['is granted in the current term if the server has not voted yet', {}, { Term: 5 }, true, false],
    ['is denied to a second candidate in the same term', voted, {}, false, false],
    [
      'is denied to the same address a second time in one term, because another server may now have that address',
      voted,
      { Candidate: 'c:8300' },
      false,
      false,
    ],
    ['is denied while the voter knows a leader, and the voter keeps its term', { leader: 'a:8300' }, {}, false, false],
    ['is granted to the current leader', { leader: 'b:8300' }, {}, true, true],
    ['is granted during a leadership transfer', { leader: 'a:8300' }, { LeadershipTransfer: true }, true, true],
    ['is granted to a server that is not in the configuration', {}, { Candidate: 'x:8300' }, true, true],
  ])('a vote %s', (_, state, fields, granted, adoptTerm) => {
    expect(decideVote({ ...voter, ...state }, { ...request, ...fields })).toEqual({ granted, adoptTerm });
  });

  const preVote = { Addr: 'b:8300', ID: 'b', LastLogIndex: 10, LastLogTerm: 4, ProtocolVersion: 3, Term: 6 };
  test.each([
    ['is granted to a candidate whose log is equally up to date', {}, {}, true],
    ["is granted to a candidate whose term equals the voter's", {}, { Term: 5 }, true],
    ["is denied to a candidate whose term is earlier than the voter's", {}, { Term: 4 }, false],
    ['is denied while there is another leader', { leader: 'a:8300' }, {}, false],
    ['is denied to a candidate with a shorter log', {}, { LastLogIndex: 9 }, false],
    ['is denied to an unknown server', {}, { ID: 'x' }, false],
    ['is granted to an unknown server with a newer log', {}, { ID: 'x', LastLogIndex: 11 }, true],
    ['is granted to any server if there is no configuration', { configuration: { Servers: [] } }, { ID: 'x' }, true],
    [
      'is denied to a non-voter',
      { configuration: { Servers: [server('a'), server('b', suffrage.nonvoter)] } },
      {},
      false,
    ],
  ])('a pre-vote %s', (_, state, fields, granted) => {
    expect(decidePreVote({ ...voter, ...state }, { ...preVote, ...fields })).toBe(granted);
  });

  test('the vote tally counts each voter once and ignores non-voters', () => {
    const tally = new Tally({ Servers: [...three.Servers, server('d', suffrage.nonvoter)] });
    tally.grant('a');
    tally.grant('a');
    tally.grant('d');
    expect(tally.won).toBe(false);
    tally.grant('b');
    expect(tally.won).toBe(true);
  });
});

test.each([
  ['a single server commits its own last entry', [7], 1, 0, 7],
  ['two of three servers commit an entry', [7, 5, 0], 1, 0, 5],
  ['two of four servers do not commit an entry', [9, 9, 2, 1], 1, 0, 2],
  ['three of five servers commit an entry', [9, 8, 7, 1, 1], 1, 0, 7],
  ['an entry of an old term is not committed', [7, 5, 0], 6, 4, 4],
  ['the first entry of the current term is committed', [7, 6, 0], 6, 4, 6],
  ['the index never decreases', [3, 2, 1], 1, 9, 9],
  ['the index is unchanged without voters', [], 1, 3, 3],
])('the commit index follows the quorum rule: %s', (_, matches, ownTermStart, current, expected) => {
  expect(commitIndexFor(matches, ownTermStart, current)).toBe(expected);
});

test.each([
  ['a leader that is the only voter holds the lease', [], true, [true, 1500]],
  ['the lease is held if one of two other voters responded recently', [100, 900], true, [true, 1400]],
  ['the lease is lost if no other voter responded recently', [600, 900], true, [false, 500]],
  ['the next check of the lease is at least 10 ms away', [499, 900], true, [true, 1010]],
  ['a non-voting leader needs recent responses from both voters', [100, 900], false, [false, 500]],
])('the leader lease follows the quorum rule: %s', (_, ages, selfVotes, expected) => {
  const lease = new Lease({ leaderLeaseMs: 500, heartbeatTimeoutMs: 1000 }, 0);
  const contacts = ages.map((age) => ({ lastContactMs: 1000 - age, lastResponseMs: 1000 - age }));
  expect([lease.check(contacts, selfVotes, 1000), lease.endMs]).toEqual(expected);
});

test.each([
  [0, 0],
  [2, 0],
  [3, 20],
  [4, 40],
  [12, 10_240],
  [99, 10_240],
])('the backoff after %i failures is %i ms', (failures, ms) => {
  expect(backoffMs(failures)).toBe(ms);
});

describe('a membership change', () => {
  const nonvoter = server('d', suffrage.nonvoter);
  const members = { Servers: [...three.Servers, nonvoter] };
  test.each<[string, ConfigurationChange, readonly Server[]]>([
    ['adds a voter at the end', { kind: 'addVoter', id: 'e', address: 'e:8300' }, [...members.Servers, server('e')]],
    ['promotes a non-voter', { kind: 'addVoter', id: 'd', address: 'd:8300' }, [...three.Servers, server('d')]],
    [
      'exchanges two addresses when a server moves to the address of another',
      { kind: 'moveServer', id: 'a', address: 'd:8300' },
      [{ ...server('a'), Address: 'd:8300' }, server('b'), server('c'), { ...nonvoter, Address: 'a:8300' }],
    ],
    [
      "updates a voter's address",
      { kind: 'addVoter', id: 'b', address: 'n:8300' },
      [server('a'), { ...server('b'), Address: 'n:8300' }, server('c'), nonvoter],
    ],
    [
      'adds a non-voter',
      { kind: 'addNonvoter', id: 'e', address: 'e:8300' },
      [...members.Servers, server('e', suffrage.nonvoter)],
    ],
    [
      'that adds an existing voter as a non-voter only updates its address',
      { kind: 'addNonvoter', id: 'b', address: 'n:8300' },
      [server('a'), { ...server('b'), Address: 'n:8300' }, server('c'), nonvoter],
    ],
    [
      'demotes a voter',
      { kind: 'demoteVoter', id: 'b' },
      [server('a'), server('b', suffrage.nonvoter), server('c'), nonvoter],
    ],
    ['ignores the demotion of an unknown server', { kind: 'demoteVoter', id: 'x' }, members.Servers],
    ['removes a server', { kind: 'removeServer', id: 'b' }, [server('a'), server('c'), nonvoter]],
  ])('a membership change %s', (_, change, expected) => {
    expect(changedConfiguration(members, change).Servers).toEqual(expected);
  });

  test.each<[string, ConfigurationChange]>([
    ['need at least one voter', { kind: 'removeServer', id: 'a' }],
    ['empty ID', { kind: 'addVoter', id: '', address: 'x:1' }],
    ['empty address', { kind: 'addVoter', id: 'x', address: '' }],
    ['duplicate address', { kind: 'addVoter', id: 'x', address: 'a:8300' }],
  ])('a membership change is rejected: %s', (text, change) => {
    expect(() => changedConfiguration({ Servers: [server('a')] }, change)).toThrow(text);
  });
});

test('a configuration takes effect as soon as its log entry is stored, and is rolled back if that entry is truncated', () => {
  const history = new ConfigurationHistory();
  history.stored(1, three);
  history.committedThrough(1);
  const two = { Servers: three.Servers.slice(0, 2) };
  history.stored(5, two);
  expect([history.latest.index, history.committed.index, history.latestIsCommitted]).toEqual([5, 1, false]);
  history.truncatedFrom(4);
  expect([history.latest.index, history.latestIsCommitted]).toEqual([1, true]);
  expect(() => history.truncatedFrom(1)).toThrow('was cut off');
});

test('LogTerms returns the correct term for each index after truncation and compaction', () => {
  const terms = new LogTerms();
  for (const [index, term] of [1, 1, 2, 2, 2, 5].entries()) terms.append(index + 1, term);
  const known = (): (number | undefined)[] => [0, 1, 2, 3, 5, 6, 7].map((index) => terms.term(index));
  expect(known()).toEqual([0, 1, 1, 2, 2, 5, undefined]);
  terms.compactThrough(3);
  expect(known()).toEqual([undefined, undefined, undefined, 2, 2, 5, undefined]);
  terms.truncateFrom(5);
  expect(terms.last).toEqual({ index: 4, term: 2 });
  terms.append(5, 6);
  expect(terms.last).toEqual({ index: 5, term: 6 });
  terms.compactThrough(5);
  expect([terms.firstIndex, terms.last]).toEqual([6, { index: 5, term: 6 }]);
  terms.reset({ index: 90, term: 7 });
  expect([terms.firstIndex, terms.term(90), terms.term(91)]).toEqual([91, 7, undefined]);
  expect(() => terms.append(91, 6)).toThrow('below');
});

describe('durability tracking', () => {
  test('a response that waits for a disk write is released only after that write and all earlier writes have completed', () => {
    const durability = new Durability<string>(3);
    const first = durability.issue();
    const second = durability.issueAppend(5);
    durability.defer(second, 'answer');
    expect(durability.complete(second)).toEqual([]);
    expect(durability.durableIndex).toBe(3);
    expect(durability.complete(first)).toEqual(['answer']);
    expect(durability.durableIndex).toBe(5);
  });

  test('entries that are truncated while they are being written do not raise the durable index', () => {
    const durability = new Durability<string>(3);
    const append = durability.issueAppend(9);
    const cut = durability.issueTruncate(2);
    expect(durability.durableIndex).toBe(2);
    durability.complete(append);
    expect(durability.durableIndex).toBe(2);
    durability.complete(cut);
    expect(durability.durableIndex).toBe(2);
  });
});

describe('leadership verification', () => {
  test('leadership verification needs a majority of responses to heartbeats sent after the request', () => {
    const verification = new LeaderVerification();
    verification.request(1);
    verification.recordResponse('b', 0);
    expect(verification.takeConfirmed(['b', 'c'], true)).toEqual([]);
    expect(verification.needsHeartbeat('b')).toBe(true);
    verification.recordResponse('b', verification.round);
    verification.request(2);
    expect(verification.takeConfirmed(['b', 'c'], true)).toEqual([1]);
    verification.recordResponse('c', 2);
    expect(verification.takeConfirmed(['b', 'c'], true)).toEqual([2]);
    expect(verification.needsHeartbeat('b')).toBe(false);
  });

  test('leadership verification succeeds immediately for a single voter', () => {
    const verification = new LeaderVerification();
    verification.request(1);
    expect(verification.takeConfirmed([], true)).toEqual([1]);
  });

  test('leadership verification needs responses from both voters when the leader is a non-voter', () => {
    const verification = new LeaderVerification();
    verification.request(1);
    verification.recordResponse('b', 1);
    expect(verification.takeConfirmed(['b', 'c'], false)).toEqual([]);
    verification.recordResponse('c', 1);
    expect(verification.takeConfirmed(['b', 'c'], false)).toEqual([1]);
  });
});
