/**
 * Routes a client agent's RPCs to the servers discovered through gossip. The preferred server (server-health.ts)
 * receives all calls. While there is no leader, calls are retried for a few seconds.
 */
import type { ConsulServer } from '../gossip/index.ts';
import { type Logger, type Metrics, sleep } from '../../base/interfaces/index.ts';
import { hostPort, messageOf, waitAtMost } from '../../base/lib/index.ts';
import { CallError, noKnownServers, rpcRateLimitExceeded } from '../../base/model/index.ts';
import type { CallName, CallReply, CallRequest, DCRequest, QueryMeta } from '../../base/model/index.ts';
import {
  type Archive,
  isBlockingRequest,
  RateLimit,
  requestSnapshot,
  type RpcDial,
  RpcError,
  type RpcLimits,
  type RpcServerAddress,
  selectors,
  type ServersCaller,
  type ServersCallName,
  snapshotOps,
} from '../rpc/index.ts';
import { CallSender } from './call-sender.ts';
import { rejectCrashingRequest } from './consul-crash-guard.ts';
import { slowCallMs } from './hedged-reads.ts';
import { withMultiPortFallback } from './multi-port-fallback.ts';
import { ReadCoalescer } from './read-coalescer.ts';
import { isRead, isTooBusy, retryStrategy, withRemainingWait } from './retry-policy.ts';
import { ServerHealth, type ServerHealthOptions } from './server-health.ts';
import { rank, rankOf, type ServerStatus } from './server-status.ts';
import { type FailedCall, UnknownErrorFailover } from './unknown-error-failover.ts';

/** The maximum pause between retries as a fraction of `rpcHoldTimeoutMs`. It doubles with each overload error. */
const retryPauseFraction = 1 / 16;
/** The prefix of an error returned by a server. */
const callErrorPrefix = 'rpc error making call: ';
/** The name is a constant, because the metrics cache their work by the identity of the array. */
const rpcCounter: readonly string[] = ['client', 'rpc'];

export interface RouterOptions extends ServerHealthOptions {
  readonly metrics: Metrics;
  /** Dials the dedicated connection of a snapshot. */
  readonly dial: RpcDial;
  readonly limits: () => RpcLimits;
  /** How long a call is retried while there is no leader (`performance.rpc_hold_timeout`). */
  readonly rpcHoldTimeoutMs: number;
  /** Called when a server is added or comes back, so that failed operations can be retried. */
  readonly onServerUp?: () => void;
}

/** A blocking query in flight. Without probes of its server, no response could mean no change or a frozen server. */
export interface OpenQuery<R> {
  readonly reply: Promise<R>;
  /** Whether the query's server responds and is current. */
  isHealthy(): boolean;
  /** The latest time since the query was sent at which its server was current (monotonic ms), or -Infinity. */
  currentMs(): number;
  /** Whether the server has recovered from being unresponsive since the query was sent. */
  wasInterrupted?(): boolean;
  /** Probes the server. Resolves when the probe has ended or is slow. */
  confirm(): Promise<void>;
}

interface SnapshotRequest {
  readonly Op: 'save' | 'restore';
  readonly Datacenter: string;
  readonly Token: string;
  readonly AllowStale: boolean;
}

export class Router {
  /** Sends each call to a server. */
  readonly caller: ServersCaller;
  readonly health: ServerHealth;
  readonly #options: RouterOptions;
  readonly #logger: Logger;
  readonly #managerLogger: Logger;
  readonly #sender: CallSender;
  readonly #failover: UnknownErrorFailover;
  readonly #limit: RateLimit;
  readonly #stopped = new AbortController();

