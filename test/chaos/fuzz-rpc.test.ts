// Fuzzes the RPC port (8300) in both directions: a server receives mutated connections, and a client receives arbitrary
// responses. The tests run in one process on virtual time, so long timeouts cost nothing.
import { connect as connectTcp } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { gunzipSync, gzipSync } from 'node:zlib';
import { afterEach, describe, expect, test } from 'vitest';
import { decodeShape, MsgpackError, type Shape } from '../../src/base/codec/index.ts';
import { parseConsulServer } from '../../src/cluster/gossip/index.ts';
import { CallError, consulMemberProtocol, type Member } from '../../src/base/model/index.ts';
import { TcpNetwork } from '../../src/platform/net/tcp-network.ts';
import { createTlsClient, createTlsServer } from '../../src/platform/net/tls-streams.ts';
import { SystemClock } from '../../src/platform/system-clock.ts';
import {
  DirectorySnapshotStore,
  FileStableStore,
  NetworkTransport,
  RaftNode,
  SegmentedLog,
  suffrage,
} from '../../src/cluster/raft/index.ts';
import { Router } from '../../src/cluster/router/index.ts';
import {
  createRpcClient,
  createRpcDialer,
  createRpcServer,
  requestSnapshot,
  RpcAcceptor,
  type RpcDial,
  RpcError,
  type RpcServerAddress,
  RpcPool,
  serveSnapshot,
} from '../../src/cluster/rpc/index.ts';
import { type CallServer, toCallServer, insecureMethods, serverMethods } from '../../src/cluster/rpc/server-methods.ts';
import { createServer, MemoryLog } from '../../src/cluster/server/index.ts';
import { LanServers } from '../../src/cluster/server/lan-servers.ts';
import { StateStore } from '../../src/cluster/state/index.ts';
import { TestAuthority } from '../helpers/certificates.ts';
import { silentLogger } from '../helpers/logger.ts';
import { RecordingProblems } from '../helpers/problems.ts';
import { sizeOf } from '../helpers/settings.ts';
import { FaultyDisk } from '../helpers/sim/faulty-disk.ts';
import { SeededRandom } from '../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../helpers/sim/virtual-clock.ts';
import { type MemoryStream, record } from '../helpers/stream-pair.ts';
import {
  FuzzRandom,
  expectStableHeap,
  fuzzLimitMs,
  fuzzRequests,
  fuzzSeed,
  internalErrorPattern,
} from '../helpers/fuzz/fuzz.ts';
import { silentMetrics } from '../helpers/metrics.ts';
import { invalidValue, mutatedConnection, mutatedRaft, connectionFrom, HostileServer } from './support/hostile-rpc.ts';
import { type RecordedCall, recordedCalls, recordedRaft, recordedSnapshots } from './support/recorded-rpc.ts';

/**
 * The number of rounds. The heap is measured after each, which takes two full garbage collections, so a quick run
 * spreads its inputs over fewer rounds.
 */
const rounds = sizeOf({ quick: 4, soak: 8 });
/** The maximum CPU time per input (ms). A typical input takes a few hundredths of a millisecond. */
const inputLimitMs = 500;
/**
 * An input that uses more CPU time than this (ms) is counted in the report but does not fail the test, because a busy
 * machine also causes such times.
 */
const noticeableMs = 50;
const victim = '10.0.0.77';
/** The amount by which virtual time advances between two deliveries of bytes (ms). */
const stepMs = 5_000;

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;
const methods: Readonly<Record<string, { readonly request: Shape<unknown>; readonly reply: Shape<unknown> }>> = {
  ...serverMethods,
  ...insecureMethods,
} as never;

/** Measures the cost of each input and reports the results at the end. */
class Meter {
  readonly #name: string;
  readonly heaps: number[] = [];
  /** The CPU time of the inputs that exceeded the limit (ms), by their position in the run. */
  readonly overLimit = new Map<number, number>();
  #inputs = 0;
  #slow = 0;
  #longestMs = 0;

  constructor(name: string) {
    this.#name = name;
  }

  async measured(input: () => Promise<void>): Promise<void> {
    const before = process.cpuUsage();
    await input();
    this.#count(before);
  }

  measuredSync(input: () => void): void {
    const before = process.cpuUsage();
    input();
    this.#count(before);
  }

