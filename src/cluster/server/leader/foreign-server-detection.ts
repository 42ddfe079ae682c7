/**
 * Detects servers that belong to another cluster, which happens when two gossip pools are joined by mistake. Adding
 * such a server to the Raft configuration would mix two unrelated logs.
 */
import type { ConsulServer } from '../../gossip/index.ts';
import type { Clock, ProblemReporter, Timer } from '../../../base/interfaces/index.ts';
import { isAlive, type LanServers, raftAddress, raftId } from '../lan-servers.ts';
import type { CommandLog } from '../log/command-log.ts';
import type { ServerStatusOf } from './server-verifier.ts';

/** The interval between checks of the servers that are in the gossip pool but not in the Raft configuration, in ms. */
const checkIntervalMs = 5_000;
/**
 * The timeout of a request that determines a server's cluster, in ms. It is short because the leader reconciles no
 * other member while it waits.
 */
export const clusterCheckTimeoutMs = 3_000;

export const separateClustersRemedy =
  'Decide which cluster to keep. To merge, stop the servers of the other cluster, delete their data directories and ' +
  'start them without -bootstrap. To separate the clusters, stop all agents of one of them, remove those agents with ' +
  '"portolan force-leave -prune", delete the serf directory in their data directories and correct retry_join.';

interface OtherClustersDeps {
  readonly log: CommandLog;
  readonly lan: LanServers;
  readonly statusOf: ServerStatusOf;
  readonly clock: Clock;
  readonly problems: ProblemReporter | undefined;
  /** Called when a server that `mayAdd` rejected earlier can now be added. */
  readonly onAddable: (server: ConsulServer) => void;
  /** Fetches the address of a server's leader, which is "" if it has none. */
  readonly leaderOf: (server: ConsulServer) => Promise<string>;
  /** Fetches the addresses in a server's Raft configuration. */
  readonly peersOf: (server: ConsulServer) => Promise<readonly string[]>;
}

export class ForeignServerDetection {
  readonly #deps: OtherClustersDeps;
  /** The names of the servers that are known to belong to another cluster. */
  readonly #foreign = new Set<string>();
  /**
   * The names of the servers that `mayAdd` has rejected. `onAddable` is called if a later check accepts one of them.
   */
  readonly #deferred = new Set<string>();
  #timer: Timer | undefined;

  constructor(deps: OtherClustersDeps) {
    this.#deps = deps;
  }

  start(): void {
    this.#timer = this.#deps.clock.after(checkIntervalMs, () => {
      this.start();
      void this.#checkAll();
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Returns false if the server belongs to another cluster, or if the request that determines its cluster fails. */
  async mayAdd(server: ConsulServer): Promise<boolean> {
    const mayAdd = await this.#check(server);
    if (!mayAdd) this.#deferred.add(server.name);
    return mayAdd;
  }

  async #check(server: ConsulServer): Promise<boolean> {
    const { log, leaderOf, peersOf, problems } = this.#deps;
    try {
      const leader = await leaderOf(server);
      if (this.#isForeignLeader(leader)) {
        this.#foreign.add(server.name);
        problems?.raise({
          code: 'clusters_joined',
          subject: server.name,
          cause:
            `The server ${server.name} (${raftAddress(server)}) is in the gossip pool but belongs to another cluster, ` +
            `whose leader is ${leader}. The clusters have separate data, and clients may use either of them.`,
          remedy: separateClustersRemedy,
          // The problem is reported only after a grace period, because a server that was just removed may still report
          // a former leader.
          graceMs: checkIntervalMs,
        });
      } else if (this.#foreign.has(server.name)) {
        // This server was marked as belonging to another cluster, but no longer reports that cluster's leader. The
        // other cluster may just be holding an election. The mark is therefore removed only if the server has no peers,
        // or if its peers include this cluster's leader.
        const peers = await peersOf(server);
        if (peers.length === 0 || peers.includes(log.leaderAddress)) this.#forget(server.name);
      }
    } catch {
      // The next periodic check tries again.
      return false;
    }
    return !this.#foreign.has(server.name);
  }

  #isForeignLeader(address: string): boolean {
    const { log, lan } = this.#deps;
    // While this server is not current, its Raft configuration may be outdated, so it cannot tell that an address is
    // foreign.
    if (address === '' || !log.isCurrent || address === log.leaderAddress) return false;
    const leader = lan.at(address);
    return leader === undefined ? !log.peers.includes(address) : !this.#isConfigured(leader);
  }

  #isConfigured(server: ConsulServer): boolean {
    return this.#deps.log.configuration.Servers.some(({ ID }) => ID === server.id || ID === raftAddress(server));
  }

  async #checkAll(): Promise<void> {
    const unconfigured = this.#deps.lan.all.filter((server) => isAlive(server) && !this.#isConfigured(server));
    for (const name of this.#deferred) {
      if (unconfigured.some((server) => server.name === name)) continue;
      this.#deferred.delete(name);
      this.#forget(name);
    }
    if (this.#deps.log.leaderAddress === '') return;
    await Promise.all(
      unconfigured.map(async (server) => {
        if (this.#deps.statusOf(raftId(server), raftAddress(server)) !== 'running') return;
        if ((await this.mayAdd(server)) && this.#deferred.delete(server.name)) this.#deps.onAddable(server);
      }),
    );
  }

  #forget(name: string): void {
    this.#foreign.delete(name);
    this.#deps.problems?.clear('clusters_joined', name);
  }
}