  constructor(options: RouterOptions) {
    const { clock, logger } = options;
    this.#options = options;
    this.#logger = logger.named('client');
    this.#managerLogger = logger.named('manager');
    this.health = new ServerHealth({ ...options, logger: this.#managerLogger });
    this.#sender = new CallSender(clock, this.health);
    this.#failover = new UnknownErrorFailover(options, this.health);
    this.#limit = new RateLimit(clock, options.limits);
    const direct: ServersCaller = { call: (method, request, signal) => this.#call(method, request, signal) };
    this.caller = new ReadCoalescer(withMultiPortFallback(direct), clock);
  }

  /** Adds a server or updates its tags and address. Servers of other datacenters are ignored. */
  addServer(server: ConsulServer): void {
    if (server.datacenter !== this.#options.datacenter || this.#stopped.signal.aborted) return;
    if (!this.health.add(server)) return;
    this.#logger.info('adding server', { server: describe(server) });
    this.#options.onServerUp?.();
  }

  removeServer({ name }: Pick<ConsulServer, 'name'>): void {
    const known = this.health.remove(name);
    if (known === undefined) return;
    this.#options.pool.forget(known);
    this.#logger.info('removing server', { server: describe(known) });
  }

  /** Makes later calls fail. Calls in flight end when the pool is closed. */
  stop(): void {
    this.health.stop();
    this.#stopped.abort(new CallError('the agent is shutting down'));
  }

  /**
   * Sends a blocking query for a cache. Unlike `caller`, it does not retry. A retry could reach a rebuilt cluster whose
   * indexes are lower than the query's index. The query would then block although its result has changed.
   */
  watch<M extends CallName>(method: M, request: CallRequest<M>, signal: AbortSignal): OpenQuery<CallReply<M>> {
    rejectCrashingRequest(method, request);
    const { clock } = this.#options;
    const status = this.#select();
    const sentMs = clock.monotonicMs();
    return {
      reply: status.runMovable(signal, (either) => this.#attempt(status, method, request, either)),
      isHealthy: () => status.rank === rank.current,
      currentMs: () => status.currentMs(sentMs),
      wasInterrupted: () => status.recoveredMs > sentMs,
      confirm: () => waitAtMost(clock, slowCallMs, status.check()),
    };
  }

  /** Saves a snapshot, or restores the given one. @throws CallError, or the signal's reason. */
  async snapshot(
    request: SnapshotRequest,
    options: { readonly archive?: Archive; readonly signal?: AbortSignal } = {},
  ): ReturnType<typeof requestSnapshot> {
    const { clock, dial } = this.#options;
    const status = this.#select();
    this.#admit();
    try {
      const stream = await dial(status.server, selectors.snapshot, options.signal).catch((error: unknown) => {
        throw new RpcError('connect', messageOf(error));
      });
      return await requestSnapshot(stream, { ...request, Op: snapshotOps[request.Op] }, { clock, ...options });
    } catch (error) {
      options.signal?.throwIfAborted();
      throw await this.#recordFailure(status, { method: 'Snapshot', isWrite: false, request }, error);
    }
  }

  async #call<R>(method: ServersCallName, request: unknown, signal: AbortSignal | undefined): Promise<R> {
    rejectCrashingRequest(method, request);
    const { clock, random, rpcHoldTimeoutMs } = this.#options;
    const read = isRead(method);
    const startMs = clock.monotonicMs();
    const tried = new Set<string>();
    let deadlineMs: number | undefined;
    let pauseMsMax = rpcHoldTimeoutMs * retryPauseFraction;
    for (;;) {
      const status = this.#select(tried);
      const isBlocking = isBlockingRequest(request);
      const rest =
        isBlocking && deadlineMs !== undefined ? withRemainingWait(request, clock.monotonicMs() - startMs) : request;
      const attempt = (to: ServerStatus, abort?: AbortSignal): Promise<R> => this.#attempt(to, method, rest, abort);
      try {
        return await this.#sender.send(status, tried, { request: rest, isRepeatable: read, signal, attempt });
      } catch (error) {
        signal?.throwIfAborted();
        // The retry period (`rpcHoldTimeoutMs`) starts at the first failure, so a blocking query that has already
        // waited for minutes still gets its retries.
        deadlineMs ??= clock.monotonicMs() + rpcHoldTimeoutMs;
        const { cause } = error as Error;
        const next = retryStrategy(cause, read);
        if (next === 'never' || clock.monotonicMs() >= deadlineMs) throw error;
        const busy = isTooBusy(cause);
        if (next === 'elsewhere') {
          if (this.health.next(tried) !== undefined) continue;
          if (!busy) throw error;
        }
        if (busy) pauseMsMax *= 2;
      }
      tried.clear();
      await sleep(clock, random.next() * pauseMsMax, signal);
    }
  }

  /** @throws CallError, or the signal's reason. */
  async #attempt<R>(status: ServerStatus, method: ServersCallName, request: unknown, signal?: AbortSignal): Promise<R> {
    const { callServer, datacenter } = this.#options;
    this.#admit();
    try {
      const reply = await callServer(status.server, method, request as never, { signal });
      status.recordResponse();
      if (!isRead(method)) this.#failover.recordWrite(status, method);
      const { AllowStale, Datacenter } = (request ?? {}) as DCRequest;
      // Some methods leave the metadata unset, so a reply only triggers the probe that decides.
      const isStale = AllowStale === true && Datacenter === datacenter && (reply as QueryMeta | null)?.Index;
      if (isStale && rankOf(reply as QueryMeta) !== status.rank) void status.check();
      return reply as R;
    } catch (error) {
      signal?.throwIfAborted();
      throw await this.#recordFailure(status, { method, isWrite: !isRead(method), request }, error);
    }
  }

  /** @throws CallError if the router has stopped or there is no server. */
  #select(tried?: ReadonlySet<string>): ServerStatus {
    this.#stopped.signal.throwIfAborted();
    const status = this.health.next(tried);
    if (status !== undefined) return status;
    this.#managerLogger.warn('No servers available');
    this.#options.metrics.count(['client', 'rpc', 'failed'], 1, [{ name: 'server', value: '' }]);
    throw new CallError(noKnownServers);
  }

  /** Counts an attempt and consumes a rate limit token. @throws CallError */
  #admit(): void {
    const { metrics } = this.#options;
    metrics.count(rpcCounter);
    if (this.#limit.take()) return;
    metrics.count(['client', 'rpc', 'exceeded']);
    throw new CallError(rpcRateLimitExceeded);
  }

  /** Counts and logs a failure, and prefers another server if this one may have caused it. */
  async #recordFailure(
    status: ServerStatus,
    call: FailedCall & { readonly request: unknown },
    error: unknown,
  ): Promise<CallError> {
    if (!(error instanceof RpcError)) throw error;
    const { server } = status;
    // An error from a call that a Portolan server forwarded already has a prefix. The second prefix, which this client
    // added, is removed.
    const message = error.forwardedKind === undefined ? error.message : error.message.replace(callErrorPrefix, '');
    this.#options.metrics.count(['client', 'rpc', 'failed'], 1, [{ name: 'server', value: server.name }]);
    const fields = { method: call.method, server: hostPort(server.address, server.port), error: error.message };
    // A rejected request is logged only at debug level, because the caller reports it.
    if (this.health.recordError(status, error)) this.#logger.error('RPC failed to server', fields);
    else this.#logger.debug('RPC failed to server', fields);
    // The error of a call to another datacenter says nothing about the server that forwarded it.
    const { Datacenter } = (call.request ?? {}) as DCRequest;
    if (!Datacenter || Datacenter === this.#options.datacenter) await this.#failover.recordError(status, call, error);
    return new CallError(message, { cause: error });
  }
}

/** Formats a server as Consul's logs do. */
function describe({ name, address, port, datacenter }: RpcServerAddress): string {
  return `${name} (Addr: tcp/${hostPort(address, port)}) (DC: ${datacenter})`;
}
