import { describe, expect, test } from 'vitest';
import {
  NetworkTransport,
  protocolVersion,
  type RaftReply,
  type RaftRequest,
  type SnapshotBody,
  UnsupportedRequest,
} from '../../../../../src/cluster/raft/index.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';
import { type MemoryStream, record, streamPair } from '../../../../helpers/stream-pair.ts';
import { command, quietLogger } from '../support.ts';

const peer = { id: 'b', address: '127.0.0.2:8300' };

function append(prev: number, term = 3): RaftRequest {
  return {
    rpc: 'appendEntries',
    request: {
      Entries: [command(prev + 1)],
      Leader: '127.0.0.1:8300',
      LeaderCommitIndex: prev,
      PrevLogEntry: prev,
      PrevLogTerm: 1,
      ProtocolVersion: protocolVersion,
      Term: term,
    },
  };
}

function vote(term: number, version: number = protocolVersion): RaftRequest {
  return {
    rpc: 'requestVote',
    request: {
      Candidate: '127.0.0.1:8300',
      LastLogIndex: 1,
      LastLogTerm: 1,
      LeadershipTransfer: false,
      ProtocolVersion: version,
      Term: term,
    },
  };
}

function snapshot(size: number): RaftRequest {
  return {
    rpc: 'installSnapshot',
    request: {
      Configuration: null,
      ConfigurationIndex: 1,
      LastLogIndex: 9,
      LastLogTerm: 2,
      Leader: '127.0.0.1:8300',
      Peers: null,
      ProtocolVersion: protocolVersion,
      Size: size,
      SnapshotVersion: 1,
      Term: 3,
    },
  };
}

const appended = (lastLog: number): RaftReply => ({
  error: '',
  message: {
    rpc: 'appendEntries',
    response: { LastLog: lastLog, NoRetryBackoff: false, ProtocolVersion: protocolVersion, Success: true, Term: 3 },
  },
});
const voted: RaftReply = {
  error: '',
  message: {
    rpc: 'requestVote',
    response: { Granted: true, Peers: null, ProtocolVersion: protocolVersion, Term: 3 },
  },
};
const installed: RaftReply = {
  error: '',
  message: { rpc: 'installSnapshot', response: { ProtocolVersion: 0, Success: true, Term: 3 } },
};

