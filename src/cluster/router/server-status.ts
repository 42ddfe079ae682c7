/**
 * What a caller knows about one server: whether it responds, has a leader and is current. The probe is a small stale
 * read, because only its metadata shows the age of the server's state.
 */
import { afterWithStallGrace } from '../gossip/index.ts';
import { type Clock, type Logger, sleep } from '../../base/interfaces/index.ts';
import { messageOf, nsPerMs, withChildAbort } from '../../base/lib/index.ts';
import { CallError, type QueryMeta } from '../../base/model/index.ts';
import { type CallServer, RpcError, type RpcPool, type RpcServerAddress } from '../rpc/index.ts';
import { isServerFault } from './retry-policy.ts';

/** A server that sends no response for this long while a probe is in flight counts as unresponsive, in ms. */
const silenceMs = 800;
/** The timeout of each of a probe's two calls, in ms. */
const probeTimeoutMs = 5_000;
/** If a probe takes this long, the other servers are probed too, in ms. */
const slowProbeMs = 400;
/** The minimum interval between the probes that calls and lookups trigger, in ms. */
const probeIntervalMsMin = 500;
/** A server that has not heard from its leader for this long is lagging, in ms. Heartbeats are at most 2 s apart. */
const lagMsMax = 3_000;
const movedCause = new RpcError('lost', 'the server does not respond or is not current');
const movedError = new CallError(movedCause.message, { cause: movedCause });

/** The states of a server in order of preference. A server counts as current until a probe shows otherwise. */
export const rank = { current: 0, lagging: 1, leaderless: 2, unresponsive: 3 } as const;

/** Returns the state of the server that sent a response to a stale read. */
export function rankOf({ KnownLeader, LastContact }: QueryMeta): number {
  if (!KnownLeader) return rank.leaderless;
  return LastContact > lagMsMax * nsPerMs ? rank.lagging : rank.current;
}

/** A server with another ID at the same address counts as a new server. */
export type KnownServer = RpcServerAddress & { readonly id?: string };

export interface ServerStatusOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly callServer: CallServer;
  /** The pool behind `callServer`. Connections to replaced or unresponsive servers are closed. */
  readonly pool: Pick<RpcPool, 'forget'>;
  /** Called after each probe, and when the server stops or resumes responding. */
  readonly onUpdate: () => void;
  readonly onSlowProbe: () => void;
}

export class ServerStatus {
  server: KnownServer;
  /** One callback for each slow or blocking read on this server, which moves the read to another server. */
  readonly waitingReads = new Set<() => void>();
  /** The time of the server's latest response to any call (monotonic ms, like the other times). */
  respondedMs = -Infinity;
  /** The time at which the latest completed probe was sent. */
  probedMs = -Infinity;
  /** The time at which the probe was sent that showed the server's current rank. */
  rankedMs = -Infinity;
  /** The last time at which the server responded again after it had been unresponsive. */
  recoveredMs = -Infinity;
  readonly #options: ServerStatusOptions;
  #isResponding = true;
  /** The rank that the server last reported, or undefined before the first probe. */
  #reported: number | undefined;
  #error: string | undefined;
  /** The latest probe that reported a leader. The server had every write that was committed before `currentMs`. */
  #confirmed = { sentMs: -Infinity, currentMs: -Infinity };
  #probing: Promise<void> | undefined;
  #sentMs = -Infinity;
  #nextCheckMs = -Infinity;

  constructor(server: KnownServer, options: ServerStatusOptions) {
    this.server = server;
    this.#options = options;
  }

  get rank(): number {
    return this.#isResponding ? (this.#reported ?? rank.current) : rank.unresponsive;
  }

  get hasLeader(): boolean {
    return this.#reported !== undefined && this.rank < rank.leaderless;
  }

  /** Whether the rank may be about to improve, because a responding server has not yet answered its probe. */
  get isUndecided(): boolean {
    return this.#isResponding && this.#probing !== undefined;
  }

  /** Why the server is unreachable. A server that holds reads because it has no leader is reachable. */
  get failure(): string | undefined {
    return this.#error ?? (this.#isResponding || this.#reported === rank.leaderless ? undefined : 'no response');
  }

  /** Returns the latest time at which the server was current, according to the probes sent since `sinceMs`. */
  currentMs(sinceMs: number): number {
    return this.#confirmed.sentMs >= sinceMs ? this.#confirmed.currentMs : -Infinity;
  }

