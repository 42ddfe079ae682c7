/**
 * Implements autopilot. The leader monitors server health, promotes new servers to voters once they are stable, and
 * removes dead servers if the remaining ones keep a quorum.
 */
import { GoDurationError, parseGoDuration } from '../../codec/index.ts';
import type { ConsulServer } from '../../gossip/index.ts';
import type { Clock, Logger, Metrics, Timer } from '../../interfaces/index.ts';
import { nsPerMs } from '../../lib/index.ts';
import {
  autopilotDefaults,
  type AutopilotConfig,
  memberStatus,
  type OperatorHealth,
  type ServerHealth,
  type ServerStats,
} from '../../model/index.ts';
import { type Server as RaftServer, suffrage } from '../../raft/index.ts';
import type { StateStore } from '../../state/index.ts';
import { type LanServers, raftAddress } from '../lan-servers.ts';
import type { Consensus } from '../log/command-log.ts';
import type { ServerStatusOf } from './server-verifier.ts';

/**
 * The default interval between health polls, in ms. A shorter configured interval doubles after each poll until it
 * reaches this value. It is reset when a server's health changes.
 */
export const healthIntervalMsDefault = 2_000;
/** The timeout of a health poll, in ms. A server that exceeds it is unhealthy. */
export const statsTimeoutMs = 1_000;
/** The interval between scans for servers to promote or remove, in ms. */
const promotionIntervalMs = 10_000;

const healthyGauge: readonly string[] = ['autopilot', 'healthy'];
const toleranceGauge: readonly string[] = ['autopilot', 'failure_tolerance'];
/** The `LastContact` of a server that has never had contact with a leader, in ns. */
const neverNs = -1;

type AutopilotSettings = Omit<AutopilotConfig, 'CreateIndex' | 'ModifyIndex'>;

export interface AutopilotDeps {
  readonly store: StateStore;
  readonly log: Consensus;
  readonly lan: LanServers;
  readonly statusOf: ServerStatusOf;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly healthIntervalMs: number;
  /** Applies while the stored `MinQuorum` is 0. */
  readonly minQuorumDefault: number;
  /** Fetches a server's Raft statistics. */
  readonly statsOf: (server: ConsulServer) => Promise<ServerStats>;
  /** Marks a failed server as left. */
  readonly forceLeave: (name: string) => Promise<void>;
}

export class Autopilot {
  readonly #deps: AutopilotDeps;
  /** The latest health of each server, by ID. */
  #health: ReadonlyMap<string, ServerHealth> = new Map();
  /** When each server's health last changed, in monotonic ms. `StableSince` is wall time and only for display. */
  #stableSinceMs: ReadonlyMap<string, number> = new Map();
  #healthTimer: Timer | undefined;
  /** The delay until the next health poll. It increases while no server's health changes. */
  #healthPauseMs = 0;
  #promotionTimer: Timer | undefined;
  #isRunning = false;
  #isPolling = false;
  #isRemoving = false;

  constructor(deps: AutopilotDeps) {
    this.#deps = deps;
  }

  start(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#healthPauseMs = this.#deps.healthIntervalMs;
    this.#pollPeriodically();
    this.#schedulePromotion();
  }

  stop(): void {
    this.#isRunning = false;
    this.#healthTimer?.cancel();
    this.#promotionTimer?.cancel();
    this.#health = new Map();
  }

  /** The health of the Raft peers at the last poll. The list is empty unless this server is the leader. */
  get health(): OperatorHealth {
    const { Servers } = this.#deps.log.configuration;
    const known = Servers.map(({ ID }) => this.#health.get(ID)).filter((one) => one !== undefined);
    const voters = known.filter(({ Voter }) => Voter);
    const spare = voters.filter(({ Healthy }) => Healthy).length - (Math.floor(voters.length / 2) + 1);
    return {
      Healthy: known.length > 0 && known.length === Servers.length && known.every(({ Healthy }) => Healthy),
      FailureTolerance: Math.max(0, spare),
      Servers: known,
    };
  }

  /** The number of voters that must remain when a server is removed that has not left by itself. */
  get minQuorum(): number {
    return this.#settings.MinQuorum || this.#deps.minQuorumDefault;
  }

  get #settings(): AutopilotSettings {
    return this.#deps.store.autopilot.config ?? autopilotDefaults;
  }

  #pollPeriodically(): void {
    const { clock, healthIntervalMs } = this.#deps;
    this.#healthTimer = clock.after(this.#healthPauseMs, () => this.#pollPeriodically());
    this.#healthPauseMs = Math.min(2 * this.#healthPauseMs, Math.max(healthIntervalMs, healthIntervalMsDefault));
    if (this.#isPolling) return;
    this.#isPolling = true;
    void this.#pollHealth().finally(() => (this.#isPolling = false));
  }

