/**
 * Runs the replicators on the leader of a secondary datacenter. Each replicator has its own loop, in which a round
 * waits for a change in the primary and copies it. Failed rounds are retried with exponential backoff. An outage of
 * several hours costs one request per minute for each replicator, in addition to the probes of `PrimaryHealth`. It is
 * logged only when it starts and ends.
 */
import {
  type Clock,
  type Logger,
  type ProblemReporter,
  type Random,
  sleep,
  type Timer,
} from '../../../base/interfaces/index.ts';
import { backoffMs } from '../../../base/lib/index.ts';
import type { ReplicationState } from '../../../base/model/index.ts';
import { RateLimit } from '../../rpc/index.ts';
import { isNoRouteError } from '../remote-datacenters.ts';
import type { PrimaryHealth } from './primary-health.ts';

/**
 * Limits how many replication rounds one replicator runs per second and in a burst, so that constant writes in the
 * primary do not keep the leaders of both datacenters busy.
 */
const roundLimits = { rpcRate: 1, rpcMaxBurst: 5 };
/** The delay after the first failure, in ms. It doubles with each further failure, up to the maximum. */
const pauseMsMin = 1_000;
const pauseMsMax = 64_000;
/**
 * How often a failing replicator checks whether the primary has a live server or the replication token has changed, in
 * ms. These checks send no requests.
 */
const pollIntervalMs = 2_000;
/** The maximum jitter as a fraction of the delay, so that datacenters do not retry simultaneously. */
const pauseJitter = 0.25;

/** The number of consecutive failed rounds after which a replicator's error is logged. */
const failuresBeforeLogging = 2;
/** How long logging is delayed, in ms, so that failures with the same cause share one line. */
const logDelayMs = 5_000;
/**
 * How long replication must fail before the problem is reported to the operator, in ms. It is long enough that a leader
 * election in the primary is not reported.
 */
const problemGraceMs = 15_000;

export interface Replicator {
  /** The name of the data in log messages, such as `ACL policies`. */
  readonly name: string;
  /**
   * Runs one round.
   * @param after the primary's index that the last round reached. It is 0 at the start and after a failure, in which
   * case the round must compare everything without blocking.
   * @param signal is aborted when this server loses leadership, after which the round must not write.
   * @returns the primary's index that this datacenter has reached.
   */
  replicate(after: number, signal: AbortSignal): Promise<number>;
  /** Called after every failed round. */
  failed?(error: unknown): void;
}

export class ReplicatorRunner {
  readonly #primaryDatacenter: string;
  readonly #token: () => string;
  readonly #reasonOf: (error: unknown) => string;
  readonly #replicators: readonly Replicator[];
  readonly #primaryHealth: PrimaryHealth;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #logger: Logger;
  readonly #problems: ProblemReporter | undefined;
  /** The failing replicators and their error messages. */
  readonly #failing = new Map<Replicator, string>();
  /** The replicators whose failure has been logged. */
  readonly #logged = new Set<Replicator>();
  #logTimer: Timer | undefined;
  /** The Unix time at which each replicator's last round ended, in ms. */
  readonly #caughtUpMs = new Map<Replicator, number>();
  /** The replicators that are waiting for changes, and are therefore in sync as long as the primary responds. */
  readonly #inSync = new Set<Replicator>();
  #running: AbortController | undefined;

  constructor(deps: {
    /** The primary datacenter. */
    readonly from: string;
    /** Returns the replication token. */
    readonly token: () => string;
    /** Converts an error to a message for operators. */
    readonly reasonOf: (error: unknown) => string;
    readonly replicators: readonly Replicator[];
    readonly primaryHealth: PrimaryHealth;
    readonly clock: Clock;
    readonly random: Random;
    readonly logger: Logger;
    readonly problems?: ProblemReporter | undefined;
  }) {
    this.#primaryDatacenter = deps.from;
    this.#token = deps.token;
    this.#reasonOf = deps.reasonOf;
    this.#replicators = deps.replicators;
    this.#primaryHealth = deps.primaryHealth;
    this.#clock = deps.clock;
    this.#random = deps.random;
    this.#logger = deps.logger;
    this.#problems = deps.problems;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** The status of each replicator. It is empty while this server is not the leader. */
  get states(): readonly ReplicationState[] {
    if (this.#running === undefined) return [];
    const probeError =
      this.#primaryHealth.failedAtMs !== undefined ? `${this.#primaryDatacenter} is not responding` : '';
    return this.#replicators.map((replicator) => {
      const atMs = this.lastInSyncMs(replicator);
      const LastSuccess = atMs === undefined ? '' : new Date(atMs).toISOString();
      const Error = this.#failing.get(replicator) ?? (atMs === undefined ? 'not attempted yet' : probeError);
      return { What: replicator.name, LastSuccess, Error };
    });
  }

