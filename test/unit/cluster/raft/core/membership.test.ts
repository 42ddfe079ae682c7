// The rules by which the list of servers is created and changed.
import { describe, expect, test } from 'vitest';
import type { ConfigurationChange } from '../../../../../src/cluster/raft/configuration.ts';
import { addressOf, DrivenCore, ofKind, servers, timing } from './driven-core.ts';

const add = (id: string): ConfigurationChange => ({ kind: 'addVoter', id, address: addressOf(id) });
const remove = (id: string): ConfigurationChange => ({ kind: 'removeServer', id });
const request = (server: DrivenCore, change: ConfigurationChange, prevIndex = 0) =>
  server.step({ kind: 'change', id: 7, change, prevIndex });
const invalid = (text: string) => [{ kind: 'refused', reason: { invalid: expect.stringContaining(text) } }];

describe('a membership change', () => {
  test('starts only after an entry of the current term is committed', () => {
    const server = new DrivenCore({ committed: { index: 1, term: 1 } }).elect();
    server.acknowledge('b');
    server.respond('c', 'heartbeat');
    expect(request(server, add('d'))).toEqual([]);
    expect(ofKind('accepted', server.persist())).toMatchObject([{ id: 7, index: 3 }]);
  });

  test('starts only after the previous change is committed', () => {
    const server = new DrivenCore().lead();
    request(server, add('d'));
    server.acknowledge('d');
    expect(request(server, add('e'))).toEqual([]);
    server.persist();
    expect(ofKind('accepted', server.acknowledge('b'))).toMatchObject([{ index: 4 }]);
  });

  test('is committed by a majority of the new voters', () => {
    const server = new DrivenCore().lead();
    request(server, add('d'));
    server.persist();
    expect(ofKind('commit', server.acknowledge('b'))).toEqual([]);
    expect(ofKind('commit', server.acknowledge('d'))).toMatchObject([{ index: 3 }]);
  });

  test('is refused if it is based on an outdated configuration', () => {
    const server = new DrivenCore().lead();
    expect(request(server, add('d'), 2)).toMatchObject(invalid('configuration changed since 2'));
    expect(ofKind('accepted', request(server, add('d'), 1))).toHaveLength(1);
  });

  test('is refused if it removes the last voter', () => {
    const server = new DrivenCore({ configuration: servers('a') }).lead('');
    expect(request(server, remove('a'))).toMatchObject(invalid('voter'));
  });

  test.each([
    ['has never responded', 'b', 0],
    ['has stopped responding', 'bc', 3],
  ])('is refused if its quorum depends on a voter that %s', (_, peers, silentRounds) => {
    const server = new DrivenCore().lead(peers);
    const run = (rounds: number) =>
      Array.from({ length: rounds }, () => [...server.advance(timing.leaderLeaseMs / 2), ...server.acknowledge('b')]);
    run(silentRounds);
    expect(request(server, remove('b'))).toEqual([]);
    expect(ofKind('refused', run(4).flat())).toMatchObject(invalid('without a quorum'));
  });

  test('is refused by a follower, and fails if the leader is deposed before it starts', () => {
    expect(request(new DrivenCore(), add('d'))).toMatchObject([{ reason: 'not leader' }]);
    const server = new DrivenCore().elect();
    request(server, add('d'));
    expect(ofKind('refused', server.receiveHeartbeat({ Term: 3 }))).toMatchObject([{ reason: 'leadership lost' }]);
  });

  test('that waits for another one is refused if a leadership transfer has begun meanwhile', () => {
    const server = new DrivenCore().lead();
    request(server, add('d'));
    request(server, add('e'));
    server.step({ kind: 'transfer', id: 8, target: 'b' });
    expect(ofKind('refused', server.acknowledge('bcd'))).toMatchObject([{ reason: 'leadership transfer in progress' }]);
  });

  test('is refused if 64 others are waiting', () => {
    const server = new DrivenCore().elect();
    const actions = Array.from({ length: 65 }, () => request(server, add('d'))).flat();
    expect(actions).toMatchObject([{ reason: 'too many changes' }]);
  });

  test('blocks a restore until it is committed', () => {
    const server = new DrivenCore().lead();
    request(server, add('d'));
    expect(server.step({ kind: 'restoreBegin', id: 8, archiveIndex: 1 })).toMatchObject(invalid('in progress'));
  });

  test('that moves a server sends later requests to the new address', () => {
    const server = new DrivenCore().lead();
    request(server, { kind: 'moveServer', id: 'b', address: addressOf('moved') });
    expect(ofKind('send', server.propose())).toMatchObject([{ to: { id: 'b', address: addressOf('moved') } }, {}]);
  });
});

