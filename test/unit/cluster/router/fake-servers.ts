/** A router in virtual time whose servers are functions. */
import { expect } from 'vitest';
import type { ConsulServer } from '../../../../src/cluster/gossip/index.ts';
import type { Metrics } from '../../../../src/base/interfaces/index.ts';
import type { QueryMeta } from '../../../../src/base/model/index.ts';
import { Router, type RouterOptions } from '../../../../src/cluster/router/index.ts';
import { type CallServer, RpcError, type RpcErrorKind } from '../../../../src/cluster/rpc/index.ts';
import { consulServer } from '../../../helpers/consul-server.ts';
import { silentLogger } from '../../../helpers/logger.ts';
import { RecordingProblems } from '../../../helpers/problems.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

export const local = { Datacenter: 'dc1' } as const;
export const holdMs = 7_000;

export function server(name: string, overrides: Partial<ConsulServer> = {}): ConsulServer {
  return consulServer({ name, address: `10.0.0.${name.slice(1)}`, ...overrides });
}

export type Behaviour = (method: string, request: unknown, signal?: AbortSignal) => Promise<unknown>;

export const probeMethod = 'Health.NodeChecks';
/** A server that responds at once. Its probes report the given metadata. */
export const reports =
  (meta: Partial<QueryMeta>): Behaviour =>
  async (method) =>
    method === probeMethod ? { Index: 1, KnownLeader: true, LastContact: 0, ...meta } : 'answer';
export const responds = reports({});
export const hangs: Behaviour = (_, __, signal) =>
  new Promise((_resolve, reject) => {
    signal?.addEventListener('abort', () => reject(new RpcError('aborted', 'aborted')), { once: true });
  });
export const fails =
  (kind: RpcErrorKind, text = 'EOF'): Behaviour =>
  async () => {
    throw new RpcError(kind, text);
  };

/** Creates a router with fake servers that have the given behaviours, and records all calls. */
export function setUp(behaviours: Readonly<Record<string, Behaviour>>, options: Partial<RouterOptions> = {}) {
  const clock = new VirtualClock();
  const behaviour = new Map(Object.entries(behaviours));
  const calls: string[] = [];
  const requests: unknown[] = [];
  const counts = new Map<string, number>();
  /** For each server, one function per call in flight, which makes that call fail. */
  const inFlight = new Map<string, Set<() => void>>();
  const metrics: Metrics = {
    count: (name) => void counts.set(name.join('.'), (counts.get(name.join('.')) ?? 0) + 1),
    gauge: () => undefined,
    sample: () => undefined,
  };
  const callServer = ((to, method, request, { signal, timeoutMs } = {}) => {
    calls.push(`${to.name} ${method}`);
    requests.push(request);
    return new Promise((resolve, reject) => {
      const lose = (): void => reject(new RpcError('lost', 'session shutdown'));
      const running = inFlight.get(to.name) ?? new Set();
      inFlight.set(to.name, running.add(lose));
      if (timeoutMs !== undefined) {
        clock.after(timeoutMs, () => reject(new RpcError('timeout', 'i/o deadline reached')));
      }
      const { promise, stop } = abortable(behaviour.get(to.name)!(method, request, signal), signal);
      promise.then(resolve as (value: unknown) => void, reject).finally(() => {
        stop();
        running.delete(lose);
      });
    });
  }) as CallServer;
  const forgotten: string[] = [];
  const problems = new RecordingProblems();
  const router = new Router({
    clock,
    random: new SeededRandom(1),
    logger: silentLogger,
    metrics,
    problems,
    callServer,
    pool: {
      forget: ({ name }) => {
        forgotten.push(name);
        for (const lose of inFlight.get(name) ?? []) lose();
      },
    },
    dial: () => Promise.reject(new Error('nobody')),
    datacenter: 'dc1',
    limits: () => ({ rpcRate: -1, rpcMaxBurst: 1000 }),
    rpcHoldTimeoutMs: holdMs,
    memberCount: () => 3,
    ...options,
  });
  for (const name of Object.keys(behaviours)) router.addServer(server(name));
  const names = (): readonly string[] => router.health.servers.map(({ name }) => name);
  return { clock, router, behaviour, calls, requests, counts, forgotten, names, problems };
}

/** Rejects as soon as the signal is aborted, as the real RPC client does. */
function abortable(promise: Promise<unknown>, signal: AbortSignal | undefined) {
  let stop = (): void => undefined;
  const aborted = new Promise<never>((_, reject) => {
    const onAbort = (): void => reject(new RpcError('aborted', 'aborted'));
    signal?.addEventListener('abort', onAbort, { once: true });
    stop = () => signal?.removeEventListener('abort', onAbort);
  });
  return { promise: Promise.race([promise, aborted]), stop };
}

/** Advances virtual time until a call settles. Returns its value or error message. */
export async function settle(
  clock: VirtualClock,
  call: Promise<unknown>,
): Promise<{ value: unknown; afterMs: number }> {
  const startMs = clock.monotonicMs();
  const outcomes: unknown[] = [];
  void call.then(
    (response) => outcomes.push(response),
    (error: unknown) => outcomes.push(String(error)),
  );
  for (let step = 0; step < 2_000 && outcomes.length === 0; step++) await clock.advance(step === 0 ? 0 : 100);
  expect(outcomes).toHaveLength(1);
  return { value: outcomes[0], afterMs: clock.monotonicMs() - startMs };
}

export const read = { ...local, Key: 'k' };
export const write = { ...local, Op: 'set', DirEnt: { Key: 'k' } } as const;