async function* inChunks(bytes: Uint8Array, size: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

type Handler = (request: RaftRequest, body: SnapshotBody | undefined) => Promise<RaftReply>;

/** Connects two transports in memory. Data is delivered in chunks of `chunkBytes`. */
function connected(handler: Handler, chunkBytes = 7) {
  const clock = new VirtualClock();
  const server = new NetworkTransport({ clock, logger: quietLogger, dial: () => Promise.reject(new Error('no')) });
  server.serve(handler);
  const dialled: MemoryStream[] = [];
  const client = new NetworkTransport({
    clock,
    logger: quietLogger,
    dial: async () => {
      const { a, b } = streamPair();
      dialled.push(a);
      server.accept(b);
      return a;
    },
  });
  /** Delivers data and runs promises until both transports are idle. */
  const settle = async (): Promise<void> => {
    for (let unchangedPolls = 0; unchangedPolls < 20;) {
      await new Promise(setImmediate);
      const moved = dialled.flatMap((a) => [a.step(chunkBytes), a.peer.step(chunkBytes)]).includes(true);
      unchangedPolls = moved ? 0 : unchangedPolls + 1;
    }
  };
  return { clock, client, server, dialled, settle };
}

describe('requests', () => {
  test('requests are handled concurrently and their responses are sent in order', async () => {
    const waiting: ((response: RaftReply) => void)[] = [];
    const { client, dialled, settle } = connected(() => new Promise((resolve) => waiting.push(resolve)));
    const responses = [0, 1, 2].map((prev) => client.call(peer, append(prev)));
    await settle();
    expect(waiting).toHaveLength(3);
    expect(dialled).toHaveLength(1);
    waiting[2]!(appended(2));
    waiting[1]!(appended(1));
    await settle();
    waiting[0]!(appended(0));
    await settle();
    const lastLogs = (await Promise.all(responses)).map(({ response }) => 'LastLog' in response && response.LastLog);
    expect(lastLogs).toEqual([0, 1, 2]);
  });

  test('vote requests do not wait for pending AppendEntries requests', async () => {
    const { client, settle } = connected((request) =>
      request.rpc === 'requestVote' ? Promise.resolve(voted) : new Promise(() => {}),
    );
    client.call(peer, append(0)).catch(() => {});
    const granted = client.call(peer, vote(4));
    await settle();
    expect((await granted).response).toMatchObject({ Granted: true });
    await client.close();
  });

  test("requests with an unsupported protocol version get hashicorp/raft's error, and the connection stays open", async () => {
    const { client, dialled, settle } = connected(() => Promise.resolve(voted));
    const rejected = client.call(peer, vote(4, 1));
    rejected.catch(() => {});
    const accepted = client.call(peer, vote(4, 2));
    await settle();
    await expect(rejected).rejects.toThrow('operation not supported with current protocol version');
    expect((await accepted).response).toMatchObject({ Granted: true });
    expect(dialled).toHaveLength(1);
  });

  test('requests that the peer does not support fail with UnsupportedRequest', async () => {
    const { client, settle } = connected(() => Promise.resolve({ ...voted, error: 'unexpected command' }));
    const rejected = client.call(peer, vote(1));
    rejected.catch(() => {});
    await settle();
    await expect(rejected).rejects.toThrow(UnsupportedRequest);
  });

  test('requests time out after ten seconds, and the next one dials again', async () => {
    const { client, clock, dialled, settle } = connected(() => new Promise(() => {}));
    const lost = client.call(peer, append(0));
    lost.catch(() => {});
    await settle();
    await clock.advance(9999);
    expect(dialled[0]!.closed).toBe(false);
    await clock.advance(1);
    await expect(lost).rejects.toThrow('i/o timeout');
    client.call(peer, append(0)).catch(() => {});
    await settle();
    expect(dialled).toHaveLength(2);
    await client.close();
  });

  test('a request on a used connection gets its own ten seconds, and an idle connection closes after thirty', async () => {
    let isResponding = true;
    const { client, clock, dialled, settle } = connected(() =>
      isResponding ? Promise.resolve(appended(0)) : new Promise(() => {}),
    );
    const callAndWait = async (openMs: number): Promise<readonly boolean[]> => {
      client.call(peer, append(0)).catch(() => {});
      await settle();
      await clock.advance(openMs - 1);
      const wasClosed = dialled.at(-1)!.closed;
      await clock.advance(1);
      return [wasClosed, dialled.at(-1)!.closed];
    };
    expect(await callAndWait(30_000)).toEqual([false, true]);
    for (const idleMs of [4_000, 12_000]) {
      isResponding = true;
      expect(await callAndWait(idleMs)).toEqual([false, false]);
      isResponding = false;
      expect(await callAndWait(10_000)).toEqual([false, true]);
    }
  });

  test('requests fail together when the connection breaks', async () => {
    const { client, dialled, settle } = connected(() => new Promise(() => {}));
    const calls = [client.call(peer, append(0)), client.call(peer, append(1))];
    for (const call of calls) call.catch(() => {});
    await settle();
    dialled[0]!.destroy(new Error('connection reset by peer'));
    for (const call of calls) await expect(call).rejects.toThrow('connection reset by peer');
  });

  test('requests to a server that moved go to its new address', async () => {
    const { client, dialled, settle } = connected(() => Promise.resolve(appended(1)));
    const first = client.call(peer, append(0));
    await settle();
    await first;
    const second = client.call({ ...peer, address: '127.0.0.9:8300' }, append(1));
    await settle();
    await second;
    expect(dialled.map(({ closed }) => closed)).toEqual([true, false]);
  });
});

describe('a connection', () => {
  test.each([
    ['an unknown request type', '0980'],
    ['a malformed request', '01c3'],
    ['a float as the term', '0181a45465726dcb4000000000000000'],
  ])('a connection is closed without a response after %s', async (_, hex) => {
    const { server } = connected(() => Promise.resolve(voted));
    const pair = streamPair();
    const { a, b } = pair;
    const seen = record(a);
    server.accept(b);
    a.write(Buffer.from(hex, 'hex'));
    pair.settle();
    expect(seen.closed).toBeDefined();
    expect(seen.bytes).toHaveLength(0);
  });

  test('a connection is closed after 30 s of inactivity', async () => {
    const { client, clock, dialled, settle } = connected(() => Promise.resolve(appended(1)));
    const call = client.call(peer, append(0));
    await settle();
    await call;
    await clock.advance(29_999);
    expect(dialled[0]!.closed).toBe(false);
    await clock.advance(1);
    expect(dialled[0]!.closed).toBe(true);
  });
});

describe('a snapshot', () => {
  const state = Buffer.alloc(200_000, 'state ');

  test('a snapshot is transferred over a dedicated connection, which is then closed', async () => {
    const got: Uint8Array[] = [];
    const { client, dialled, settle } = connected(async (_, body) => {
      for await (const chunk of body!.chunks) got.push(chunk);
      return installed;
    }, 4096);
    const response = client.call(peer, snapshot(state.length), { size: state.length, chunks: inChunks(state, 65_536) });
    await settle();
    expect((await response).response).toMatchObject({ Success: true });
    expect(Buffer.concat(got).equals(state)).toBe(true);
    expect(dialled.map(({ closed }) => closed)).toEqual([true]);
  });

  /** Sends 4 MiB, for which the timeout is 160 s, to a peer that reads them and never responds. */
  async function sendWithoutResponse() {
    const large = Buffer.alloc(4 * 1024 * 1024);
    const transports = connected(async (_, body) => {
      await Array.fromAsync(body?.chunks ?? []);
      return new Promise(() => {});
    }, large.length);
    const outcome: { error?: Error } = {};
    transports.client
      .call(peer, snapshot(large.length), { size: large.length, chunks: inChunks(large, large.length) })
      .catch((error: Error) => (outcome.error = error));
    await transports.settle();
    return { ...transports, outcome };
  }

  test('a transfer ends after 30 s without progress if another request to its recipient has failed', async () => {
    const { client, clock, settle, outcome } = await sendWithoutResponse();
    client.call(peer, vote(3)).catch(() => {});
    await settle();
    await clock.advance(29_999);
    expect(outcome.error).toBeUndefined();
    await clock.advance(1);
    expect(outcome.error?.message).toBe('i/o timeout');
  });

  test('a slow installation gets its whole timeout if only requests to other servers fail', async () => {
    const { client, clock, settle, outcome } = await sendWithoutResponse();
    client.call({ id: 'c', address: '127.0.0.3:8300' }, vote(3)).catch(() => {});
    await settle();
    await clock.advance(159_999);
    expect(outcome.error).toBeUndefined();
  });

  test('a snapshot body that the handler does not read is discarded, so that the next request can be parsed', async () => {
    const { server } = connected(() => Promise.resolve(installed));
    const pair = streamPair();
    const { a, b } = pair;
    const seen = record(a);
    server.accept(b);
    const { encodeRequest } = await import('../../../../../src/cluster/raft/net/wire.ts');
    a.write(encodeRequest(snapshot(5)));
    a.write(Buffer.from('12345'));
    a.write(encodeRequest(snapshot(0)));
    pair.settle(3);
    for (let turn = 0; turn < 20; turn++) await new Promise(setImmediate);
    pair.settle();
    const one = Buffer.from('a083af50726f746f636f6c56657273696f6e00a753756363657373c3a45465726d03', 'hex');
    expect(seen.bytes.toString('hex')).toBe(Buffer.concat([one, one]).toString('hex'));
  });

  test('a snapshot that is truncated causes an error in its reader', async () => {
    let failure: Error | undefined;
    const { client, dialled, settle } = connected(async (_, body) => {
      try {
        await Array.fromAsync(body!.chunks);
      } catch (error) {
        failure = error as Error;
      }
      return installed;
    }, 4096);
    const response = client.call(peer, snapshot(10), { size: 10, chunks: inChunks(Buffer.from('12345'), 5) });
    response.catch(() => {});
    await settle();
    dialled[0]!.destroy();
    await settle();
    expect(failure?.message).toBe('short read');
    await expect(response).rejects.toThrow('EOF');
  });
});