  #count(before: NodeJS.CpuUsage): void {
    const { user, system } = process.cpuUsage(before);
    const ms = (user + system) / 1000;
    this.#inputs++;
    if (ms > noticeableMs) this.#slow++;
    if (ms > inputLimitMs) this.overLimit.set(this.#inputs, ms);
    this.#longestMs = Math.max(this.#longestMs, ms);
  }

  round(): void {
    collect();
    collect();
    const { heapUsed, external, arrayBuffers } = process.memoryUsage();
    this.heaps.push(heapUsed + external + arrayBuffers);
  }

  report(): void {
    const heaps = this.heaps.map((bytes) => (bytes / 2 ** 20).toFixed(1)).join(' ');
    console.log(
      `${this.#name}: seed ${fuzzSeed}, ${this.#inputs} inputs, longest ${this.#longestMs.toFixed(0)} ms, ` +
        `${this.#slow} over ${noticeableMs} ms; heap and buffers after collection (MB): ${heaps}; ` +
        `resident ${(process.memoryUsage.rss() / 2 ** 20).toFixed(0)} MB`,
    );
    expectStableHeap(this.heaps);
  }
}

/**
 * Makes a test of a fuzzer. Garbage collection or a busy machine can make any input slow once, so the same inputs are
 * then measured again. The test fails if one of them exceeds the limit both times.
 */
function metered(name: string, fuzz: (meter: Meter, random: FuzzRandom) => Promise<void> | void): () => Promise<void> {
  const slowInputs = async (): Promise<ReadonlyMap<number, number>> => {
    const meter = new Meter(name);
    await fuzz(meter, new FuzzRandom(fuzzSeed));
    return meter.overLimit;
  };
  return async () => {
    const first = await slowInputs();
    if (first.size === 0) return;
    const slowAgain = [...(await slowInputs())].filter(([position]) => first.has(position));
    expect(slowAgain, `the positions and CPU times of slow inputs; seed ${fuzzSeed}`).toEqual([]);
  };
}

const unhandled: unknown[] = [];
process.on('unhandledRejection', (reason) => unhandled.push(reason));
process.on('uncaughtException', (error) => unhandled.push(error));
afterEach(() => {
  expect(unhandled, `seed ${fuzzSeed}`).toEqual([]);
});

/** Delivers pending bytes between the streams and runs pending promises until no stream has anything left to send. */
async function settle(clock: VirtualClock, streams: readonly MemoryStream[], pieceBytes?: number): Promise<void> {
  for (let unchangedPolls = 0; unchangedPolls < 3;) {
    await clock.advance(0);
    unchangedPolls = streams.flatMap((one) => [one.step(pieceBytes), one.peer.step(pieceBytes)]).includes(true)
      ? 0
      : unchangedPolls + 1;
  }
  // Compression runs in the thread pool and needs real event loop iterations.
  await new Promise((resolve) => setImmediate(resolve));
}

/** Advances virtual time while delivering bytes. */
async function advanceTime(clock: VirtualClock, streams: readonly MemoryStream[], ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= stepMs) {
    await clock.advance(Math.min(left, stepMs));
    await settle(clock, streams);
  }
}

describe('RPC body decoding', () => {
  const inputs = fuzzRequests * 4;
  test(
    `${inputs} mutations of ${recordedCalls.length} recorded RPC bodies either decode or cause a decoding error`,
    metered('shapes', (meter, random) => {
      let read = 0;
      for (let round = 1; round <= rounds; round++) {
        for (let at = 0; at < inputs / rounds; at++) {
          const call = random.pick(recordedCalls);
          const isRequest = random.chance(0.5);
          const shape = methods[random.chance(0.95) ? call.method : random.pick(recordedCalls).method];
          if (shape === undefined) continue;
          const body = isRequest ? call.request : call.reply;
          const mutated = random.chance(0.02) ? invalidValue(random) : random.mutated(body);
          meter.measuredSync(() => {
            try {
              decodeShape(isRequest ? shape.request : shape.reply, mutated);
              read++;
            } catch (error) {
              if (error instanceof MsgpackError) return;
              throw new Error(`seed ${fuzzSeed}: ${call.method} ${mutated.toString('hex')}`, { cause: error });
            }
          });
        }
        meter.round();
      }
      expect(read).toBeGreaterThan(inputs / 20);
      meter.report();
    }),
    fuzzLimitMs,
  );
});

