/**
 * Implements autopilot. The leader monitors server health, promotes new servers to voters once they are stable, and
 * removes dead servers as far as {@link Autopilot.votersMin} allows.
 */
import { GoDurationError, parseGoDuration } from '../../../base/codec/index.ts';
import type { ConsulServer } from '../../gossip/index.ts';
import type { Clock, Logger, Metrics, Timer } from '../../../base/interfaces/index.ts';
import { nsPerMs } from '../../../base/lib/index.ts';
import {
  autopilotDefaults,
  type AutopilotConfig,
  memberStatus,
  type OperatorHealth,
  type ServerHealth,
  type ServerStats,
} from '../../../base/model/index.ts';
import { type Server as RaftServer, suffrage, votersOf } from '../../raft/index.ts';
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
/** How long a promotion waits for an unhealthy voter to recover or to be declared dead, in ms. Gossip needs less. */
const failureDetectionMs = 60_000;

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
  /** Whether a dead voter stays until it is replaced. It applies while the stored `MinQuorum` is 0. */
  readonly awaitsReplacements: boolean;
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
  /** The latest scan. Scans run one after another, because each decision depends on the number of voters. */
  #scan: Promise<void> = Promise.resolve();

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

  /**
   * The number of voters that must remain when a server is removed that has not left by itself.
   *
   * If dead voters await their replacements, it is the highest odd number that does not exceed the number of voters. A
   * replacement makes that number even, so exactly one dead voter is removed for it, whichever of the two comes first.
   * That removal raises the failure tolerance, and every majority of the former voters still has a quorum. The rule needs
   * no stored size, so it also holds after a change of the leader or of the cluster's size.
   */
  get votersMin(): number {
    if (!this.#awaitsReplacements) return this.#settings.MinQuorum;
    const { length } = this.#voters;
    return length % 2 === 0 ? length - 1 : length;
  }

  get #awaitsReplacements(): boolean {
    return this.#deps.awaitsReplacements && this.#settings.MinQuorum === 0;
  }

  get #voters(): readonly RaftServer[] {
    return votersOf(this.#deps.log.configuration);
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
    // A former leader must not keep reporting its last poll.
    metrics.gauge(healthyGauge, Healthy ? 1 : 0, [], { expires: true });
    metrics.gauge(toleranceGauge, FailureTolerance, [], { expires: true });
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
      void this.#enqueue(() => this.#promoteAndRemove());
      this.#schedulePromotion();
    });
  }

  /** Removes servers that have failed or are not in the gossip pool, and that do not respond over RPC either. */
  removeDeadServers(): Promise<void> {
    return this.#enqueue(() => this.#removeDead());
  }

  #enqueue(scan: () => Promise<void>): Promise<void> {
    this.#scan = this.#scan
      .then(() => (this.#isRunning ? scan() : undefined))
      .catch((error: unknown) => this.#deps.logger.error('failed to remove dead servers', { error }));
    return this.#scan;
  }

  async #promoteAndRemove(): Promise<void> {
    const { log, logger } = this.#deps;
    await this.#removeDead();
    for (const { ID, Address, Suffrage } of log.configuration.Servers) {
      if (!this.#isRunning || Suffrage === suffrage.voter || !this.#mayPromote(ID)) continue;
      logger.info('promoting a server to voter', { id: ID, address: Address });
      try {
        await log.addVoter(ID, Address);
      } catch (error) {
        logger.error('failed to promote a server', { id: ID, error });
      }
      await this.#removeDead();
    }
  }

  #mayPromote(id: string): boolean {
    const { CleanupDeadServers, ServerStabilizationTime } = this.#settings;
    const nowMs = this.#deps.clock.monotonicMs();
    const stableMs = (serverId: string): number => nowMs - this.#stableSinceMs.get(serverId)!;
    if (this.#health.get(id)?.Healthy !== true || stableMs(id) < ServerStabilizationTime / nsPerMs) return false;
    if (!CleanupDeadServers || !this.#awaitsReplacements || this.#voters.length === this.votersMin) return true;
    // The previous promotion may replace a voter whose failure gossip has not detected yet. Another one would make the
    // number of voters odd again, so that the dead voter would stay.
    return !this.#voters.some(({ ID }) => this.#health.get(ID)?.Healthy === false && stableMs(ID) < failureDetectionMs);
  }

  async #removeDead(): Promise<void> {
    const { log, lan, logger, forceLeave } = this.#deps;
    if (!this.#settings.CleanupDeadServers) return;
    await this.#removeFormerNames();
    // A server that has left comes first, because it is removed in any case.
    const hasLeft = ({ ID, Address }: RaftServer): number =>
      Number(lan.ofEntry(ID, Address)?.status === memberStatus.left);
    for (const entry of log.configuration.Servers.toSorted((a, b) => hasLeft(b) - hasLeft(a))) {
      if (!this.#isRunning || !this.#isDead(entry)) continue;
      const { ID, Address, Suffrage } = entry;
      if (Suffrage === suffrage.voter && !this.#mayRemoveVoter()) {
        logger.debug('not removing a dead server, because too few voters would remain', { id: ID, address: Address });
        continue;
      }
      const server = lan.ofEntry(ID, Address);
      logger.info('removing a failed server', { server: server?.name ?? '', id: ID, address: Address });
      await log.removeServer(ID);
      // A renamed server has several members.
      for (const { id, name, status } of lan.all) {
        if (id === server?.id && status === memberStatus.failed) await forceLeave(name);
      }
    }
  }

  async #removeFormerNames(): Promise<void> {
    const { log, lan, logger, forceLeave } = this.#deps;
    for (const server of lan.all.filter(({ status }) => status === memberStatus.failed)) {
      const entry = log.configuration.Servers.find(({ ID }) => ID === server.id || ID === raftAddress(server));
      if (entry === undefined || lan.ofEntry(entry.ID, entry.Address)?.status !== memberStatus.alive) continue;
      logger.info('removing the old member entry of a renamed server', { server: server.name });
      await forceLeave(server.name);
    }
  }

  #isDead({ ID, Address }: RaftServer): boolean {
    const { lan, statusOf } = this.#deps;
    const status = lan.ofEntry(ID, Address)?.status ?? memberStatus.failed;
    return (status === memberStatus.failed || status === memberStatus.left) && statusOf(ID, Address) === 'absent';
  }

  #mayRemoveVoter(): boolean {
    const voters = this.#voters;
    // Without a live majority, this leader is about to step down and could not commit the change.
    const dead = voters.filter((voter) => this.#isDead(voter)).length;
    return voters.length > this.votersMin && dead < voters.length / 2;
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
