/**
 * Routes an RPC call to this server, the leader or a server in another datacenter. While there is no leader, calls are
 * held and retried. An election takes seconds, so most clients do not notice it.
 */
import { type Clock, type Logger, type Metrics, type Random, sleep, type Timer } from '../../base/interfaces/index.ts';
import { nsPerMs, splitServerAddress } from '../../base/lib/index.ts';
import { CallError, noClusterLeader, notReadyForConsistentReads, type QueryOptions } from '../../base/model/index.ts';
import {
  type AnyCallName,
  type AnyCallReply,
  type AnyCallRequest,
  type CallServerOptions,
  type PartialReplyOptions,
  callKinds,
  type InsecureCallName,
  isBlockingRequest,
  mayRetry,
  RpcError,
  type RpcServerAddress,
} from '../rpc/index.ts';
import { QueryInterrupted } from './blocking-queries.ts';
import type { Cluster } from './cluster-interface.ts';
import type { LanServers } from './lan-servers.ts';
import { resumeQuery, startQuery } from './leader-queries.ts';
import type { Consensus } from './log/command-log.ts';
import { noLeaderError } from './log/raft-log.ts';
import { RemoteDatacenters } from './remote-datacenters.ts';
import { StaleReadRelay } from './stale-read-relay.ts';

/**
 * The divisor for the delay between retries. Each delay is random and at most the total retry time (`holdMs`) divided
 * by this number.
 */
const pausesInHoldTime = 16;
/**
 * How long a forwarded write waits for the old leader's response after a leader change, in ms. A former leader that is
 * still running forwards or rejects the write immediately, but one whose process hangs never responds.
 */
const deposedGraceMs = 2_000;

const crossDcCounter: readonly string[] = ['rpc', 'cross-dc'];
const consistentSample: readonly string[] = ['rpc', 'consistentRead'];

type RoutedName = Exclude<AnyCallName, InsecureCallName>;

/** The request fields that routing depends on. */
export interface Routed {
  readonly Datacenter?: string;
  /**
   * The datacenter to which a `FederationState.Get` request is routed. In that request, `Datacenter` only selects which
   * state to read.
   */
  readonly TargetDatacenter?: string;
  readonly AllowStale?: boolean;
  readonly RequireConsistent?: boolean;
  readonly Token?: string;
}

export class Forwarding {
  readonly #datacenter: string;
  readonly #log: Consensus;
  readonly #lan: LanServers;
  readonly #cluster: Cluster | undefined;
  readonly #remote: RemoteDatacenters;
  readonly #relay: StaleReadRelay;
  readonly #isReady: () => boolean;
  readonly #isLocalToken: (secret: string) => boolean;
  readonly #requestedWaitMs: (query: QueryOptions) => number;
  readonly #holdMs: number;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #logger: Logger;
  readonly #metrics: Metrics;
  /** One callback for each call in flight to the leader, which aborts the call if the leader has changed. */
  readonly #onLeaderChange = new Set<() => void>();
  readonly #unsubscribe: () => void;
  #isLeaving = false;
  #stopped = false;

