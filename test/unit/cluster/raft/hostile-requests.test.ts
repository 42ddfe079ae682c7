// Checks that invalid Raft requests can neither stop nor block a server.
import { describe, expect, test } from 'vitest';
import {
  DirectorySnapshotStore,
  FileStableStore,
  logTypes,
  NetworkTransport,
  RaftNode,
  type RaftRequest,
  SegmentedLog,
  suffrage,
} from '../../../../src/cluster/raft/index.ts';
import { encodeRequest } from '../../../../src/cluster/raft/net/wire.ts';
import { validateRequest } from '../../../../src/cluster/raft/validate-request.ts';
import { recordingLogger } from '../../../helpers/logger.ts';
import { FaultyDisk } from '../../../helpers/sim/faulty-disk.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import { record, streamPair } from '../../../helpers/stream-pair.ts';
import { command as entry } from './support.ts';

const command = (index: number, term = 1) => entry(index, 'x', term);

type Append = Extract<RaftRequest, { rpc: 'appendEntries' }>['request'];

function append(fields: Partial<Append>): RaftRequest {
  return {
    rpc: 'appendEntries',
    request: {
      Entries: null,
      Leader: '10.0.0.2:8300',
      LeaderCommitIndex: 0,
      PrevLogEntry: 0,
      PrevLogTerm: 0,
      ProtocolVersion: 3,
      Term: 3,
      ...fields,
    },
  };
}

function install(fields: { readonly Size?: number; readonly Term?: number }): RaftRequest {
  return {
    rpc: 'installSnapshot',
    request: {
      Configuration: null,
      ConfigurationIndex: 1,
      LastLogIndex: 9,
      LastLogTerm: 2,
      Leader: '10.0.0.2:8300',
      Peers: null,
      ProtocolVersion: 3,
      Size: 0,
      SnapshotVersion: 1,
      Term: 3,
      ...fields,
    },
  };
}

function vote(fields: { readonly Candidate?: string; readonly Term?: number }): RaftRequest {
  const request = { LastLogIndex: 1, LastLogTerm: 1, LeadershipTransfer: false, ProtocolVersion: 3 };
  return { rpc: 'requestVote', request: { Candidate: '10.0.0.2:8300', Term: 3, ...request, ...fields } };
}

const huge = Number.MAX_SAFE_INTEGER;
const configuration = { ...command(1), Type: logTypes.configuration };

test.each<[string, RaftRequest, string]>([
  ['a term near overflow', append({ Term: huge }), 'too large'],
  ['a commit index near overflow', append({ LeaderCommitIndex: huge }), 'too large'],
  ['a vote request with a term near overflow', vote({ Term: huge }), 'too large'],
  ['an oversized candidate address', vote({ Candidate: 'x'.repeat(10_000) }), 'an address of 10000 bytes'],
  ['a snapshot larger than memory', install({ Size: 2 ** 50 }), 'size 1125899906842624 is not between'],
  ['a negative snapshot size', install({ Size: -1 }), 'size -1 is not between'],
  ['a gap between entries', append({ Entries: [command(1), command(3)] }), 'expected entry 2, got entry 3'],
  ['entries that do not follow the previous index', append({ Entries: [command(2)] }), 'expected entry 1, got entry 2'],
  ['decreasing terms', append({ Entries: [command(1, 2), command(2, 1)] }), 'entry 2 has term 1, expected 2 to'],
  ['an entry of a future term', append({ Entries: [command(1, 4)] }), 'entry 1 has term 4'],
  ['an unknown entry type', append({ Entries: [{ ...command(1), Type: 77 }] }), 'unknown type 77'],
  [
    'a malformed configuration',
    append({ Entries: [{ ...configuration, Data: Buffer.from('ff', 'hex') }] }),
    'the configuration of entry 1',
  ],
])('validation rejects %s', (_, request, problem) => {
  expect(validateRequest(request)).toContain(problem);
});

test('validation accepts well-formed requests', () => {
  expect(validateRequest(append({}))).toBeUndefined();
  expect(validateRequest(append({ Entries: [command(1), command(2, 3)] }))).toBeUndefined();
  expect(validateRequest(install({ Size: 1024 }))).toBeUndefined();
  expect(validateRequest(vote({}))).toBeUndefined();
});

