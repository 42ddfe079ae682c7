// Elections between servers whose configurations differ.
import { expect, test } from 'vitest';
import { configurationEntry, DrivenCore, servers, timing } from './driven-core.ts';

const timeoutMs = 2 * timing.electionTimeoutMs;

function removedServer(LeaderCommitIndex: number): DrivenCore {
  const server = new DrivenCore({ configuration: servers('abcd') });
  server.receiveAppend({ Entries: [configurationEntry(2, 1, servers('bcd'))], LeaderCommitIndex });
  server.persist();
  server.advance(timeoutMs);
  server.persist();
  return server;
}

test('a server whose removal may be uncommitted can be elected by the remaining voters, without its own vote', () => {
  const server = removedServer(1);
  server.respond('b', 'requestVote');
  expect(server.core.role).toBe('candidate');
  server.respond('c', 'requestVote');
  expect(server.core.role).toBe('leader');
});

test('a server whose removal is committed starts no election', () => {
  expect(removedServer(2).core.role).toBe('follower');
});
