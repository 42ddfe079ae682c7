/**
 * Sends the stale reads of a server without a leader to a server that has one. When only the link to the leader is
 * broken, that server's state is current, and this server's own is not. The search for it runs in the background, so
 * that no read waits when there is none.
 */
import type { Clock, Timer } from '../../base/interfaces/index.ts';
import { nsPerMs } from '../../base/lib/index.ts';
import type { QueryMeta, QueryOptions } from '../../base/model/index.ts';
import {
  type AnyCallReply,
  type AnyCallRequest,
  isBlockingRequest,
  mayRetry,
  RpcError,
  type RpcServerAddress,
} from '../rpc/index.ts';
import { outdatedWaitMsMax } from './blocking-queries.ts';
import type { Cluster } from './cluster-interface.ts';
import { isAlive, type LanServers, raftId } from './lan-servers.ts';
import type { Consensus } from './log/command-log.ts';
import type { SecureCallName } from './primary/routing.ts';

/** The interval of the search, in ms. The first one is also delayed by it, because most elections end sooner. */
const searchIntervalMs = 1000;
/** How long the other server has to respond, in ms. The read is then served here, well within a DNS timeout. */
const responseMsMax = 1000;
/** The longest wait of a blocking query, including the server's jitter, as a multiple of the requested wait. */
const waitFactorMax = 17 / 16;

interface StaleReadRelayDeps {
  readonly datacenter: string;
  readonly log: Pick<Consensus, 'leaderAddress' | 'configuration' | 'stateAgeNs'>;
  readonly lan: LanServers;
  readonly cluster: Cluster | undefined;
  /** Returns the wait time of a blocking query, in ms. */
  readonly requestedWaitMs: (query: QueryOptions) => number;
  readonly clock: Clock;
}

export class StaleReadRelay {
  readonly #deps: StaleReadRelayDeps;
  #server: RpcServerAddress | undefined;
  #search: Timer | undefined;
  #isStopped = false;

  constructor(deps: StaleReadRelayDeps) {
    this.#deps = deps;
  }

  /** Returns whether a server is known that can serve the reads. If one is needed and missing, the search starts. */
  isAvailable(): boolean {
    const { log, cluster, clock } = this.#deps;
    if (log.leaderAddress !== '') this.#server = undefined;
    else if (this.#server === undefined && cluster !== undefined && !this.#isStopped) {
      this.#search ??= clock.after(searchIntervalMs, () => void this.#find(cluster));
    }
    return this.#server !== undefined;
  }

  stop(): void {
    this.#isStopped = true;
    this.#search?.cancel();
    this.#server = undefined;
  }

  /**
   * Sends a read. Call it only if {@link isAvailable} returns true.
   * @returns undefined if the other server has failed or has no newer state. It is then no longer used.
   * @throws RpcError if that server rejects the request, or if the signal is aborted.
   */
  async read<M extends SecureCallName>(
    method: M,
    request: AnyCallRequest<M>,
    signal: AbortSignal | undefined,
  ): Promise<AnyCallReply<M> | undefined> {
    const { log, cluster, requestedWaitMs } = this.#deps;
    const server = this.#server!;
    // A blocking query ends as early as it would here, because nothing else would notice a failure of that server.
    const waitMs = isBlockingRequest(request)
      ? Math.min(requestedWaitMs(request as QueryOptions), outdatedWaitMsMax)
      : 0;
    const sent = waitMs > 0 ? { ...request, MaxQueryTime: Math.round(waitMs * nsPerMs) } : request;
    const timeoutMs = waitMs * waitFactorMax + responseMsMax;
    try {
      const reply = await cluster!.callServer(server, method, sent, { signal, timeoutMs });
      const { KnownLeader = true, LastContact = 0 } = reply as Partial<QueryMeta>;
      if (KnownLeader && LastContact <= log.stateAgeNs) return reply;
    } catch (error) {
      const isRejection = error instanceof RpcError && error.kind === 'server' && !mayRetry(error, true);
      if (isRejection || signal?.aborted === true) throw error;
    }
    if (this.#server === server) this.#server = undefined;
    return undefined;
  }

  async #find(cluster: Cluster): Promise<void> {
    const { datacenter, log, lan } = this.#deps;
    // A server that has lost its data has a new ID. It must not be used, because it may have formed an empty cluster.
    const entries = log.leaderAddress === '' ? log.configuration.Servers : [];
    const peers = entries.flatMap(({ ID, Address }) => {
      const server = lan.at(Address);
      return server !== undefined && raftId(server) === ID && isAlive(server) ? [server] : [];
    });
    const ask = async (server: RpcServerAddress): Promise<void> => {
      const leader = await cluster.callServer(
        server,
        'Status.Leader',
        { Datacenter: datacenter },
        { timeoutMs: responseMsMax },
      );
      if (leader !== '' && !this.#isStopped) this.#server ??= server;
    };
    await Promise.allSettled(peers.map(ask));
    this.#search = undefined;
    this.isAvailable();
  }
}
