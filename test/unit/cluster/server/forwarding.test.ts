import { beforeEach, describe, expect, test } from 'vitest';
import { sleep } from '../../../../src/base/interfaces/index.ts';
import { CallError, type QueryOptions } from '../../../../src/base/model/index.ts';
import { isBlockingRequest, RpcError, type RpcServerAddress } from '../../../../src/cluster/rpc/index.ts';
import type { CallServer } from '../../../../src/cluster/rpc/server-methods.ts';
import { QueryInterrupted } from '../../../../src/cluster/server/blocking-queries.ts';
import { Forwarding } from '../../../../src/cluster/server/forwarding.ts';
import type { Cluster, Consensus, Wan } from '../../../../src/cluster/server/index.ts';
import { LanServers } from '../../../../src/cluster/server/lan-servers.ts';
import { silentLogger } from '../../../helpers/logger.ts';
import { silentMetrics } from '../../../helpers/metrics.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import { serverMember } from './members.ts';

const holdMs = 7000;
const waitMs = 300_000;
const own = '10.0.0.1:8300';
const other = '10.0.0.2:8300';
const third = '10.0.0.3:8300';

let clock: VirtualClock;
let state: { isLeader: boolean; leaderAddress: string; lastContactNs: number; isReady: boolean; isCurrent: boolean };
let changeLeader: (to: string) => void;
/** The calls sent to other servers, as server name and method. `respond` supplies their responses. */
let calls: string[];
let respond: (server: string, attempt: number, signal: AbortSignal | undefined) => Promise<unknown>;
/** The request of the latest call to another server. */
let lastRequest: object;
let verifyLeader: () => Promise<void>;
let forwarding: Forwarding;
let wan: Wan | undefined;
const localTokens = new Set<string>();

beforeEach(() => {
  clock = new VirtualClock();
  state = { isLeader: false, leaderAddress: other, lastContactNs: 5, isReady: false, isCurrent: true };
  calls = [];
  respond = async (server) => `from ${server}`;
  verifyLeader = async () => {};
  wan = undefined;
  const listeners: (() => void)[] = [];
  changeLeader = (to) => {
    state.leaderAddress = to;
    state.isLeader = to === own;
    state.isReady = to === own;
    for (const listener of listeners) listener();
  };
  const log = {
    get isLeader() {
      return state.isLeader;
    },
    get leaderAddress() {
      return state.leaderAddress;
    },
    get lastContactNs() {
      return state.lastContactNs;
    },
    get isCurrent() {
      return state.isCurrent;
    },
    get hasCommittedState() {
      return state.lastContactNs !== Number.MAX_SAFE_INTEGER;
    },
    configuration: { Servers: [] },
    verifyLeader: () => verifyLeader(),
    onLeadership: (listener: () => void) => {
      listeners.push(listener);
      return () => undefined;
    },
  } as unknown as Consensus;
  const lan = new LanServers('dc1');
  for (const number of [1, 2, 3]) lan.update(serverMember(number));
  const call = async (
    to: RpcServerAddress,
    method: string,
    request: { readonly Token?: string },
    options: { signal?: AbortSignal },
  ) => {
    calls.push(`${to.name} ${method}${request.Token === undefined ? '' : ` ${request.Token}`}`);
    lastRequest = request;
    return await respond(to.name, calls.length, options.signal);
  };
  const cluster = {
    callServer: call as unknown as CallServer,
    get wan() {
      return wan;
    },
  } as unknown as Cluster;
  forwarding = new Forwarding({
    datacenter: 'dc1',
    log,
    lan,
    cluster,
    isReady: () => state.isReady,
    isLocalToken: (secret) => localTokens.has(secret),
    requestedWaitMs: () => waitMs,
    holdMs,
    clock,
    random: new SeededRandom(1),
    logger: silentLogger,
    metrics: silentMetrics,
  });
});

const get = (more: object = {}, signal?: AbortSignal) =>
  forwarding.route(
    'KVS.Get',
    { Datacenter: 'dc1', Key: 'k', ...more },
    () => Promise.resolve('here' as never),
    signal,
  ) as unknown as Promise<string>;
const put = () =>
  forwarding.route(
    'KVS.Apply',
    { Datacenter: 'dc1', Op: 'set', DirEnt: { Key: 'k' } },
    () => Promise.resolve('here' as never),
    undefined,
  ) as unknown as Promise<string>;