describe('a leader', () => {
  /** Starts the leader of a single-server cluster and returns a function that sends it requests over a connection. */
  async function startLeader() {
    const clock = new VirtualClock();
    const { logger, lines } = recordingLogger();
    const disk = new FaultyDisk({ clock, random: new SeededRandom(1), latencyMs: 0 }).mount();
    await disk.makeDirectory('raft');
    const transport = new NetworkTransport({ clock, logger, dial: () => Promise.reject(new Error('no peers')) });
    const failures: Error[] = [];
    const node = await RaftNode.start({
      id: 'a',
      address: '10.0.0.1:8300',
      timing: {
        heartbeatTimeoutMs: 1_000,
        electionTimeoutMs: 1_000,
        leaderLeaseMs: 500,
        commitTimeoutMs: 50,
        appendEntriesMax: 64,
        snapshotIntervalMs: 120_000,
        snapshotThreshold: 8192,
        snapshotLogBytes: 256 * 1024 * 1024,
        trailingLogs: 128,
      },
      clock,
      random: new SeededRandom(2),
      logger,
      log: await SegmentedLog.open({ disk, directory: 'raft/log', logger }),
      stable: await FileStableStore.open(disk, 'raft', 'term'),
      snapshots: await DirectorySnapshotStore.open({ disk, directory: 'raft/snapshots', clock }),
      stateMachine: { apply: () => null, snapshot: async function* none() {}, restore: () => Promise.resolve() },
      transport,
      onFailure: (error) => failures.push(error),
    });
    await node.bootstrap({ Servers: [{ Suffrage: suffrage.voter, ID: 'a', Address: '10.0.0.1:8300' }] });
    await clock.advance(5_000);
    expect(node.isLeader).toBe(true);
    const send = async (request: RaftRequest): Promise<string> => {
      const { a, b, settle } = streamPair();
      const received = record(a);
      transport.accept(b);
      a.write(encodeRequest(request));
      for (let turn = 0; turn < 5; turn++) {
        settle();
        await clock.advance(1);
      }
      return received.bytes.toString('latin1');
    };
    return { clock, node, lines, failures, send };
  }

  test('a leader keeps leading when another server claims to be the leader of the same term', async () => {
    const { node, failures, send } = await startLeader();
    expect(await send(append({ Term: node.term }))).toContain(`two leaders in term ${node.term}`);
    expect(failures).toEqual([]);
    expect(node.isLeader).toBe(true);
  });

  test('a leader keeps committed entries when a later leader sends conflicting ones', async () => {
    const { clock, node, failures, send } = await startLeader();
    const Term = node.term + 1;
    const proposed = node.propose(Buffer.from('kept'));
    await clock.advance(1);
    const { index } = await proposed;
    const response = await send(
      append({ Term, Entries: Array.from({ length: index }, (_, at) => command(at + 1, Term)) }),
    );
    expect(response).toContain(`conflicts with the log, which is committed up to entry ${index}`);
    expect(failures).toEqual([]);
  });
});

test('a stalled snapshot transfer is aborted', async () => {
  const clock = new VirtualClock();
  const { logger, lines } = recordingLogger();
  const transport = new NetworkTransport({ clock, logger, dial: () => Promise.reject(new Error('no peers')) });
  let failure: unknown;
  transport.serve(async (_, body) => {
    try {
      for await (const chunk of body!.chunks) expect(chunk.length).toBeGreaterThan(0);
    } catch (error) {
      failure = error;
      throw error;
    }
    throw new Error('the snapshot should not have completed');
  });
  const { a, b, settle } = streamPair();
  record(a);
  transport.accept(b);
  a.write(encodeRequest(install({ Size: 10_000_000 })));
  for (let second = 0; second < 12; second++) {
    a.write(Uint8Array.of(1));
    settle();
    await clock.advance(1_000);
  }
  expect(String(failure)).toBe('Error: short read');
  expect(b.closed).toBe(true);
  expect(lines).toEqual([expect.stringContaining('timed out waiting for the rest of a snapshot')]);
  expect(clock.pendingTimers).toBe(0);
});