  /**
   * Returns the Unix time at which a replicator was last in sync with the primary, in ms, or undefined if it has not
   * been in sync since this server became the leader.
   */
  lastInSyncMs(replicator: Replicator): number | undefined {
    const caughtUpMs = this.#caughtUpMs.get(replicator);
    if (caughtUpMs === undefined || !this.#inSync.has(replicator)) return caughtUpMs;
    return Math.max(caughtUpMs, this.#primaryHealth.lastSuccessMs ?? 0);
  }

  /** Starts replication when this server becomes the leader. */
  start(): void {
    if (this.#running !== undefined || this.#replicators.length === 0) return;
    const running = new AbortController();
    this.#running = running;
    this.#logger.info('replicating from the primary datacenter', {
      datacenter: this.#primaryDatacenter,
      what: listOf(this.#replicators),
    });
    for (const replicator of this.#replicators) void this.#runLoop(replicator, running.signal).catch(() => undefined);
    void this.#primaryHealth.run(() => this.#reportProblem(), running.signal).catch(() => undefined);
  }

  stop(): void {
    this.#running?.abort(new Error('leadership lost'));
    this.#running = undefined;
    this.#logTimer?.cancel();
    this.#logTimer = undefined;
    this.#logged.clear();
    this.#failing.clear();
    this.#caughtUpMs.clear();
    this.#inSync.clear();
    this.#problems?.clear('replication_stalled', this.#primaryDatacenter);
  }

  #reportProblem(): void {
    const subject = this.#primaryDatacenter;
    const isProbeFailing = this.#primaryHealth.failedAtMs !== undefined;
    const failing = this.#replicators.filter((replicator) => isProbeFailing || this.#failing.has(replicator));
    if (failing[0] === undefined) return this.#problems?.clear('replication_stalled', subject);
    const reason = this.#failing.get(failing[0]) ?? `${subject} is not responding`;
    this.#problems?.raise({
      code: 'replication_stalled',
      subject,
      cause: `Replication of ${listOf(failing)} has stopped: ${reason}.`,
      remedy: 'Fix the cause, and then check the status with "portolan catalog datacenters -detailed".',
      graceMs: problemGraceMs,
    });
  }

  /** Runs rounds until the signal is aborted, then rejects. */
  async #runLoop(replicator: Replicator, signal: AbortSignal): Promise<never> {
    const limit = new RateLimit(this.#clock, () => roundLimits);
    let after = 0;
    let pauses = 0;
    let failures = 0;
    for (;;) {
      while (!limit.take()) await sleep(this.#clock, 1000 / roundLimits.rpcRate, signal);
      try {
        after = await replicator.replicate(after, signal);
        signal.throwIfAborted();
        pauses = 0;
        failures = 0;
        this.#markInSync(replicator);
      } catch (error) {
        signal.throwIfAborted();
        after = 0;
        failures++;
        this.#markStale(replicator);
        replicator.failed?.(error);
        // The first failure is not logged, because it is normal at startup, before this server has discovered the
        // primary's servers.
        if (failures >= failuresBeforeLogging) this.#recordFailure(replicator, error);
        if (isNoRouteError(error)) {
          await sleep(this.#clock, pollIntervalMs, signal);
          continue;
        }
        const pauseMs = backoffMs(++pauses, pauseMsMin, pauseMsMax);
        await this.#pause(pauseMs * (1 + this.#random.next() * pauseJitter), signal);
      }
    }
  }

  /** Sleeps, but returns early if the token changes or an outage of the primary ends. */
  async #pause(ms: number, signal: AbortSignal): Promise<void> {
    const token = this.#token();
    for (let left = ms; left > 0 && this.#token() === token; left -= pollIntervalMs) {
      const wasProbeFailing = this.#primaryHealth.failedAtMs !== undefined;
      await sleep(this.#clock, Math.min(left, pollIntervalMs), signal);
      if (wasProbeFailing && this.#primaryHealth.failedAtMs === undefined) return;
    }
  }

  #recordFailure(replicator: Replicator, error: unknown): void {
    this.#failing.set(replicator, this.#reasonOf(error));
    this.#scheduleLog();
  }

  /** Records that the replicator was in sync until the primary's last response and may now be stale. */
  #markStale(replicator: Replicator): void {
    const inSyncMs = this.lastInSyncMs(replicator);
    if (inSyncMs !== undefined) this.#caughtUpMs.set(replicator, inSyncMs);
    this.#inSync.delete(replicator);
  }

  #markInSync(replicator: Replicator): void {
    this.#caughtUpMs.set(replicator, this.#clock.wallMs());
    this.#inSync.add(replicator);
    if (this.#failing.delete(replicator)) this.#scheduleLog();
  }

  #scheduleLog(): void {
    this.#logTimer ??= this.#clock.after(logDelayMs, () => {
      this.#logTimer = undefined;
      this.#logChanges();
    });
  }

  /** Logs one line for each distinct error and one line for all recovered replicators. */
  #logChanges(): void {
    const datacenter = this.#primaryDatacenter;
    const newlyFailing = this.#replicators.filter(
      (replicator) => this.#failing.has(replicator) && !this.#logged.has(replicator),
    );
    for (const error of new Set(newlyFailing.map((replicator) => this.#failing.get(replicator)!))) {
      const what = newlyFailing.filter((replicator) => this.#failing.get(replicator) === error);
      this.#logger.warn(`cannot replicate ${listOf(what)}; retrying`, { datacenter, error });
    }
    const recovered = this.#replicators.filter(
      (replicator) => this.#logged.has(replicator) && !this.#failing.has(replicator),
    );
    if (recovered.length > 0) this.#logger.info(`replicating ${listOf(recovered)} again`, { datacenter });
    for (const replicator of newlyFailing) this.#logged.add(replicator);
    for (const replicator of recovered) this.#logged.delete(replicator);
  }
}

function listOf(replicators: readonly Replicator[]): string {
  return replicators.map(({ name: what }) => what).join(', ');
}
