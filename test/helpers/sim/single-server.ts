// Creates a standalone in-memory server with a virtual clock. `call` makes RPC calls in its datacenter.
import type { Logger } from '../../../src/base/interfaces/index.ts';
import type { CallName, CallReply, CallRequest } from '../../../src/base/model/index.ts';
import { createServer, MemoryLog, type Server, type ServerOptions } from '../../../src/cluster/server/index.ts';
import { StateStore } from '../../../src/cluster/state/index.ts';
import { silentMetrics as metrics } from '../metrics.ts';
import { SeededRandom } from './seeded-random.ts';
import { VirtualClock } from './virtual-clock.ts';

export const noopLogger: Logger = {
  trace() {},
  debug() {},
  info() {},
  warn() {},
  error() {},
  named: () => noopLogger,
};

export interface SingleServer {
  readonly server: Server;
  readonly store: StateStore;
  readonly clock: VirtualClock;
  readonly call: <M extends CallName>(
    method: M,
    request: Omit<CallRequest<M>, 'Datacenter'>,
    signal?: AbortSignal,
  ) => Promise<CallReply<M>>;
}

export function singleServer(options: Partial<ServerOptions> = {}): SingleServer {
  const clock = new VirtualClock();
  const store = new StateStore();
  const server = createServer({
    datacenter: 'dc1',
    nodeName: 'self',
    nodeId: '01000000-0000-4000-8000-000000000001',
    address: '127.0.0.1',
    serverPort: 8300,
    version: '1.8.7',
    clock,
    random: new SeededRandom(1),
    logger: noopLogger,
    metrics,
    store,
    log: new MemoryLog({ store, address: '127.0.0.1:8300', clock, metrics }),
    ...options,
  });
  return {
    server,
    store,
    clock,
    call: <M extends CallName>(method: M, request: Omit<CallRequest<M>, 'Datacenter'>, signal?: AbortSignal) =>
      server.caller.call(method, { Datacenter: 'dc1', ...request }, signal),
  };
}