/**
 * Advances virtual time until `work` settles.
 * @returns its result or error message, and the elapsed time.
 */
async function timed(work: Promise<unknown>): Promise<{ readonly outcome: unknown; readonly tookMs: number }> {
  const began = clock.monotonicMs();
  let isDone = false;
  const outcome = work
    .catch((error: unknown) => (error as Error).message)
    .finally(() => {
      isDone = true;
    });
  await clock.advanceUntil(() => isDone, 600_000);
  return { outcome: await outcome, tookMs: clock.monotonicMs() - began };
}

describe('call routing', () => {
  const stale = { Datacenter: 'dc1', AllowStale: true };
  test.each([
    ['a read on the leader', 'KVS.Get', { Datacenter: 'dc1' }, { isReady: true }, true],
    ['a write on the leader', 'KVS.Apply', { Datacenter: 'dc1' }, { isReady: true }, true],
    [
      'a consistent read on the leader',
      'KVS.Get',
      { Datacenter: 'dc1', RequireConsistent: true },
      { isReady: true },
      false,
    ],
    ['a read on a leader that is not ready', 'KVS.Get', { Datacenter: 'dc1' }, { isLeader: true }, false],
    ['a read on a follower', 'KVS.Get', { Datacenter: 'dc1' }, {}, false],
    ['a stale read on a follower', 'KVS.Get', stale, {}, true],
    ['a stale read without a leader', 'KVS.Get', stale, { leaderAddress: '', isCurrent: false }, true],
    ['a stale read on a follower that is behind', 'KVS.Get', stale, { isCurrent: false }, false],
    [
      'a stale read on a server that never had a leader',
      'KVS.Get',
      stale,
      { lastContactNs: Number.MAX_SAFE_INTEGER },
      false,
    ],
    ['a write with AllowStale', 'KVS.Apply', stale, {}, false],
    ['a leader-only method with AllowStale', 'Session.Renew', stale, {}, false],
    ['a method that any server serves', 'Status.Leader', { Datacenter: '' }, { leaderAddress: '' }, true],
    ['a method that any server serves, for another datacenter', 'Status.Leader', { Datacenter: 'dc2' }, {}, false],
    ['a call without arguments', 'Status.RaftStats', null, {}, true],
    ['a call for another datacenter', 'KVS.Get', { Datacenter: 'dc2', AllowStale: true }, { isReady: true }, false],
    ['a call with an empty datacenter', 'KVS.Get', { Datacenter: '' }, { isReady: true }, false],
    [
      'a local read of another datacenter’s federation state',
      'FederationState.Get',
      { Datacenter: 'dc2', TargetDatacenter: 'dc1' },
      { isReady: true },
      true,
    ],
  ] as const)(
    'the server decides correctly whether to serve or forward %s',
    (_, method, request, situation, expected) => {
      Object.assign(state, situation);
      expect(forwarding.isLocal(method, request)).toBe(expected);
    },
  );
});