  /** Runs a blocking query. It fails like a lost connection when its reads are moved to another server. */
  runMovable<R>(signal: AbortSignal | undefined, send: (signal: AbortSignal) => Promise<R>): Promise<R> {
    return withChildAbort(signal, (moved) => {
      const move = (): void => moved.abort(movedError);
      this.waitingReads.add(move);
      const remove = (): void => void this.waitingReads.delete(move);
      const reply = send(moved.signal);
      // `finally` would keep two more closures in memory for each open query.
      reply.then(remove, remove);
      return reply;
    });
  }

  recordResponse(): void {
    this.respondedMs = this.#options.clock.monotonicMs();
    this.#error = undefined;
    if (!this.#isResponding) this.#update(true);
  }

  recordUnreachable(error: unknown): void {
    this.#error = messageOf(error);
    this.#update(false);
  }

  /** Probes the server unless a probe is in flight. Never rejects. */
  probe(delayMs = 0): Promise<void> {
    return (this.#probing ??= this.#probe(delayMs));
  }

  /** Like {@link probe}, but it limits the rate of probes. */
  check(): Promise<void> {
    if (this.#probing !== undefined) return this.#probing;
    const nowMs = this.#options.clock.monotonicMs();
    const delayMs = Math.max(0, this.#nextCheckMs - nowMs);
    this.#nextCheckMs = nowMs + delayMs + probeIntervalMsMin;
    return this.probe(delayMs);
  }

  async #probe(delayMs: number): Promise<void> {
    const { clock, callServer, onSlowProbe } = this.#options;
    if (delayMs > 0) await sleep(clock, delayMs);
    const sentMs = (this.#sentMs = clock.monotonicMs());
    const onSilence = (): void => {
      const remainingMs = this.respondedMs + silenceMs - clock.monotonicMs();
      if (remainingMs <= 0 && this.#isResponding) this.#update(false);
      silence = afterWithStallGrace(clock, remainingMs > 0 ? remainingMs : silenceMs, onSilence);
    };
    let silence = afterWithStallGrace(clock, silenceMs, onSilence);
    const slow = clock.after(slowProbeMs, onSlowProbe);
    const request = { Datacenter: this.server.datacenter, Node: '', AllowStale: true };
    let isResponding = true;
    let reported: number | undefined;
    try {
      const meta = await callServer(this.server, 'Health.NodeChecks', request, { timeoutMs: probeTimeoutMs });
      this.respondedMs = clock.monotonicMs();
      this.#error = undefined;
      reported = rankOf(meta);
      if (meta.KnownLeader) this.#confirmed = { sentMs, currentMs: sentMs - meta.LastContact / nsPerMs };
    } catch (error) {
      reported = await this.#askForLeader();
      // A rejected token or a closed idle connection does not show that the server cannot serve reads.
      const mayServeReads = !isServerFault(error) || (error instanceof RpcError && error.kind === 'lost');
      isResponding = (reported !== undefined && mayServeReads) || clock.monotonicMs() - this.respondedMs < silenceMs;
    }
    slow.cancel();
    silence.cancel();
    this.#probing = undefined;
    this.probedMs = sentMs;
    this.#update(isResponding && this.#error === undefined, reported);
  }

  /** A server answers this without a token or a leader. After a timeout, pending calls end with the connection. */
  async #askForLeader(): Promise<number | undefined> {
    const { callServer, logger, pool } = this.#options;
    const { server } = this;
    try {
      const request = { Datacenter: server.datacenter };
      const leader = await callServer(server, 'Status.Leader', request, { timeoutMs: probeTimeoutMs });
      this.#error = undefined;
      return leader === '' ? rank.leaderless : rank.current;
    } catch (error) {
      logger.debug('pinging server failed', { server: server.name, error });
      const isTimeout = error instanceof RpcError && error.kind === 'timeout';
      if (isTimeout && this.respondedMs > this.#sentMs) return undefined;
      this.#error = messageOf(error);
      if (isTimeout) pool.forget(server);
      return undefined;
    }
  }

  #update(isResponding: boolean, reported = this.#reported): void {
    const previous = this.rank;
    if (isResponding && !this.#isResponding) this.recoveredMs = this.respondedMs;
    this.#isResponding = isResponding;
    this.#reported = reported;
    if (this.rank !== previous) this.rankedMs = this.#sentMs;
    this.#options.onUpdate();
  }
}