/** Creates a single in-memory server with all its RPC protocols. */
function createInMemoryServer() {
  const clock = new VirtualClock();
  const store = new StateStore();
  const log = new MemoryLog({ store, address: '10.0.0.1:8300', clock, metrics: silentMetrics });
  const server = createServer({
    datacenter: 'dc1',
    nodeName: 'self',
    nodeId: '01000000-0000-4000-8000-000000000001',
    address: '10.0.0.1',
    serverPort: 8300,
    version: '1.8.7',
    clock,
    random: new SeededRandom(1),
    logger: silentLogger,
    metrics: silentMetrics,
    store,
    log,
    bootstrapExpect: 1,
  });
  const transport = new NetworkTransport({
    clock,
    logger: silentLogger,
    dial: () => Promise.reject(new Error('unreachable')),
  });
  const logger = silentLogger;
  const rpc = createRpcServer({ shapes: serverMethods, handler: server.rpc.handler, logger, clock });
  const insecure = createRpcServer({ shapes: insecureMethods, handler: server.rpc.insecureHandler, logger, clock });
  const acceptor = new RpcAcceptor({
    clock,
    logger,
    handlers: {
      rpc: (stream) => rpc.serve(stream),
      raft: (stream) => transport.accept(stream),
      snapshot: (stream) => void serveSnapshot(stream, server.rpc.snapshotHandler, { clock, logger }),
      insecure: (stream) => insecure.serve(stream),
    },
    tls: null,
    verifyIncoming: false,
  });
  return { clock, server, acceptor };
}

describe('the RPC server', () => {
  const connections = Math.ceil(fuzzRequests / 2);
  test(
    `the server keeps serving valid clients during ${connections} hostile connections`,
    metered('server', async (meter, random) => {
      let completed = 0;
      for (let round = 1; round <= rounds; round++) {
        // Each round uses a new server, so that writes by mutated but valid calls are not mistaken for a leak.
        const { clock, server, acceptor } = createInMemoryServer();
        await server.start();
        const streams: MemoryStream[] = [];
        const ours: MemoryStream[] = [];
        const dial: RpcDial = (_, selector) => {
          const { near, far } = connectionFrom(victim);
          acceptor.accept(far);
          near.write(Uint8Array.of(selector));
          ours.push(near);
          return Promise.resolve(near);
        };
        const pool = new RpcPool({ clock, dial });
        const client = createRpcClient({ pool, shapes: serverMethods, clock });
        const to = { name: 's1', datacenter: 'dc1', address: '10.0.0.1', port: 8300 };
        for (let at = 0; at < connections / rounds; at++) {
          const { near, far } = connectionFrom('10.6.6.6');
          const received = record(near);
          const sent = mutatedConnection(random);
          await meter.measured(async () => {
            acceptor.accept(far);
            near.write(sent);
            await settle(
              clock,
              [near],
              random.chance(0.1) ? Math.ceil(sent.length / (1 + random.integer(200))) : undefined,
            );
          });
          const output = received.bytes.toString('latin1');
          if (internalErrorPattern.test(output)) {
            throw new Error(`seed ${fuzzSeed}: ${sent.toString('hex')}\n${/[ -~]*$/.exec(output)?.[0]}`);
          }
          // Some connections are deliberately left open. They are destroyed later in batches.
          if (random.chance(0.5)) near.destroy();
          else if (random.chance(0.3)) near.end();
          streams.push(near);
          if (streams.length > 60) {
            const old = streams.splice(0, 40);
            for (const one of old) one.destroy();
            await settle(clock, old);
          }
          if (random.chance(0.01)) await advanceTime(clock, [...streams, ...ours], random.integer(20_000));
          if (at % 50 > 0) continue;
          const leader = client.call(to, 'Status.Leader', { Datacenter: 'dc1' });
          await settle(clock, ours);
          const late = clock.advance(1_000).then(() => 'late');
          expect(await Promise.race([leader, late])).toBe('10.0.0.1:8300');
          await late;
          completed++;
        }
        for (const stream of [...streams, ...ours]) stream.destroy();
        await settle(clock, [...streams, ...ours]);
        pool.close();
        // Closed connections and their blocking queries must be released.
        expect(acceptor.connectionCount, `seed ${fuzzSeed}`).toBe(0);
        await clock.advance(60_000);
        expect(server.blockingQueries, `seed ${fuzzSeed}`).toBe(0);
        server.stop();
        acceptor.close();
        meter.round();
      }
      expect(completed).toBeGreaterThanOrEqual(rounds);
      meter.report();
    }),
    fuzzLimitMs,
  );
});

/**
 * The time within which an RPC call must complete (ms): the maximum wait of a blocking query with jitter, plus the RPC
 * timeout, plus the time for retrying other servers.
 */
