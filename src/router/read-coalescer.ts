/**
 * Coalesces identical concurrent reads. Only a few identical requests may be in flight. Further callers wait and then
 * share one new request. That request is sent after all of them have called, so its response is as fresh as if each had
 * sent its own request.
 *
 * Identical blocking queries share the request that is already waiting on a server.
 */
import type { Clock } from '../interfaces/index.ts';
import { nsPerMs } from '../lib/index.ts';
import type { QueryMeta, QueryOptions } from '../model/index.ts';
import {
  type AnyCallReply,
  type AnyCallRequest,
  type ServersCaller,
  type ServersCallName,
  isBlockingRequest,
} from '../rpc/index.ts';
import { isRead, withRemainingWait } from './retry-policy.ts';

/**
 * The maximum number of identical requests in flight. Allowing two keeps a second client from being delayed by the
 * first.
 */
const identicalInFlightMax = 2;
/** The servers' default wait time of a blocking query, in ms. */
const defaultWaitMs = 300_000;

/** The reads that API clients repeat frequently. Their responses depend only on the request. */
const coalescedCalls: ReadonlySet<ServersCallName> = new Set<ServersCallName>([
  'Catalog.ListNodes',
  'Catalog.ListServices',
  'Catalog.NodeServiceList',
  'Catalog.NodeServices',
  'Catalog.ServiceNodes',
  'Health.ChecksInState',
  'Health.NodeChecks',
  'Health.ServiceChecks',
  'Health.ServiceNodes',
  'KVS.Get',
  'KVS.List',
  'KVS.ListKeys',
]);

type SendRequest = (signal: AbortSignal | undefined) => Promise<unknown>;

interface ReadState {
  inFlight: number;
  next: WaiterGroup | undefined;
}

/** The callers that share one request. The request is aborted when the last of them leaves. */
class WaiterGroup {
  readonly #waiters = new Set<Waiter>();
  readonly #abort = new AbortController();

  get isEmpty(): boolean {
    return this.#waiters.size === 0;
  }

  join(signal: AbortSignal | undefined): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        this.#waiters.delete(waiter);
        reject(signal?.reason as Error);
        if (this.isEmpty) this.#abort.abort(signal?.reason);
      };
      const settle = (then: () => void): void => {
        signal?.removeEventListener('abort', leave);
        then();
      };
      const waiter: Waiter = {
        resolve: (reply) => settle(() => resolve(reply)),
        reject: (error) => settle(() => reject(error)),
      };
      this.#waiters.add(waiter);
      signal?.addEventListener('abort', leave, { once: true });
    });
  }

  async run(send: SendRequest): Promise<void> {
    try {
      const reply = await send(this.#abort.signal);
      for (const waiter of this.#waiters) waiter.resolve(reply);
    } catch (error) {
      for (const waiter of this.#waiters) waiter.reject(error as Error);
    }
  }
}

interface Waiter {
  resolve(reply: unknown): void;
  reject(error: Error): void;
}

export class ReadCoalescer {
  readonly #caller: ServersCaller;
  readonly #reads = new Map<string, ReadState>();
  /** The blocking queries that further callers may join. */
  readonly #blocking = new Map<string, { readonly group: WaiterGroup; readonly endsMs: number }>();
  readonly #clock: Clock;

  constructor(caller: ServersCaller, clock: Clock) {
    this.#caller = caller;
    this.#clock = clock;
  }

  readonly call: ServersCaller['call'] = <M extends ServersCallName>(
    method: M,
    request: AnyCallRequest<M>,
    signal?: AbortSignal,
  ): Promise<AnyCallReply<M>> => {
    // A query that is in flight during a write may return the state before it, so later callers must not join it.
    if (!isRead(method)) return this.#caller.call(method, request, signal).finally(() => this.#blocking.clear());
    if (signal?.aborted === true) return this.#caller.call(method, request, signal);
    if (isBlockingRequest(request) && (request as QueryOptions).RequireConsistent !== true) {
      return this.#block(method, request, signal);
    }
    if (!coalescedCalls.has(method) || isBlockingRequest(request)) return this.#caller.call(method, request, signal);
    const key = `${method} ${JSON.stringify(request)}`;
    const state = this.#reads.get(key) ?? { inFlight: 0, next: undefined };
    if (state.inFlight === 0) this.#reads.set(key, state);
    if (state.inFlight >= identicalInFlightMax) {
      // An empty group is replaced, because its signal was aborted when its last caller left.
      if (state.next === undefined || state.next.isEmpty) state.next = new WaiterGroup();
      return state.next.join(signal) as Promise<AnyCallReply<M>>;
    }
    const send: SendRequest = (callSignal) => this.#caller.call(method, request, callSignal);
    state.inFlight++;
    return send(signal).finally(() => this.#onCompleted(key, state, send)) as Promise<AnyCallReply<M>>;
  };

  /** Joins an identical query unless that one waits longer. If it times out first, the caller keeps waiting. */
  async #block<M extends ServersCallName>(
    method: M,
    request: AnyCallRequest<M>,
    signal: AbortSignal | undefined,
  ): Promise<AnyCallReply<M>> {
    const { MaxQueryTime = 0, ...fields } = request as QueryOptions;
    const key = `${method} ${MaxQueryTime > 0} ${JSON.stringify(fields)}`;
    const startMs = this.#clock.monotonicMs();
    const waitNs = MaxQueryTime > 0 ? MaxQueryTime : defaultWaitMs * nsPerMs;
    const endsMs = startMs + waitNs / nsPerMs;
    const shared = this.#blocking.get(key);
    if (shared === undefined || shared.group.isEmpty || shared.endsMs > endsMs) {
      const own = { group: new WaiterGroup(), endsMs };
      const reply = own.group.join(signal);
      this.#blocking.set(key, own);
      void own.group.run((callSignal) =>
        this.#caller.call(method, request, callSignal).finally(() => {
          if (this.#blocking.get(key) === own) this.#blocking.delete(key);
        }),
      );
      return (await reply) as AnyCallReply<M>;
    }
    const reply = (await shared.group.join(signal)) as AnyCallReply<M>;
    const nowMs = this.#clock.monotonicMs();
    const hasTimedOut = nowMs >= shared.endsMs && (reply as QueryMeta).Index === fields.MinQueryIndex;
    if (!hasTimedOut || nowMs >= endsMs) return reply;
    return await this.call(method, withRemainingWait({ ...request, MaxQueryTime: waitNs }, nowMs - startMs), signal);
  }

  #onCompleted(key: string, state: ReadState, send: SendRequest): void {
    const { next } = state;
    state.next = undefined;
    if (next !== undefined && !next.isEmpty) {
      void next.run(send).then(() => this.#onCompleted(key, state, send));
      return;
    }
    state.inFlight--;
    if (state.inFlight === 0) this.#reads.delete(key);
  }
}