describe('a follower', () => {
  test('a follower forwards calls to the leader', async () => {
    expect(await get()).toBe('from s2');
    expect(await put()).toBe('from s2');
    expect(calls).toEqual(['s2 KVS.Get', 's2 KVS.Apply']);
  });

  test('a follower uses the Raft address of a leader that is not in the gossip pool', async () => {
    state.leaderAddress = '[2001:db8::1]:8300';
    expect(await get()).toBe('from [2001:db8::1]:8300');
  });

  test('a follower waits for a leader and then forwards the call', async () => {
    state.leaderAddress = '';
    clock.after(3000, () => changeLeader(third));
    const { outcome, tookMs } = await timed(get());
    expect(outcome).toBe('from s3');
    expect(tookMs).toBeGreaterThanOrEqual(3000);
    expect(tookMs).toBeLessThan(3000 + holdMs / 16);
  });

  test('a follower serves the call itself if it becomes the leader while waiting', async () => {
    state.leaderAddress = '';
    clock.after(1000, () => changeLeader(own));
    expect((await timed(put())).outcome).toBe('here');
  });

  test('a follower stops waiting for a leader after the RPC hold timeout', async () => {
    state.leaderAddress = '';
    const { outcome, tookMs } = await timed(put());
    expect(outcome).toBe('No cluster leader');
    expect(tookMs).toBeLessThanOrEqual(holdMs);
    expect(tookMs).toBeGreaterThan(holdMs - holdMs / 16);
  });

  test('a follower stops waiting when the caller aborts', async () => {
    state.leaderAddress = '';
    const abort = new AbortController();
    clock.after(500, () => abort.abort(new Error('the client has gone')));
    const { outcome, tookMs } = await timed(get({}, abort.signal));
    expect(outcome).toBe('the client has gone');
    expect(tookMs).toBe(500);
  });

  test.each([
    ['a leader that has stepped down', new RpcError('server', 'No cluster leader'), true, true],
    ['a refused connection', new RpcError('connect', 'connection refused'), true, true],
    ['a lost connection', new RpcError('lost', 'EOF'), true, false],
    ['an error from the handler', new RpcError('server', 'Permission denied'), false, false],
  ])(
    'after %s, a follower retries a forwarded read or write only if that is safe and may succeed',
    async (_, failure, retriesReads, retriesWrites) => {
      respond = async (server, attempt) => {
        if (attempt === 1) throw failure;
        return `from ${server}`;
      };
      expect((await timed(get())).outcome).toBe(retriesReads ? 'from s2' : failure.message);
      calls = [];
      expect((await timed(put())).outcome).toBe(retriesWrites ? 'from s2' : failure.message);
    },
  );

  test('a follower measures the RPC hold timeout from the failure, not from the start of a blocking query', async () => {
    respond = async (server, attempt, signal) => {
      if (attempt > 1) return `from ${server}`;
      return await new Promise((_, reject) => {
        clock.after(120_000, () => reject(new RpcError('lost', 'EOF')));
        signal?.addEventListener('abort', () => reject(new RpcError('aborted', 'aborted')));
      });
    };
    expect((await timed(get({ MinQueryIndex: 1 }))).outcome).toBe('from s2');
  });

  const frozenAtFirst = async (server: string, attempt: number, signal: AbortSignal | undefined): Promise<string> => {
    if (attempt > 1) return `from ${server}`;
    return await new Promise((_, reject) => {
      signal?.addEventListener('abort', () => reject(new RpcError('aborted', 'aborted')));
    });
  };

  test('a follower retries a read on the new leader after a leader change', async () => {
    respond = frozenAtFirst;
    clock.after(2000, () => changeLeader(third));
    const { outcome, tookMs } = await timed(get());
    expect(outcome).toBe('from s3');
    expect(tookMs).toBeLessThan(2000 + holdMs / 16);
  });

  test('a follower that is behind serves a stale read itself only if the current leader fails', async () => {
    state.isCurrent = false;
    respond = frozenAtFirst;
    clock.after(2000, () => changeLeader(third));
    expect((await timed(get({ AllowStale: true }))).outcome).toBe('from s3');
    respond = () => Promise.reject(new RpcError('connect', 'connection refused'));
    expect((await timed(get({ AllowStale: true }))).outcome).toBe('here');
  });

  test('a follower fails a write after a leader change, because its outcome is unknown', async () => {
    respond = frozenAtFirst;
    clock.after(2000, () => changeLeader(third));
    const { outcome, tookMs } = await timed(put());
    expect(outcome).toBe('leadership lost while committing log');
    expect(tookMs).toBe(4000);
    expect(calls).toEqual(['s2 KVS.Apply']);
  });

  test('a follower accepts a write’s response from a leader that was deposed in the meantime', async () => {
    respond = async (server) => await new Promise((resolve) => clock.after(3000, () => resolve(`from ${server}`)));
    clock.after(2000, () => changeLeader(third));
    expect((await timed(put())).outcome).toBe('from s2');
  });
});