const callLimitMs = 600_000 * (1 + 1 / 16) + 60_000 + 20_000;

describe('the RPC client', () => {
  const calls = Math.ceil(fuzzRequests / 10);
  test(
    `the client completes ${calls} calls in time regardless of the servers' responses`,
    metered('client', async (meter, random) => {
      const asked = recordedCalls.filter(({ method }) => Object.hasOwn(serverMethods, method));
      let succeeded = 0;
      for (let round = 1; round <= rounds; round++) {
        const clock = new VirtualClock();
        const streams: MemoryStream[] = [];
        let last: RecordedCall | undefined;
        const dial: RpcDial = (to, selector) => {
          if (random.chance(0.05)) return Promise.reject(new Error('dial tcp: connect: connection refused'));
          const { near, far } = connectionFrom(to.address);
          HostileServer.serve(far, random, { findCall: () => last });
          near.write(Uint8Array.of(selector));
          streams.push(near);
          return Promise.resolve(near);
        };
        const pool = new RpcPool({ clock, dial });
        const client = createRpcClient({ pool, shapes: serverMethods, clock });
        const router = new Router({
          problems: new RecordingProblems(),
          clock,
          random,
          logger: silentLogger,
          metrics: silentMetrics,
          callServer: toCallServer(client),
          pool,
          dial,
          datacenter: 'dc1',
          limits: () => ({ rpcRate: -1, rpcMaxBurst: 1000 }),
          rpcHoldTimeoutMs: 7_000,
          memberCount: () => 4,
        });
        for (const at of [1, 2, 3]) router.addServer(parseConsulServer(serverMember(at))!);
        router.health.start();
        for (let at = 0; at < calls / rounds; at++) {
          last = random.pick(asked);
          const { method } = last;
          let request: unknown;
          try {
            request = decodeShape(methods[method]!.request, last.request);
          } catch {
            continue;
          }
          const state: { outcome: unknown } = { outcome: 'waiting' };
          await meter.measured(async () => {
            router.caller.call(method as never, request as never).then(
              () => (state.outcome = 'answered'),
              (error: unknown) => (state.outcome = error),
            );
            for (let passed = 0; state.outcome === 'waiting' && passed < callLimitMs; passed += stepMs) {
              await settle(clock, streams);
              if (state.outcome === 'waiting') await clock.advance(stepMs);
            }
          });
          expect(state.outcome, `seed ${fuzzSeed}: ${method} never completes`).not.toBe('waiting');
          if (state.outcome === 'answered') succeeded++;
          else if (!(state.outcome instanceof CallError) || internalErrorPattern.test(state.outcome.message)) {
            throw new Error(`seed ${fuzzSeed}: ${method}`, { cause: state.outcome });
          }
          for (let gone = 0; gone < streams.length;) {
            if (streams[gone]!.closed) streams.splice(gone, 1);
            else gone++;
          }
          // Connections that the server breaks must not accumulate.
          expect(streams.length, `seed ${fuzzSeed}`).toBeLessThan(openConnectionsMax);
        }
        router.stop();
        pool.close();
        await advanceTime(clock, streams, 400_000);
        expect(clock.pendingTimers, `seed ${fuzzSeed}`).toBe(0);
        meter.round();
      }
      expect(succeeded).toBeGreaterThan(calls / 20);
      meter.report();
    }),
    fuzzLimitMs,
  );
});

/**
 * Creates a router that sends no real RPC. Each call runs `dialled` and returns a fixed leader address if that
 * succeeds.
 */
function createRouterOver(clock: VirtualClock, random: FuzzRandom, dialled: (to: RpcServerAddress) => Promise<void>) {
  const router = new Router({
    problems: new RecordingProblems(),
    clock,
    random,
    logger: silentLogger,
    metrics: silentMetrics,
    callServer: (async (to: RpcServerAddress) => {
      await dialled(to).catch((error: unknown) => {
        throw new RpcError('connect', error instanceof Error ? error.message : String(error));
      });
      return '10.0.0.1:8300';
    }) as unknown as CallServer,
    pool: { forget: () => undefined },
    dial: () => Promise.reject(new Error('no snapshots here')),
    datacenter: 'dc1',
    limits: () => ({ rpcRate: -1, rpcMaxBurst: 1000 }),
    rpcHoldTimeoutMs: 7_000,
    memberCount: () => 4,
  });
  return {
    caller: router.caller,
    addServer: router.addServer.bind(router),
    removeServer: router.removeServer.bind(router),
    stop: router.stop.bind(router),
  };
}