describe('a removed server', () => {
  test('receives the entry that removes it and no later one, and its copy does not count', () => {
    const server = new DrivenCore().lead();
    request(server, remove('c'));
    server.propose();
    server.persist();
    expect(server.sentTo('c', 'appendEntries')).toMatchObject([{ through: 3 }]);
    expect(ofKind('commit', server.acknowledge('c'))).toEqual([]);
  });

  test('that leads accepts no more proposals', () => {
    const server = new DrivenCore().lead();
    request(server, remove('a'));
    expect(server.propose()).toMatchObject([{ kind: 'refused', reason: 'leadership lost' }]);
  });
});

describe.each([remove('a'), { kind: 'demoteVoter', id: 'a' } as const])('after $kind of itself, a leader', (change) => {
  function leaving(): DrivenCore {
    const server = new DrivenCore().lead();
    server.propose();
    request(server, change);
    server.persist();
    return server;
  }

  test('steps down when the other voters have committed the change', () => {
    const server = leaving();
    server.acknowledge('b');
    server.respond('c', 'appendEntries');
    expect(server.state).toMatchObject({ role: 'leader', commitIndex: 3 });
    server.acknowledge('c');
    expect(server.state).toMatchObject({ role: 'follower', commitIndex: 4 });
  });

  test('does not count itself for a consistent read or for the lease', () => {
    const server = leaving();
    server.advance(timing.leaderLeaseMs);
    server.step({ kind: 'verify', id: 8 });
    expect(ofKind('done', server.acknowledge('b'))).toEqual([]);
    server.advance(timing.leaderLeaseMs / 2);
    expect(server.core.role).toBe('follower');
  });
});

describe('bootstrapping', () => {
  const bootstrap = (server: DrivenCore, configuration = servers('abc')) =>
    server.step({ kind: 'bootstrap', id: 7, configuration });

  test('stores the configuration as entry 1 of term 1', () => {
    const server = new DrivenCore({ terms: [] });
    expect(ofKind('accepted', bootstrap(server))).toMatchObject([{ index: 1 }]);
    expect(server.state).toMatchObject({ term: 1, last: { index: 1, term: 1 }, configuration: { index: 1 } });
  });

  test.each([
    ['a log', {}],
    ['a later term', { terms: [], hard: { currentTerm: 2, votedTerm: 0, votedFor: '' } }],
    [
      'a snapshot',
      { terms: [], snapshot: { index: 5, term: 1, configuration: { index: 1, configuration: servers('b') } } },
    ],
  ])('is refused by a server that has %s', (_, setup) => {
    expect(bootstrap(new DrivenCore(setup))).toMatchObject([{ kind: 'refused', reason: 'already bootstrapped' }]);
  });

  test('can be repeated after a crash that saved only the term', () => {
    const server = new DrivenCore({ terms: [], hard: { currentTerm: 1, votedTerm: 0, votedFor: '' } });
    expect(ofKind('accepted', bootstrap(server))).toHaveLength(1);
  });

  test('is refused for a configuration without a voter', () => {
    expect(bootstrap(new DrivenCore({ terms: [] }), servers('', 'a'))).toMatchObject(invalid('voter'));
  });
});