describe('a blocking query on a server that falls behind', () => {
  const interruptedAfter = (ms: number) =>
    forwarding.route(
      'KVS.Get',
      { Datacenter: 'dc1', Key: 'k', AllowStale: true, MinQueryIndex: 20 },
      async () => {
        await sleep(clock, ms);
        state.isCurrent = false;
        throw new QueryInterrupted();
      },
      undefined,
    );

  test('continues on the leader for the rest of its wait time', async () => {
    respond = async (_, attempt) => ({ Index: attempt === 1 ? 20 : 21 });
    expect((await timed(interruptedAfter(100_000))).outcome).toEqual({ Index: 21 });
    expect(lastRequest).toMatchObject({ MinQueryIndex: 20, MaxQueryTime: (waitMs - 100_000) * 1e6 });
  });

  test('returns at once if the leader has restored a snapshot with a lower index', async () => {
    respond = async () => ({ Index: 7 });
    expect((await timed(interruptedAfter(1000))).outcome).toEqual({ Index: 7 });
    expect(lastRequest).toMatchObject({ MinQueryIndex: 0 });
  });
});

describe('a blocking query on a Consul leader that replays its log', () => {
  const watch = { MinQueryIndex: 20 };
  const isConsistent = (): boolean => (lastRequest as QueryOptions).RequireConsistent === true;

  /** The first call is lost. Default reads then get the index 1, and the next change has the index 21. */
  function restartLeader(readConsistently: () => Promise<unknown>): void {
    respond = async (_, attempt) => {
      if (attempt === 1) throw new CallError('stream closed');
      if (isConsistent()) return await readConsistently();
      return { Index: isBlockingRequest(lastRequest) ? 21 : 1 };
    };
  }

  test.each([
    ['waits for the next change', 20, 21],
    ['returns a change that it has missed', 25, 25],
    ['returns the lower index of a restored snapshot', 7, 7],
  ])('%s', async (_, committedIndex, expected) => {
    restartLeader(async () => ({ Index: committedIndex }));
    expect((await timed(get(watch))).outcome).toEqual({ Index: expected });
  });

  test.each(['Not ready to serve consistent reads', 'node is not the leader', 'leadership lost while committing log'])(
    'is retried after the error "%s"',
    async (message) => {
      const readyMs = clock.monotonicMs() + 3 * holdMs;
      restartLeader(async () => {
        if (clock.monotonicMs() >= readyMs) return { Index: 20 };
        await sleep(clock, holdMs + 1);
        throw new CallError(message);
      });
      expect((await timed(get(watch))).outcome).toEqual({ Index: 21 });
    },
  );

  test('fails if its token has been revoked', async () => {
    restartLeader(() => Promise.reject(new CallError('ACL not found')));
    expect((await timed(get(watch))).outcome).toBe('ACL not found');
  });

  test('keeps its index if its wait time ends during the replay', async () => {
    respond = async () => ({ Index: isConsistent() ? 20 : 1 });
    expect((await timed(get(watch))).outcome).toEqual({ Index: 20 });
  });

  test.each([0, 20, 21])('needs no second call for a reply with the index %d', async (Index) => {
    respond = async () => ({ Index });
    expect([await get(watch), calls.length]).toEqual([{ Index }, 1]);
  });
});

describe('a leader', () => {
  test('a leader verifies its leadership before a consistent read', async () => {
    changeLeader(own);
    let verified = 0;
    verifyLeader = async () => {
      verified++;
    };
    expect(await get({ RequireConsistent: true })).toBe('here');
    expect(verified).toBe(1);
  });

  test('a leader forwards a consistent read if the verification fails', async () => {
    changeLeader(own);
    verifyLeader = async () => {
      verifyLeader = async () => {};
      changeLeader(other);
      throw new CallError('leadership lost while committing log');
    };
    expect((await timed(get({ RequireConsistent: true }))).outcome).toBe('from s2');
  });

  test('a leader returns an error if it is not ready to serve reads within the RPC hold timeout', async () => {
    Object.assign(state, { isLeader: true, leaderAddress: own });
    expect((await timed(get({ RequireConsistent: true }))).outcome).toBe('Not ready to serve consistent reads');
    expect((await timed(get())).outcome).toBe('No cluster leader');
  });
});