/**
 * The most connections that the RPC client may have open. It allows for three servers and for connections that are
 * closing.
 */
const openConnectionsMax = 40;

function serverMember(at: number, tags: Readonly<Record<string, string>> = {}): Member {
  return {
    Name: `s${at}`,
    Addr: `10.0.0.${at}`,
    Port: 8301,
    Tags: {
      role: 'consul',
      dc: 'dc1',
      id: `0000000${at}-0000-4000-8000-000000000001`,
      port: '8300',
      vsn: '2',
      raft_vsn: '3',
      build: '1.8.7:1a2b3c4d',
      ...tags,
    },
    Status: 1,
    ...consulMemberProtocol,
  };
}

describe('snapshots', () => {
  const attempts = Math.ceil(fuzzRequests / 50);
  test(
    `the server restores or rejects ${attempts} mutated snapshots and keeps running`,
    metered('snapshots, restoring', async (meter, random) => {
      let refused = 0;
      for (let round = 1; round <= rounds; round++) {
        const { clock, server } = createInMemoryServer();
        await server.start();
        const target = { datacenter: 'dc1', token: '', stale: false };
        const saved = await runWithoutTime(
          clock,
          async () => await bytesOf((await server.snapshots.save(target)).archive),
        );
        const tar = gunzipSync(saved);
        for (let at = 0; at < attempts / rounds; at++) {
          const mutated = random.chance(0.3)
            ? random.mutated(saved)
            : gzipSync(random.chance(0.5) ? random.mutated(tar) : mutatedTar(random, tar));
          await meter.measured(async () => {
            try {
              await runWithoutTime(clock, () =>
                server.snapshots.restore(target, asyncChunks([mutated.subarray(0, 50), mutated.subarray(50)])),
              );
            } catch (error) {
              refused++;
              if (!(error instanceof CallError) || internalErrorPattern.test(error.message)) {
                throw new Error(`seed ${fuzzSeed}: ${mutated.toString('hex')}`, { cause: error });
              }
            }
          });
          expect(await server.caller.call('Status.Leader', { Datacenter: 'dc1' })).toBe('10.0.0.1:8300');
        }
        server.stop();
        await clock.advance(1_000);
        meter.round();
      }
      expect(refused).toBeGreaterThan(attempts / 2);
      meter.report();
    }),
    fuzzLimitMs,
  );

  test(
    `each of ${attempts} requests to save a snapshot succeeds or fails in time`,
    metered('snapshots, saving', async (meter, random) => {
      for (let round = 1; round <= rounds; round++) {
        const clock = new VirtualClock();
        for (let at = 0; at < attempts / rounds; at++) {
          const { near, far } = connectionFrom('10.0.0.1');
          const { reply } = random.pick(recordedSnapshots);
          let endless = random.chance(0.3);
          far.subscribe({
            onData: () => {
              far.write(random.chance(0.5) ? reply : random.chance(0.2) ? invalidValue(random) : random.mutated(reply));
              if (random.chance(0.2)) far.end();
              for (let left = random.integer(20); left > 0; left--) far.write(random.bytes(random.integer(70_000)));
              if (random.chance(0.2)) far.destroy();
            },
            onEnd: () => !endless && far.end(),
            onDrain: () => endless && far.write(random.bytes(65_536)),
            onClose: () => (endless = false),
          });
          const state = { settled: false };
          const request = { Op: 0, Datacenter: 'dc1', Token: '', AllowStale: true };
          await meter.measured(async () => {
            requestSnapshot(near, request, { clock })
              .then(async ({ archive }) => {
                let pieces = 0;
                for await (const _ of archive) if (++pieces > 100) break;
              })
              .catch((error: unknown) => {
                if (internalErrorPattern.test(String(error))) throw error;
              })
              .finally(() => (state.settled = true));
            for (let passed = 0; !state.settled && passed < 700_000; passed += stepMs) {
              await settle(clock, [near]);
              if (!state.settled) await clock.advance(stepMs);
            }
          });
          expect(state.settled, `seed ${fuzzSeed}`).toBe(true);
        }
        await clock.advance(700_000);
        expect(clock.pendingTimers, `seed ${fuzzSeed}`).toBe(0);
        meter.round();
      }
      meter.report();
    }),
    fuzzLimitMs,
  );
});

