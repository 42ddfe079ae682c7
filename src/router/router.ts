/**
 * Routes a client agent's RPCs to the servers discovered through gossip. The preferred server (server-health.ts)
 * receives all calls. While there is no leader, calls are retried for a few seconds.
 */
import type { ConsulServer } from '../gossip/index.ts';
import { type Logger, type Metrics, sleep } from '../interfaces/index.ts';
import { hostPort } from '../lib/index.ts';
import { CallError, type DCRequest, noKnownServers, type QueryMeta, rpcRateLimitExceeded } from '../model/index.ts';
import {
  type AnyCallReply,
  type AnyCallRequest,
  type Archive,
  isBlockingRequest,
  RateLimit,
  requestSnapshot,
  type RpcDial,
  RpcError,
  type RpcLimits,
  selectors,
  type ServersCaller,
  type ServersCallName,
  snapshotOps,
  type SnapshotReply,
} from '../rpc/index.ts';
import { rejectCrashingRequest } from './consul-crash-guard.ts';
import { HedgedReads, slowCallMs } from './hedged-reads.ts';
import { withMultiPortFallback } from './multi-port-fallback.ts';
import { ReadCoalescer } from './read-coalescer.ts';
import { isRead, isServerFault, isTooBusy, retryStrategy, withRemainingWait } from './retry-policy.ts';
import { type ClusterHealth, ServerHealth, type ServerHealthOptions } from './server-health.ts';
import { rank, rankOf, type ServerStatus } from './server-status.ts';

/**
 * The maximum random pause between retries, as a fraction of `rpcHoldTimeoutMs`. The maximum doubles with each overload
 * error.
 */
const retryPauseFraction = 1 / 16;
/** The prefix of an error returned by a server. */
const callErrorPrefix = 'rpc error making call: ';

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
  /** Probes the server. Resolves when the probe has ended or is slow. */
  confirm(): Promise<void>;
}

export interface Router {
  /** Sends each call to a server. */
  readonly caller: ServersCaller;
  readonly health: ClusterHealth;
  /**
   * Sends a blocking query for a cache. Unlike `caller`, it does not retry. A retry could reach a rebuilt cluster whose
   * indexes are lower than the query's index. The query would then block although its result has changed.
   * @throws CallError if the query cannot be sent.
   */
  watch<M extends ServersCallName>(
    method: M,
    request: AnyCallRequest<M>,
    signal: AbortSignal,
  ): OpenQuery<AnyCallReply<M>>;
  /** The known servers, in order of preference. */
  readonly servers: readonly ConsulServer[];
  /** Adds a server or updates its tags and address. Servers of other datacenters are ignored. */
  addServer(server: ConsulServer): void;
  /** Removes a server that has failed or left. */
  removeServer(server: Pick<ConsulServer, 'name'>): void;
  /**
   * Saves a snapshot, or restores the given one.
   * @throws CallError, or the signal's reason if the call is aborted.
   */
  snapshot(
    request: { readonly Op: 'save' | 'restore'; readonly Datacenter: string; readonly Token: string } & {
      readonly AllowStale: boolean;
    },
    options?: { readonly archive?: Archive; readonly signal?: AbortSignal },
  ): Promise<{ readonly reply: SnapshotReply; readonly archive: AsyncIterable<Uint8Array> }>;
  /** Returns statistics for the `info` command. */
  stats(): Readonly<Record<string, string>>;
  /** Starts the periodic probes and the rebalancing. */
  start(): void;
  /** Stops the periodic tasks and the problem reports. Calls still work. */
  stopMonitoring(): void;
  /** Makes later calls fail. Calls in flight end when the pool is closed. */
  stop(): void;
}

export function createRouter(options: RouterOptions): Router {
  return new ClientRouter(options);
}

class ClientRouter implements Router {
  readonly caller: ServersCaller;
  readonly health: ServerHealth;
  readonly #options: RouterOptions;
  readonly #logger: Logger;
  readonly #managerLogger: Logger;
  readonly #hedgedReads: HedgedReads;
  readonly #limit: RateLimit;
  readonly #stopped = new AbortController();

