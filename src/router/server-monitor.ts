/**
 * Detects whether a client's datacenter can serve requests, by querying the servers for their leader. Regular calls
 * cannot show this, because an idle client makes few of them and stale reads succeed without a leader.
 */
import type { ConsulServer } from '../gossip/index.ts';
import type { Clock, ProblemReport, ProblemReporter, Timer } from '../interfaces/index.ts';
import { hostPort } from '../lib/index.ts';
import type { CallServer } from '../rpc/index.ts';

/** The interval between probes in a small cluster, in ms. */
const probeIntervalMs = 5_000;
/** The interval during an outage, in ms. It is shorter so that the recovery is reported promptly. */
const outageProbeIntervalMs = 1_000;
/** In a large cluster the interval grows, so that all clients together start at most this many probes per second. */
const clusterProbesPerSecondMax = 100;
/** The timeout of one request, in ms. */
const probeTimeoutMs = 3_000;
/** The minimum duration of an outage that is reported, in ms. Most elections and joins finish within this time. */
const outageGraceMs = 8_000;

export interface ServerMonitorOptions {
  readonly clock: Clock;
  readonly problems: ProblemReporter;
  readonly callServer: CallServer;
  readonly datacenter: string;
  /** Returns the known servers in order of preference. */
  readonly servers: () => readonly ConsulServer[];
  /** Returns the size of the LAN pool. */
  readonly memberCount: () => number;
  /** Called after each probe in which a server reported a leader. */
  readonly onLeader?: () => void;
  /** Called after each probe in which no server responded. */
  readonly onUnreachable?: () => void;
}

interface Probe {
  readonly server: ConsulServer;
  readonly hasLeader: boolean;
  /** Set if the request failed. */
  readonly error?: string;
}

export class ServerMonitor {
  readonly #options: ServerMonitorOptions;
  #isStopped = false;
  #timer: Timer | undefined;
  #hasLeader = false;
  #outage: { readonly sinceMs: number; readonly code: ProblemReport['code'] } | undefined;

  constructor(options: ServerMonitorOptions) {
    this.#options = options;
  }

  /** Whether a server reported a leader in the latest probe. */
  get hasLeader(): boolean {
    return this.#hasLeader;
  }

  start(): void {
    void this.#run();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  async #run(): Promise<void> {
    const probes = await this.#probeServers();
    if (this.#isStopped) return;
    this.#hasLeader = probes.some(({ hasLeader }) => hasLeader);
    if (this.#hasLeader) this.#options.onLeader?.();
    else if (probes.every(({ error }) => error !== undefined)) this.#options.onUnreachable?.();
    this.#report(this.#hasLeader ? undefined : diagnose(probes, this.#options.datacenter));
    const intervalMs = this.#hasLeader ? probeIntervalMs : outageProbeIntervalMs;
    const { clock, memberCount } = this.#options;
    const delayMs = Math.max(intervalMs, (1000 * memberCount()) / clusterProbesPerSecondMax);
    this.#timer = clock.after(delayMs, () => void this.#run());
  }

  /** Asks the other servers only if the preferred one reports no leader, so a healthy client keeps one connection. */
  async #probeServers(): Promise<readonly Probe[]> {
    const [preferred, ...others] = this.#options.servers();
    if (preferred === undefined) return [];
    const first = await this.#probe(preferred);
    return first.hasLeader ? [first] : [first, ...(await Promise.all(others.map((server) => this.#probe(server))))];
  }

  async #probe(server: ConsulServer): Promise<Probe> {
    const { callServer, datacenter } = this.#options;
    try {
      const request = { Datacenter: datacenter };
      const leader = await callServer(server, 'Status.Leader', request, { timeoutMs: probeTimeoutMs });
      return { server, hasLeader: leader !== '' };
    } catch (error) {
      return { server, hasLeader: false, error: error instanceof Error ? error.message : String(error) };
    }
  }

  /**
   * Reports or clears the current problem. The diagnosis can change during one outage, so the grace period is counted
   * from the start of the outage.
   */
  #report(problem: ProblemReport | undefined): void {
    const { clock, problems } = this.#options;
    const previous = this.#outage;
    if (previous !== undefined && previous.code !== problem?.code) problems.clear(previous.code);
    const sinceMs = previous?.sinceMs ?? clock.monotonicMs();
    this.#outage = problem && { sinceMs, code: problem.code };
    if (problem !== undefined && clock.monotonicMs() - sinceMs >= outageGraceMs) problems.raise(problem);
  }
}

function diagnose(probes: readonly Probe[], datacenter: string): ProblemReport {
  if (probes.length === 0) {
    return {
      code: 'no_known_server',
      cause: `This agent has found no live server in datacenter ${datacenter}, so registrations and new lookups fail.`,
      remedy:
        'Check that the servers are running and that their gossip port (8301, TCP and UDP) is reachable. If they have ' +
        'new addresses, update retry_join and run "portolan reload", or run "portolan join ADDRESS".',
    };
  }
  const failures = probes.flatMap(({ server, error }) =>
    error === undefined ? [] : [`${server.name} (${hostPort(server.address, server.port)}): ${error}`],
  );
  if (failures.length === probes.length) {
    return {
      code: 'servers_unreachable',
      cause: `Requests to all known servers fail. ${failures.join('; ')}.`,
      remedy:
        'Check that the servers are running, that no firewall blocks their RPC port, and that the TLS certificates ' +
        'of this agent and of the servers are valid.',
    };
  }
  const leaderless = probes.flatMap(({ server, error }) => (error === undefined ? [server.name] : []));
  const unreachable = failures.length === 0 ? '' : ` Unreachable servers: ${failures.join('; ')}.`;
  return {
    code: 'no_leader',
    cause: `No reachable server (${leaderless.join(', ')}) has a leader, so writes and consistent reads fail.${unreachable}`,
    remedy: 'Run "portolan doctor" on a server to see the reason, and start or reconnect a majority of the servers.',
  };
}