/** Runs the event loop without advancing virtual time until `work` is done. */
async function runWithoutTime<T>(clock: VirtualClock, work: () => Promise<T>): Promise<T> {
  const state = { done: false };
  const result = work().finally(() => (state.done = true));
  result.catch(() => undefined);
  while (!state.done) {
    await clock.advance(0);
    await new Promise((resolve) => setImmediate(resolve));
  }
  return await result;
}

async function bytesOf(pieces: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const all: Uint8Array[] = [];
  for await (const piece of pieces) all.push(piece);
  return Buffer.concat(all);
}

async function* asyncChunks(pieces: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* pieces;
}

/** Changes the size in a tar header, and usually updates the checksum to match. */
function mutatedTar(random: FuzzRandom, tar: Buffer): Buffer {
  const mutated = Buffer.from(tar);
  const header = 512 * random.integer(tar.length / 512);
  mutated.write(random.pick(['00000000000', '77777777777', '00000001000', '-0000000001']), header + 124, 'latin1');
  if (random.chance(0.8)) {
    mutated.fill(0x20, header + 148, header + 156);
    const sum = mutated.subarray(header, header + 512).reduce((total, byte) => total + byte, 0);
    mutated.write(`${sum.toString(8).padStart(6, '0')}\0 `, header + 148, 'latin1');
  }
  return mutated;
}

describe('servers discovered through gossip', () => {
  const members = fuzzRequests;
  test(
    `invalid server tags (${members} updates) do not stop calls from reaching the valid server`,
    metered('gossiped servers', async (meter, random) => {
      const absurdTags = ['', '0', '-1', '65536', '8300x', '99999999999999999999', '9007199254740991', '\u0000', 'é'];
      const lan = new LanServers('dc1');
      let known = 0;
      for (let round = 1; round <= rounds; round++) {
        const clock = new VirtualClock();
        const network = new TcpNetwork();
        const asked: string[] = [];
        const { caller, ...router } = createRouterOver(clock, random, async (to) => {
          if (to.name === 's1') {
            asked.push(to.name);
            return;
          }
          // An invalid port must produce a dial error, not an uncaught exception in the network layer.
          if (to.port < 1 || to.port > 65_535) await network.connect(to, { timeoutMs: 1_000 });
          throw new Error('dial tcp: connect: connection refused');
        });
        router.addServer(parseConsulServer(serverMember(1))!);
        for (let at = 0; at < members / rounds; at++) {
          const tags = Object.fromEntries(
            ['port', 'vsn', 'raft_vsn', 'expect', 'wan_join_port', 'build', 'dc', 'id', 'ft_fs', 'sl_x', '__proto__']
              .filter(() => random.chance(0.2))
              .map((name) => [name, random.pick(absurdTags)]),
          );
          const member = {
            ...serverMember(2 + random.integer(50), tags),
            Addr: random.pick(['', '::', '0.0.0.0', '10.0.0.1', '255.255.255.255']),
          };
          meter.measuredSync(() => {
            lan.update(member);
            const server = parseConsulServer(member);
            if (server === null) return;
            known++;
            router.addServer(server);
            if (random.chance(0.3)) router.removeServer(server);
          });
          if (at % 100 > 0) continue;
          const call = caller.call('Status.Leader', { Datacenter: 'dc1' });
          const late = clock.advance(20_000).then(() => 'late');
          await new Promise((resolve) => setImmediate(resolve));
          expect(await Promise.race([call, late]), `seed ${fuzzSeed}`).toBe('10.0.0.1:8300');
          await late;
        }
        expect(asked.length).toBeGreaterThan(0);
        router.stop();
        meter.round();
      }
      expect(lan.all.length).toBeLessThanOrEqual(52);
      expect(known).toBeGreaterThan(members / 10);
      meter.report();
    }),
    fuzzLimitMs,
  );
});

