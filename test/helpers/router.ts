// Creates a client agent's RPC router on the real network, wired as in composition-root.ts.
import type { Logger, Metrics } from '../../src/base/interfaces/index.ts';
import { TcpNetwork } from '../../src/platform/net/tcp-network.ts';
import { SystemClock } from '../../src/platform/system-clock.ts';
import { SystemRandom } from '../../src/platform/system-random.ts';
import { Router, type RouterOptions } from '../../src/cluster/router/index.ts';
import { createRpcClient, createRpcDialer, RpcPool } from '../../src/cluster/rpc/index.ts';
import { toCallServer, serverMethods } from '../../src/cluster/rpc/server-methods.ts';
import { silentLogger } from './logger.ts';
import { RecordingProblems } from './problems.ts';

export interface TestRouter {
  readonly router: Router;
  readonly pool: RpcPool;
  /** Counters by their names. */
  readonly counts: Map<string, number>;
  close(): void;
}

export function realRouter(overrides: Partial<RouterOptions> & { readonly logger?: Logger } = {}): TestRouter {
  const clock = new SystemClock();
  const dial = createRpcDialer({ network: new TcpNetwork(), tls: null });
  const pool = new RpcPool({ clock, dial });
  const client = createRpcClient({ pool, shapes: serverMethods, clock });
  const counts = new Map<string, number>();
  const metrics: Metrics = {
    count: (name, value = 1) => counts.set(name.join('.'), (counts.get(name.join('.')) ?? 0) + value),
    gauge: () => undefined,
    sample: () => undefined,
  };
  const router = new Router({
    clock,
    random: new SystemRandom(),
    logger: silentLogger,
    metrics,
    problems: new RecordingProblems(),
    callServer: toCallServer(client),
    pool,
    dial,
    datacenter: 'dc1',
    limits: () => ({ rpcRate: -1, rpcMaxBurst: 1000 }),
    rpcHoldTimeoutMs: 7_000,
    memberCount: () => 4,
    ...overrides,
  });
  const close = (): void => {
    router.stop();
    pool.close();
  };
  return { router, pool, counts, close };
}
