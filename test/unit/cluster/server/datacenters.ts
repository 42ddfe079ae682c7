// Simulates in-memory datacenters with one server each and a shared virtual clock. Any of them can be made unreachable.
import { decodeShape, encodeShape, type Shape } from '../../../../src/base/codec/index.ts';
import type { Logger } from '../../../../src/base/interfaces/index.ts';
import type { CallName, CallReply, CallRequest } from '../../../../src/base/model/index.ts';
import { RpcError } from '../../../../src/cluster/rpc/index.ts';
import { type CallServer, serverMethods } from '../../../../src/cluster/rpc/server-methods.ts';
import { createServer, MemoryLog, type Server, type ServerOptions } from '../../../../src/cluster/server/index.ts';
import { StateStore } from '../../../../src/cluster/state/index.ts';
import { silentLogger } from '../../../helpers/logger.ts';
import { silentMetrics as metrics } from '../../../helpers/metrics.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { drainUntilNextTick, VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

/** One shared error. Creating an error is expensive, and an outage of hours has thousands of failed calls. */
const noRouteError = new RpcError('connect', 'no route to host');

export interface Datacenter {
  readonly server: Server;
  readonly store: StateStore;
  /** The calls received from other datacenters, formatted as `KVS.Get token`. */
  readonly received: string[];
  readonly call: <M extends CallName>(
    method: M,
    request: Omit<CallRequest<M>, 'Datacenter'>,
    signal?: AbortSignal,
  ) => Promise<CallReply<M>>;
}

export class Datacenters {
  readonly clock = new VirtualClock({ drain: drainUntilNextTick });
  /** The datacenters that are currently unreachable. */
  readonly unreachable = new Set<string>();
  readonly #all = new Map<string, Datacenter>();

  add(
    name: string,
    { logger = silentLogger, ...options }: Partial<ServerOptions> & { logger?: Logger } = {},
  ): Datacenter {
    const { clock } = this;
    const store = new StateStore();
    const number = this.#all.size + 1;
    const address = `192.0.2.${number}`;
    const id = `0${number}000000-0000-4000-8000-000000000001`;
    const received: string[] = [];
    const callServer = async (
      to: { datacenter: string },
      method: string,
      request: { Token?: string },
      callOptions: object,
    ) => {
      const target = this.#all.get(to.datacenter)!;
      if (this.unreachable.has(to.datacenter) || this.unreachable.has(name)) throw noRouteError;
      target.received.push([method, request.Token].filter(Boolean).join(' '));
      const { signal, reply } = callOptions as { signal?: AbortSignal; reply?: Shape<unknown, never> };
      const response = await target.server.rpc.handler(method, request, {
        signal: signal ?? new AbortController().signal,
      } as never);
      if (this.unreachable.has(to.datacenter) || this.unreachable.has(name)) throw new RpcError('lost', 'EOF');
      if (reply === undefined) return response;
      const fullShape = serverMethods[method as keyof typeof serverMethods].reply as Shape<unknown>;
      return decodeShape(reply, encodeShape(fullShape, response));
    };
    const server = createServer({
      datacenter: name,
      nodeName: `node-${name}`,
      nodeId: id,
      address,
      serverPort: 8300,
      version: '1.8.7',
      clock,
      random: new SeededRandom(number),
      logger,
      metrics,
      store,
      log: new MemoryLog({ store, id, address: `${address}:8300`, clock, metrics }),
      cluster: {
        members: () => [],
        callServer: callServer as unknown as CallServer,
        dialSnapshot: () => Promise.reject(new Error('no snapshots here')),
        forceLeave: () => Promise.resolve(),
        wan: {
          datacenters: () => [...this.#all.keys()],
          serversOf: (datacenter) =>
            this.#all.has(datacenter) ? [{ name: datacenter, datacenter, address: datacenter, port: 8300 }] : [],
          disconnect: () => undefined,
          coordinates: () => [],
        },
      },
      ...options,
    });
    const datacenter: Datacenter = {
      server,
      store,
      received,
      call: (method, request, signal) => server.caller.call(method, { Datacenter: name, ...request }, signal),
    };
    this.#all.set(name, datacenter);
    return datacenter;
  }
}