describe('TLS', () => {
  const attempts = Math.ceil(fuzzRequests / 20);
  test(
    `a valid client can connect after ${attempts} invalid or aborted handshakes`,
    metered('TLS', async (meter, random) => {
      const authority = await TestAuthority.create();
      const { cert, key } = await authority.issue('server.dc1.consul');
      const identity = () => ({ ca: authority.cert, cert, key });
      const clock = new SystemClock();
      const network = new TcpNetwork();
      const acceptor = new RpcAcceptor({
        clock,
        logger: silentLogger,
        handlers: {
          rpc: (stream) =>
            createRpcServer({
              shapes: serverMethods,
              handler: () => Promise.resolve('10.0.0.1:8300'),
              logger: silentLogger,
              clock,
            }).serve(stream),
        },
        tls: createTlsServer({ identity }),
        verifyIncoming: true,
      });
      const listener = await network.listen({ address: '127.0.0.1', port: 0 }, (stream) => acceptor.accept(stream));
      // A real ClientHello to mutate.
      const hello = await helloOf(network);
      const dial = createRpcDialer({
        network,
        tls: { client: createTlsClient({ identity }), verify: true, serverName: () => null },
      });
      const pool = new RpcPool({ clock, dial });
      const client = createRpcClient({ pool, shapes: serverMethods, clock });
      const to = { name: 's1', datacenter: 'dc1', address: '127.0.0.1', port: listener.local.port };
      try {
        for (let round = 1; round <= rounds; round++) {
          for (let at = 0; at < attempts / rounds; at++) {
            const mutated = random.chance(0.2) ? hello : random.mutated(hello);
            const first = random.chance(0.7) ? Buffer.of(3) : Buffer.alloc(0);
            await meter.measured(() => attempt(to.port, Buffer.concat([first, mutated]), random.integer(3)));
          }
          expect(await client.call(to, 'Status.Leader', { Datacenter: 'dc1' })).toBe('10.0.0.1:8300');
          meter.round();
        }
      } finally {
        pool.close();
        acceptor.close();
        await listener.close();
      }
      meter.report();
    }),
    fuzzLimitMs,
  );
});

/** Captures the ClientHello of a TLS client. */
async function helloOf(network: TcpNetwork): Promise<Buffer> {
  let received: (bytes: Buffer) => void = () => undefined;
  const hello = new Promise<Buffer>((resolve) => (received = resolve));
  const listener = await network.listen({ address: '127.0.0.1', port: 0 }, (stream) => {
    stream.subscribe({
      onData: (bytes) => {
        received(Buffer.from(bytes));
        stream.destroy();
      },
      onEnd: () => undefined,
      onDrain: () => undefined,
      onClose: () => undefined,
    });
  });
  const socket = connectTls({ host: '127.0.0.1', port: listener.local.port, rejectUnauthorized: false });
  socket.on('error', () => undefined);
  const bytes = await hello;
  await listener.close();
  return bytes;
}

/** Sends bytes, and then half-closes or resets the connection, depending on `how`. */
function attempt(port: number, bytes: Buffer, how: number): Promise<void> {
  return new Promise((resolve) => {
    const socket = connectTcp(port, '127.0.0.1');
    socket.on('error', () => undefined);
    socket.on('close', () => resolve());
    socket.on('data', () => how === 1 && socket.resetAndDestroy());
    socket.write(bytes, () => {
      if (how === 0) socket.end();
      else setTimeout(() => socket.resetAndDestroy(), how * 5);
    });
  });
}