  constructor(options: RouterOptions) {
    const { clock, logger } = options;
    this.#options = options;
    this.#logger = logger.named('client');
    this.#managerLogger = logger.named('manager');
    this.health = new ServerHealth({ ...options, logger: this.#managerLogger });
    this.#hedgedReads = new HedgedReads(clock, this.health);
    this.#limit = new RateLimit(clock, options.limits);
    this.caller = new ReadCoalescer(
      withMultiPortFallback({ call: (method, request, signal) => this.#call(method, request, signal) }),
      clock,
    );
  }

  get servers(): readonly ConsulServer[] {
    return this.health.servers;
  }

  addServer(server: ConsulServer): void {
    if (server.datacenter !== this.#options.datacenter || this.#stopped.signal.aborted) return;
    if (!this.health.add(server)) return;
    this.#logger.info('adding server', { server: describe(server) });
    this.#options.onServerUp?.();
  }

  removeServer({ name }: Pick<ConsulServer, 'name'>): void {
    const known = this.health.remove(name);
    if (known !== undefined) this.#logger.info('removing server', { server: describe(known) });
  }

  stats(): Readonly<Record<string, string>> {
    return { server: 'false', known_servers: String(this.servers.length) };
  }

  start(): void {
    this.health.start();
  }

  stopMonitoring(): void {
    this.health.stop();
  }

  stop(): void {
    this.health.stop();
    this.health.clear();
    this.#stopped.abort(new CallError('the agent is shutting down'));
  }

  watch<M extends ServersCallName>(
    method: M,
    request: AnyCallRequest<M>,
    signal: AbortSignal,
  ): OpenQuery<AnyCallReply<M>> {
    rejectCrashingRequest(method, request);
    this.#stopped.signal.throwIfAborted();
    const { clock } = this.#options;
    const status = this.#select();
    const sentMs = clock.monotonicMs();
    return {
      reply: this.#block(status, method, request, signal),
      isHealthy: () => status.rank === rank.current,
      currentMs: () => status.currentMs(sentMs),
      confirm: () =>
        new Promise((resolve) => {
          const timer = clock.after(slowCallMs, resolve);
          void status.check().then(() => {
            timer.cancel();
            resolve();
          });
        }),
    };
  }

  async snapshot(
    { Op, ...request }: Parameters<Router['snapshot']>[0],
    { archive, signal }: NonNullable<Parameters<Router['snapshot']>[1]> = {},
  ): ReturnType<Router['snapshot']> {
    const { clock, dial } = this.#options;
    const status = this.#select();
    this.#admit();
    try {
      const stream = await dial(status.server, selectors.snapshot, signal).catch((error: unknown) => {
        throw new RpcError('connect', error instanceof Error ? error.message : String(error));
      });
      return await requestSnapshot(
        stream,
        { ...request, Op: snapshotOps[Op] },
        { clock, ...(archive === undefined ? {} : { archive }), ...(signal === undefined ? {} : { signal }) },
      );
    } catch (error) {
      signal?.throwIfAborted();
      throw this.#recordFailure(status, 'Snapshot', error);
    }
  }

  async #call<M extends ServersCallName>(
    method: M,
    request: AnyCallRequest<M>,
    signal: AbortSignal | undefined,
  ): Promise<AnyCallReply<M>> {
    rejectCrashingRequest(method, request);
    const { clock, random, rpcHoldTimeoutMs } = this.#options;
    const read = isRead(method);
    const startMs = clock.monotonicMs();
    const tried = new Set<string>();
    let deadlineMs: number | undefined;
    let pauseMsMax = rpcHoldTimeoutMs * retryPauseFraction;
    for (;;) {
      this.#stopped.signal.throwIfAborted();
      const status = this.#select(tried);
      tried.add(status.server.name);
      try {
        if (!read) return await this.#write(status, method, request, signal);
        if (!isBlockingRequest(request)) {
          return await this.#hedgedReads.run(status, tried, (to) => this.#attempt(to, method, request, signal));
        }
        const rest = deadlineMs === undefined ? request : withRemainingWait(request, clock.monotonicMs() - startMs);
        return await this.#block(status, method, rest, signal);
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

  /** Makes one attempt of a write. It is never sent twice, so a slow write only triggers a probe. */
  #write<M extends ServersCallName>(
    status: ServerStatus,
    method: M,
    request: AnyCallRequest<M>,
    signal: AbortSignal | undefined,
  ): Promise<AnyCallReply<M>> {
    const timer = this.#options.clock.after(slowCallMs, () => void status.check());
    return this.#attempt(status, method, request, signal).finally(() => timer.cancel());
  }

  /** Makes one attempt of a blocking query. It fails like a lost connection when a better server exists. */
  async #block<M extends ServersCallName>(
    status: ServerStatus,
    method: M,
    request: AnyCallRequest<M>,
    signal: AbortSignal | undefined,
  ): Promise<AnyCallReply<M>> {
    signal?.throwIfAborted();
    const abort = new AbortController();
    const onAbort = (): void => abort.abort(signal?.reason);
    const move = (): void => {
      const cause = new RpcError('lost', 'the server does not respond or is not current');
      abort.abort(new CallError(cause.message, { cause }));
    };
    signal?.addEventListener('abort', onAbort);
    status.waitingReads.add(move);
    try {
      return await this.#attempt(status, method, request, abort.signal);
    } finally {
      signal?.removeEventListener('abort', onAbort);
      status.waitingReads.delete(move);
    }
  }

  /** @throws CallError, or the signal's reason. */
  async #attempt<M extends ServersCallName>(
    status: ServerStatus,
    method: M,
    request: AnyCallRequest<M>,
    signal: AbortSignal | undefined,
  ): Promise<AnyCallReply<M>> {
    const { callServer, datacenter } = this.#options;
    this.#admit();
    try {
      const reply = await callServer(status.server, method, request, { signal });
      status.recordResponse();
      const { AllowStale, Datacenter } = (request ?? {}) as DCRequest;
      // Some methods leave the metadata unset, so a reply only triggers the probe that decides.
      const isStale = AllowStale === true && Datacenter === datacenter && (reply as QueryMeta | null)?.Index;
      if (isStale && rankOf(reply as QueryMeta) !== status.rank) void status.check();
      return reply;
    } catch (error) {
      signal?.throwIfAborted();
      throw this.#recordFailure(status, method, error);
    }
  }

  /** @throws CallError if there is no server. */
  #select(tried?: ReadonlySet<string>): ServerStatus {
    const status = this.health.next(tried);
    if (status !== undefined) return status;
    this.#managerLogger.warn('No servers available');
    this.#options.metrics.count(['client', 'rpc', 'failed'], 1, [{ name: 'server', value: '' }]);
    throw new CallError(noKnownServers);
  }

  /** Counts an attempt and consumes a rate limit token. @throws CallError */
  #admit(): void {
    const { metrics } = this.#options;
    metrics.count(['client', 'rpc']);
    if (this.#limit.take()) return;
    metrics.count(['client', 'rpc', 'exceeded']);
    throw new CallError(rpcRateLimitExceeded);
  }

  /** Counts and logs a failure, and prefers another server if this one caused it. */
  #recordFailure(status: ServerStatus, method: string, error: unknown): CallError {
    if (!(error instanceof RpcError)) throw error;
    const { server } = status;
    // An error from a call that a Portolan server forwarded already has a prefix. The second prefix, which this client
    // added, is removed.
    const message = error.forwardedKind === undefined ? error.message : error.message.replace(callErrorPrefix, '');
    this.#options.metrics.count(['client', 'rpc', 'failed'], 1, [{ name: 'server', value: server.name }]);
    const fields = { method, server: hostPort(server.address, server.port), error: error.message };
    if (isServerFault(error)) {
      this.#logger.error('RPC failed to server', fields);
      this.health.demote(status);
      if (error.kind === 'connect') status.recordUnreachable(error);
    } else {
      // A rejected request is logged only at debug level, because the caller reports it.
      this.#logger.debug('RPC failed to server', fields);
      status.recordResponse();
    }
    return new CallError(message, { cause: error });
  }
}

/** Formats a server as Consul's logs do. */
function describe({ name, address, port, datacenter }: ConsulServer): string {
  return `${name} (Addr: tcp/${hostPort(address, port)}) (DC: ${datacenter})`;
}