describe('another datacenter', () => {
  let disconnected: string[];
  const useServers = (...names: string[]): void => {
    disconnected = [];
    wan = {
      datacenters: () => ['dc1', 'dc2'],
      serversOf: () => names.map((name) => ({ name, datacenter: 'dc2', address: '192.0.2.1', port: 8300 })),
      disconnect: ({ name }) => void disconnected.push(name),
      coordinates: () => [],
    };
  };
  const isProbe = (): boolean => !calls.at(-1)!.includes(' KVS.');
  const keyCalls = (): string[] => calls.filter((call) => call.includes(' KVS.'));
  const current = { KnownLeader: true, LastContact: 0 };
  /** Answers the probes as a healthy server, and other calls with `handle`. */
  const respondToCalls = (handle: typeof respond): void => {
    respond = async (...call) => (isProbe() ? current : handle(...call));
  };
  const putRemotely = () => forwarding.route('KVS.Apply', { Datacenter: 'dc2' } as never, undefined!, undefined);

  test.each(['', 'dc9'])(
    'a call to the unknown datacenter %j fails with "No path to datacenter"',
    async (Datacenter) => {
      await expect(get({ Datacenter })).rejects.toThrow(new CallError('No path to datacenter'));
      useServers();
      await expect(get({ Datacenter })).rejects.toThrow(new CallError('No path to datacenter'));
    },
  );

  test('a call to another datacenter fails if that datacenter has no live servers', async () => {
    useServers();
    await expect(get({ Datacenter: 'dc2' })).rejects.toThrow('Remote DC has no server currently reachable');
  });

  test('a server that refused a connection is not called again, and a rejected request is not repeated', async () => {
    useServers('a', 'b');
    respond = async (name) => {
      if (name === 'a') throw new RpcError('connect', 'connection refused');
      return isProbe() ? current : `from ${name}`;
    };
    expect(await get({ Datacenter: 'dc2' })).toBe('from b');
    respondToCalls(() => Promise.reject(new RpcError('server', 'Permission denied')));
    await expect(get({ Datacenter: 'dc2' })).rejects.toThrow(/Permission denied$/);
    expect(keyCalls()).toEqual(['a KVS.Get', 'b KVS.Get', 'b KVS.Get']);
  });

  test('a lost read is repeated on another server, and a lost write is not', async () => {
    useServers('a', 'b');
    respondToCalls(async (name) => (name === 'a' ? Promise.reject(new RpcError('lost', 'EOF')) : `from ${name}`));
    expect(await get({ Datacenter: 'dc2' })).toBe('from b');
    respondToCalls(() => Promise.reject(new RpcError('lost', 'EOF')));
    await expect(putRemotely()).rejects.toThrow('rpc error making call: EOF');
    expect(keyCalls()).toEqual(['a KVS.Get', 'b KVS.Get', 'b KVS.Apply']);
  });

  test('a repeated blocking query waits only for the rest of its time', async () => {
    useServers('a', 'b');
    respondToCalls(async (name) => {
      if (name === 'b') return lastRequest;
      await sleep(clock, 60_000);
      throw new RpcError('lost', 'EOF');
    });
    const { outcome } = await timed(get({ Datacenter: 'dc2', MinQueryIndex: 7 }));
    expect(outcome).toMatchObject({ MaxQueryTime: (waitMs - 60_000) * 1e6 });
  });

  test('a slow write keeps waiting while its server answers probes, and is disconnected when they time out', async () => {
    useServers('a');
    respondToCalls(() => sleep(clock, 30_000).then(() => 'late'));
    expect(await timed(putRemotely())).toEqual({ outcome: 'late', tookMs: 30_000 });
    expect(disconnected).toEqual([]);
    respond = () => sleep(clock, 5_000).then(() => Promise.reject(new RpcError('timeout', 'i/o deadline reached')));
    putRemotely().catch(() => undefined);
    await clock.advance(10_500);
    expect(disconnected).toEqual(['a']);
  });

  test('the probes end when gossip lists no server any more, and when this server stops', async () => {
    respondToCalls(async () => 'value');
    for (const end of [() => useServers(), () => forwarding.stop()]) {
      useServers('a');
      await get({ Datacenter: 'dc2' });
      end();
      await clock.advance(5_000);
      calls = [];
      await clock.advance(300_000);
      expect(calls).toEqual([]);
    }
  });

  test('a local token is removed from a call to another datacenter', async () => {
    useServers('a');
    localTokens.add('local');
    await get({ Datacenter: 'dc2', Token: 'local' });
    await get({ Datacenter: 'dc2', Token: 'global' });
    expect(keyCalls()).toEqual(['a KVS.Get ', 'a KVS.Get global']);
  });
});