describe('Raft', () => {
  const connections = Math.ceil(fuzzRequests / 2);
  test(
    `the transport survives ${connections} hostile connections`,
    metered('raft, accepting', async (meter, random) => {
      let responses = 0;
      for (let round = 1; round <= rounds; round++) {
        const clock = new VirtualClock();
        const disk = new FaultyDisk({ clock, random: new SeededRandom(round), latencyMs: 0 }).mount();
        await disk.makeDirectory('raft');
        const transport = new NetworkTransport({
          clock,
          logger: silentLogger,
          dial: () => Promise.reject(new Error('unreachable')),
        });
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
          random,
          logger: silentLogger,
          log: await SegmentedLog.open({ disk, directory: 'raft/log', logger: silentLogger }),
          stable: await FileStableStore.open(disk, 'raft', 'term'),
          snapshots: await DirectorySnapshotStore.open({ disk, directory: 'raft/snapshots', clock }),
          // The state machine does nothing, because this test does not check the content of committed entries.
          stateMachine: {
            apply: () => null,
            snapshot: async function* snapshot() {},
            restore: async (pieces) => {
              for await (const _ of pieces) continue;
            },
          },
          transport,
          onFailure: (error) => failures.push(error),
        });
        // In even rounds, the node is the only server and becomes the leader. In odd rounds, it has two unreachable
        // peers, so it follows any node that claims to be the leader.
        const alone = round % 2 === 0;
        await node
          .bootstrap({
            Servers: ['a', 'b', 'c'].slice(0, alone ? 1 : 3).map((ID, at) => {
              return { Suffrage: suffrage.voter, ID, Address: `10.0.0.${at + 1}:8300` };
            }),
          })
          .catch(() => undefined);
        const streams: MemoryStream[] = [];
        for (let at = 0; at < connections / rounds; at++) {
          const { near, far } = connectionFrom('10.6.6.6');
          const received = record(near);
          const sent = mutatedRaft(random);
          await meter.measured(async () => {
            transport.accept(far);
            near.write(sent);
            await settle(clock, [near]);
          });
          if (received.bytes.length > 0) responses++;
          if (failures.length > 0) {
            throw new Error(`seed ${fuzzSeed}: ${sent.toString('hex')}`, { cause: failures[0] });
          }
          if (random.chance(0.7)) near.destroy();
          streams.push(near);
          if (streams.length > 30) {
            const old = streams.splice(0, 20);
            for (const one of old) one.destroy();
            await settle(clock, old);
          }
          if (random.chance(0.02)) await clock.advance(random.integer(3_000));
        }
        for (const one of streams) one.destroy();
        await settle(clock, streams);
        await node.close();
        meter.round();
      }
      expect(responses).toBeGreaterThan(connections / 20);
      meter.report();
    }),
    fuzzLimitMs,
  );

  const calls = Math.ceil(fuzzRequests / 10);
  test(
    `the transport completes ${calls} requests in time regardless of the peers' responses`,
    metered('raft, sending', async (meter, random) => {
      const handled: Parameters<NetworkTransport['call']>[1][] = [];
      const decoder = new NetworkTransport({
        clock: new VirtualClock(),
        logger: silentLogger,
        dial: () => Promise.reject(new Error('no')),
      });
      decoder.serve((request) => {
        handled.push(request);
        return new Promise(() => undefined);
      });
      for (const { request } of recordedRaft) {
        const { near, far } = connectionFrom('10.0.0.9');
        decoder.accept(far);
        near.write(request);
        near.step();
      }
      const requests = handled.filter(({ rpc }) => rpc !== 'installSnapshot');
      for (let round = 1; round <= rounds; round++) {
        const clock = new VirtualClock();
        const streams: MemoryStream[] = [];
        const transport = new NetworkTransport({
          clock,
          logger: silentLogger,
          dial: () => {
            const { near, far } = connectionFrom('10.0.0.2');
            far.subscribe({
              onData: () => {
                const { answer } = random.pick(recordedRaft);
                if (random.chance(0.1)) far.destroy();
                else if (random.chance(0.8))
                  far.write(
                    random.chance(0.4) ? answer : random.chance(0.1) ? invalidValue(random) : random.mutated(answer),
                  );
              },
              onEnd: () => far.end(),
              onDrain: () => undefined,
              onClose: () => undefined,
            });
            streams.push(near);
            return Promise.resolve(near);
          },
        });
        for (let at = 0; at < calls / rounds; at++) {
          const state = { settled: false };
          await meter.measured(async () => {
            const peer = { id: 'b', address: '10.0.0.2:8300' };
            const size = random.integer(200_000);
            const body = random.chance(0.1) ? { size, chunks: zeroChunks(size) } : undefined;
            const request = body === undefined ? random.pick(requests) : snapshotRequest(size);
            transport.call(peer, request, body).then(
              () => (state.settled = true),
              (error: unknown) => {
                state.settled = true;
                if (internalErrorPattern.test(String(error))) throw error;
              },
            );
            for (let passed = 0; !state.settled && passed < 60_000; passed += 1_000) {
              await settle(clock, streams);
              if (!state.settled) await clock.advance(1_000);
            }
          });
          expect(state.settled, `seed ${fuzzSeed}`).toBe(true);
          if (streams.length > 10) streams.splice(0, streams.length, ...streams.filter(({ closed }) => !closed));
        }
        await transport.close();
        await settle(clock, streams);
        meter.round();
      }
      meter.report();
    }),
    fuzzLimitMs,
  );
});

async function* zeroChunks(bytes: number): AsyncGenerator<Uint8Array> {
  for (let left = bytes; left > 0; left -= 65_536) yield new Uint8Array(Math.min(left, 65_536));
}

function snapshotRequest(Size: number): Parameters<NetworkTransport['call']>[1] {
  return {
    rpc: 'installSnapshot',
    request: {
      Configuration: null,
      ConfigurationIndex: 1,
      LastLogIndex: 9,
      LastLogTerm: 2,
      Leader: '10.0.0.1:8300',
      Peers: null,
      ProtocolVersion: 3,
      Size,
      SnapshotVersion: 1,
      Term: 3,
    },
  };
}