  constructor(deps: {
    readonly datacenter: string;
    readonly log: Consensus;
    readonly lan: LanServers;
    readonly cluster: Cluster | undefined;
    /** Whether this server is the leader and has applied all entries that earlier leaders committed. */
    readonly isReady: () => boolean;
    /** Whether a token is valid only in this datacenter. */
    readonly isLocalToken: (secret: string) => boolean;
    /** Returns the wait time of a blocking query, in ms. */
    readonly requestedWaitMs: (query: QueryOptions) => number;
    readonly holdMs: number;
    readonly clock: Clock;
    readonly random: Random;
    readonly logger: Logger;
    readonly metrics: Metrics;
  }) {
    this.#metrics = deps.metrics;
    this.#datacenter = deps.datacenter;
    this.#log = deps.log;
    this.#lan = deps.lan;
    this.#cluster = deps.cluster;
    this.#remote = new RemoteDatacenters(deps);
    this.#relay = new StaleReadRelay(deps);
    this.#isReady = deps.isReady;
    this.#isLocalToken = deps.isLocalToken;
    this.#requestedWaitMs = deps.requestedWaitMs;
    this.#holdMs = deps.holdMs;
    this.#clock = deps.clock;
    this.#random = deps.random;
    this.#logger = deps.logger;
    this.#unsubscribe = deps.log.onLeadership(() => {
      for (const onLeaderChange of this.#onLeaderChange) onLeaderChange();
      // This starts the search for another server before a read needs it.
      this.#relay.isAvailable();
    });
  }

  /**
   * Returns whether the call can be served from this server's state without {@link route}. A blocking query cannot,
   * because the decision may change while it waits.
   */
  isLocal(method: RoutedName, request: Routed | null): boolean {
    const kind = callKinds[method];
    if (kind === 'any') return !request?.Datacenter || request.Datacenter === this.#datacenter;
    if (request === null || targetDatacenter(method, request) !== this.#datacenter) return false;
    if (isBlockingRequest(request)) return false;
    if (this.#isReady()) return request.RequireConsistent !== true;
    return kind === 'read' && request.AllowStale === true && this.#servesStaleReads;
  }

  /** Returns whether this server can currently serve reads for its datacenter. */
  servesReads(allowStale: boolean): boolean {
    return !this.#stopped && (this.#isReady() || (allowStale && this.#servesStaleReads));
  }

  /** Whether another server is the leader and this server's state does not keep up with it. */
  get isBehind(): boolean {
    const log = this.#log;
    return !log.isLeader && log.leaderAddress !== '' && !log.isCurrent;
  }

  /** A state that is not current serves stale reads only while there is no better server to forward them to. */
  get #servesStaleReads(): boolean {
    return this.#log.hasCommittedState && !this.isBehind && !this.#relay.isAvailable();
  }

  /**
   * Serves a call here or forwards it, and retries while there is no leader. A blocking query is routed again, with the
   * rest of its wait time, whenever the leader changes or the state stops or starts being current.
   * @param handleLocally runs the call on this server's state.
   * @throws CallError
   */
  async route<M extends RoutedName>(
    method: M,
    original: AnyCallRequest<M>,
    handleLocally: (request: AnyCallRequest<M>, signal: AbortSignal | undefined) => Promise<AnyCallReply<M>>,
    signal: AbortSignal | undefined,
  ): Promise<AnyCallReply<M>> {
    const datacenter = targetDatacenter(method, original ?? {}) ?? '';
    if (datacenter !== this.#datacenter) return await this.#toDatacenter(datacenter, method, original, { signal });
    const isRead = callKinds[method] !== 'write';
    const { RequireConsistent, AllowStale } = original as Routed;
    const isStaleRead = callKinds[method] === 'read' && AllowStale === true;
    const startMs = this.#clock.monotonicMs();
    const firstAttempt = isRead && isBlockingRequest(original) ? startQuery : callOnce;
    let deadlineMs: number | undefined;
    let hasLeaderFailed = false;
    for (let request = original; ; request = this.#withRemainingWait(original, startMs)) {
      const attemptMs = this.#clock.monotonicMs();
      const { leaderAddress } = this.#log;
      const onLeader = request === original ? firstAttempt : resumeQuery;
      let failure: Error;
      try {
        if (this.#isReady()) {
          if (RequireConsistent === true) await this.#verify();
          return await onLeader(request, (sent) => handleLocally(sent, signal));
        }
        if (isStaleRead && this.#relay.isAvailable()) {
          const reply = await this.#relay.read(method, request, signal);
          if (reply === undefined) continue;
          return reply;
        }
        if (isStaleRead && (hasLeaderFailed || this.#servesStaleReads)) return await handleLocally(request, signal);
        const leader = this.#leader();
        if (leader !== undefined)
          return await onLeader(request, (sent) => this.#toLeader(leader, method, sent, signal));
        const isSettling = this.#log.isLeader && RequireConsistent === true;
        failure = isSettling ? new CallError(notReadyForConsistentReads) : noLeaderError(this.#log);
      } catch (error) {
        if (error instanceof QueryInterrupted && !this.#stopped) {
          hasLeaderFailed = false;
          deadlineMs = undefined;
          continue;
        }
        if (this.#stopped || hasLeaderFailed || !mayRetry(error, isRead)) throw asCallError(error);
        failure = asCallError(error);
      }
      if (isStaleRead && this.#log.hasCommittedState) {
        // The local state is the last resort, so a new leader is tried first.
        hasLeaderFailed = this.#log.leaderAddress === leaderAddress;
        continue;
      }
      // The retry period starts at the failure instead of at the start of the call, because a blocking query may
      // already have waited for minutes.
      const nowMs = this.#clock.monotonicMs();
      if (deadlineMs === undefined || (isBlockingRequest(original) && nowMs - attemptMs > this.#holdMs)) {
        deadlineMs = nowMs + this.#holdMs;
      }
      const pauseMs = this.#pauseMs();
      if (this.#isLeaving || this.#stopped || nowMs + pauseMs > deadlineMs) throw failure;
      await sleep(this.#clock, pauseMs, signal);
    }
  }

  /**
   * Calls another datacenter and decodes only selected fields of the response.
   * @throws CallError
   */
  async callPartial<M extends RoutedName, T>(
    datacenter: string,
    method: M,
    request: AnyCallRequest<M>,
    callOptions: PartialReplyOptions<T>,
  ): Promise<T> {
    return (await this.#toDatacenter(datacenter, method, request, callOptions)) as unknown as T;
  }

  /**
   * Returns the servers to try for an operation that is not an RPC call, in order of preference. An empty list means
   * this server.
   * @throws CallError if there is no leader or no route to the datacenter.
   */
  async locate(
    datacenter: string,
    { stale }: { readonly stale: boolean },
    signal?: AbortSignal,
  ): Promise<readonly RpcServerAddress[]> {
    if (datacenter !== this.#datacenter) return this.#remote.routerOf(datacenter).servers;
    const deadlineMs = this.#clock.monotonicMs() + this.#holdMs;
    for (;;) {
      if (stale || this.#isReady()) return [];
      const leader = this.#leader();
      if (leader !== undefined) return [leader];
      const pauseMs = this.#pauseMs();
      if (this.#stopped || this.#clock.monotonicMs() + pauseMs > deadlineMs) throw noLeaderError(this.#log);
      await sleep(this.#clock, pauseMs, signal);
    }
  }

  /** Disables retries. A leaving server receives no more leader updates, so its callers should use another server. */
  leave(): void {
    this.#isLeaving = true;
  }

  stop(): void {
    this.#stopped = true;
    this.#relay.stop();
    this.#remote.stop();
    this.#unsubscribe();
  }

  #withRemainingWait<R>(request: R, startMs: number): R {
    if (!isBlockingRequest(request)) return request;
    const remainingMs = startMs + this.#requestedWaitMs(request as QueryOptions) - this.#clock.monotonicMs();
    // A wait time of 0 would select the default.
    return { ...request, MaxQueryTime: Math.max(1, Math.round(remainingMs)) * nsPerMs };
  }

  #pauseMs(): number {
    return (this.#random.next() * this.#holdMs) / pausesInHoldTime;
  }

  #leader(): RpcServerAddress | undefined {
    const address = this.#log.leaderAddress;
    if (address === '' || this.#log.isLeader) return undefined;
    return this.#lan.at(address) ?? addressOnly(address, this.#datacenter);
  }

  async #verify(): Promise<void> {
    const startMs = this.#clock.monotonicMs();
    try {
      await this.#log.verifyLeader();
      this.#metrics.sample(consistentSample, this.#clock.monotonicMs() - startMs);
    } catch (error) {
      // Nothing has been read yet, so the failure is reported as "no leader", which makes the caller retry on the
      // current leader.
      throw new CallError(noClusterLeader, { cause: error });
    }
  }

  /**
   * Makes one attempt to call the leader. The attempt is aborted when another leader is elected, because a frozen
   * former leader would otherwise block it until the connection breaks.
   */
  async #toLeader<M extends RoutedName>(
    leader: RpcServerAddress,
    method: M,
    request: AnyCallRequest<M>,
    signal: AbortSignal | undefined,
  ): Promise<AnyCallReply<M>> {
    const address = this.#log.leaderAddress;
    const abort = new AbortController();
    const isRead = callKinds[method] !== 'write';
    let isDeposed = false;
    let grace: Timer | undefined;
    const abortCall = (): void => {
      isDeposed = true;
      abort.abort(new Error('the leader has changed'));
    };
    const onLeaderChange = (): void => {
      const { leaderAddress } = this.#log;
      // Without a leader, a stale read is aborted because this server can serve it. A blocking query is aborted because
      // a server that is cut off from the others would never learn of the next leader.
      const needsContact = isRead && ((request as Routed).AllowStale === true || isBlockingRequest(request));
      if (leaderAddress === address || (leaderAddress === '' && !needsContact)) return;
      if (isRead) abortCall();
      else grace ??= this.#clock.after(deposedGraceMs, abortCall);
    };
    const onAbort = (): void => abort.abort(signal?.reason);
    signal?.addEventListener('abort', onAbort, { once: true });
    this.#onLeaderChange.add(onLeaderChange);
    try {
      return await this.#cluster!.callServer(leader, method, request, { signal: abort.signal });
    } catch (error) {
      if (!isDeposed) throw error;
      this.#logger.debug('the leader changed during a call', { method });
      // A read fails with an error that causes a retry. A write must not be retried, because it may already have been
      // committed.
      throw new CallError(isRead ? noClusterLeader : 'leadership lost while committing log', { cause: error });
    } finally {
      this.#onLeaderChange.delete(onLeaderChange);
      grace?.cancel();
      signal?.removeEventListener('abort', onAbort);
    }
  }

  async #toDatacenter<M extends RoutedName>(
    datacenter: string,
    method: M,
    request: AnyCallRequest<M>,
    callOptions: CallServerOptions,
  ): Promise<AnyCallReply<M>> {
    const { Token } = (request ?? {}) as Routed;
    // A local token is unknown in the other datacenter, so the call is sent anonymously.
    const sent = Token && this.#isLocalToken(Token) ? { ...request, Token: '' } : request;
    this.#metrics.count(crossDcCounter, 1, [{ name: 'datacenter', value: datacenter }]);
    const startMs = this.#clock.monotonicMs();
    const requestOf = (isRetry: boolean): unknown => (isRetry ? this.#withRemainingWait(sent, startMs) : sent);
    try {
      return await this.#remote.routerOf(datacenter).call(method, requestOf, callOptions);
    } catch (error) {
      throw asCallError(error);
    }
  }
}

function callOnce<Request, Reply>(request: Request, call: (request: Request) => Promise<Reply>): Promise<Reply> {
  return call(request);
}

/** Returns the datacenter that must serve the request. */
function targetDatacenter(method: RoutedName, request: Routed): string | undefined {
  return method === 'FederationState.Get' ? request.TargetDatacenter : request.Datacenter;
}

/** Builds the address of a leader that is not yet in the gossip pool. */
function addressOnly(address: string, datacenter: string): RpcServerAddress | undefined {
  const endpoint = splitServerAddress(address);
  return endpoint && { name: address, datacenter, address: endpoint.host, port: endpoint.port };
}

/** Converts an error to a CallError. Messages from other servers are passed on unchanged. */
export function asCallError(error: unknown): Error {
  if (error instanceof RpcError) return new CallError(error.message, { cause: error });
  return error instanceof Error ? error : new CallError(String(error));
}