  async #pollHealth(): Promise<void> {
    const { log, lan, statsOf, logger, metrics } = this.#deps;
    const { Servers } = log.configuration;
    const stats = await Promise.all(
      Servers.map(async ({ ID, Address }) => {
        const server = lan.ofEntry(ID, Address);
        if (server === undefined || server.status === memberStatus.left) return undefined;
        try {
          return await statsOf(server);
        } catch (error) {
          logger.debug('failed to fetch the Raft statistics of a server', { server: server.name, error });
          return undefined;
        }
      }),
    );
    if (!this.#isRunning) return;
    const before = this.#health;
    this.#health = new Map(Servers.map((server, i) => [server.ID, this.#healthOf(server, stats[i])]));
    const nowMs = this.#deps.clock.monotonicMs();
    this.#stableSinceMs = new Map(
      [...this.#health].map(([id, { Healthy }]) => [
        id,
        before.get(id)?.Healthy === Healthy ? this.#stableSinceMs.get(id)! : nowMs,
      ]),
    );
    const isSame =
      before.size === this.#health.size &&
      [...this.#health].every(([id, { Healthy }]) => before.get(id)?.Healthy === Healthy);
    if (!isSame) this.#healthPauseMs = this.#deps.healthIntervalMs;
    const { Healthy, FailureTolerance } = this.health;
    metrics.gauge(healthyGauge, Healthy ? 1 : 0);
    metrics.gauge(toleranceGauge, FailureTolerance);
  }

  #healthOf({ ID, Address, Suffrage }: RaftServer, stats: ServerStats | undefined): ServerHealth {
    const { log, lan, clock } = this.#deps;
    const server = lan.ofEntry(ID, Address);
    const isAlive = server?.status === memberStatus.alive;
    const LastContact = stats === undefined ? 0 : contactNs(stats.LastContact);
    const Healthy = isAlive && stats !== undefined && this.#isHealthy(stats, LastContact);
    const before = this.#health.get(ID);
    return {
      ID: server?.id ?? ID,
      Name: server?.name ?? '',
      Address,
      SerfStatus: serfStatusNames[server?.status ?? memberStatus.none],
      Version: server?.build ?? '',
      Leader: Address === log.leaderAddress,
      LastContact,
      LastTerm: stats?.LastTerm ?? 0,
      LastIndex: stats?.LastIndex ?? 0,
      Healthy,
      Voter: Suffrage === suffrage.voter,
      StableSince: before?.Healthy === Healthy ? before.StableSince : clock.wallMs(),
    };
  }

  #isHealthy({ LastTerm, LastIndex }: ServerStats, lastContactNs: number): boolean {
    const { log } = this.#deps;
    const { LastContactThreshold, MaxTrailingLogs } = this.#settings;
    if (lastContactNs < 0 || lastContactNs > LastContactThreshold || LastTerm !== log.lastTerm) return false;
    return log.lastIndex <= MaxTrailingLogs || LastIndex >= log.lastIndex - MaxTrailingLogs;
  }

  #schedulePromotion(): void {
    this.#promotionTimer = this.#deps.clock.after(promotionIntervalMs, () => {
      void this.#promote().then(() => this.removeDeadServers());
      this.#schedulePromotion();
    });
  }

  async #promote(): Promise<void> {
    const { log, clock, logger } = this.#deps;
    const stableMs = this.#settings.ServerStabilizationTime / nsPerMs;
    for (const { ID, Address, Suffrage } of log.configuration.Servers) {
      const health = this.#health.get(ID);
      if (!this.#isRunning || Suffrage === suffrage.voter || health === undefined || !health.Healthy) continue;
      if (clock.monotonicMs() - this.#stableSinceMs.get(ID)! < stableMs) continue;
      logger.info('promoting a server to voter', { id: ID, address: Address });
      try {
        await log.addVoter(ID, Address);
      } catch (error) {
        logger.error('failed to promote a server', { id: ID, error });
      }
    }
  }

  /**
   * Removes servers that have failed or are not in the gossip pool, and that do not respond over RPC either. It removes
   * no voter if too few would remain for a quorum.
   */
  async removeDeadServers(): Promise<void> {
    if (!this.#isRunning || this.#isRemoving || !this.#settings.CleanupDeadServers) return;
    this.#isRemoving = true;
    try {
      await this.#removeDead();
    } catch (error) {
      this.#deps.logger.error('failed to remove dead servers', { error });
    } finally {
      this.#isRemoving = false;
    }
  }

  async #removeDead(): Promise<void> {
    const { log, lan, logger, forceLeave, statusOf } = this.#deps;
    const { Servers } = log.configuration;
    const voters = Servers.filter(({ Suffrage }) => Suffrage === suffrage.voter);
    const isAbsent = ({ ID, Address }: RaftServer): boolean => statusOf(ID, Address) === 'absent';
    const stale = Servers.filter((entry) => lan.ofEntry(entry.ID, entry.Address) === undefined && isAbsent(entry));
    const failed: ConsulServer[] = [];
    for (const server of lan.all.filter(({ status }) => status === memberStatus.failed)) {
      const configured = Servers.find(({ ID }) => ID === server.id || ID === raftAddress(server));
      if (configured === undefined) continue;
      if (lan.ofEntry(configured.ID, configured.Address)?.status === memberStatus.alive) {
        logger.info('removing the old member entry of a renamed server', { server: server.name });
        await forceLeave(server.name);
      } else if (!isAbsent(configured)) continue;
      else if (configured.Suffrage !== suffrage.voter) {
        logger.info('removing a failed non-voting server', { server: server.name });
        await forceLeave(server.name);
      } else failed.push(server);
    }
    const dead = stale.length + failed.length;
    if (dead === 0) return;
    const { minQuorum } = this;
    if (voters.length - dead < minQuorum || dead > (voters.length - 1) / 2) {
      logger.debug('not removing failed servers, because too few voters would remain', {
        dead,
        voters: voters.length,
        minQuorum,
      });
      return;
    }
    for (const { name } of failed) {
      logger.info('removing a failed server', { server: name });
      await forceLeave(name);
    }
    for (const { ID, Address } of stale) {
      logger.info('removing a server that is not in the gossip pool', { id: ID, address: Address });
      await log.removeServer(ID);
    }
  }
}

function contactNs(text: string): number {
  if (text === 'never') return neverNs;
  try {
    return parseGoDuration(text);
  } catch (error) {
    if (error instanceof GoDurationError) return neverNs;
    throw error;
  }
}

const serfStatusNames = ['none', 'alive', 'leaving', 'left', 'failed'] as const;
