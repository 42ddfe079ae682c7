/**
 * Implements `retry_join`, which retries in the background until a join succeeds. (`start_join` makes only one attempt,
 * which must succeed.) If all attempts fail, the agent exits so that its supervisor notices.
 *
 * Later, the agent joins again whenever it loses contact with all servers, because they may have been replaced or
 * moved.
 */
import type { JoinResult } from '../../cluster/gossip/index.ts';
import { type Clock, type Logger, sleep } from '../../base/interfaces/index.ts';
import { messageOf } from '../../base/lib/index.ts';

/**
 * The minimum and maximum interval at which a joined agent checks whether it has lost its servers, in ms. The
 * configured retry interval is clamped to this range.
 */
const isolationCheckMsMin = 1_000;
const isolationCheckMsMax = 5_000;

export interface RetryJoinOptions {
  readonly cluster: 'LAN' | 'WAN';
  /** Returns the addresses and cloud auto-join strings, which a reload can change. */
  readonly entries: () => readonly string[];
  /** Whether the agent has lost contact with the servers. */
  readonly isIsolated: () => boolean;
  readonly intervalMs: number;
  /** The number of attempts after the first, or 0 for no limit. It applies only to the initial join. */
  readonly retriesMax: number;
  /** Resolves an entry to addresses. @throws Error if the discovery fails. */
  readonly discover: (entry: string) => Promise<readonly string[]>;
  readonly join: (addresses: readonly string[]) => Promise<JoinResult>;
  /** Called when all attempts have failed. */
  readonly onExhausted: (error: Error) => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Runs the join attempts for one gossip pool in the background until `stop` is called. */
export class RetryJoin {
  /** Resolves when the initial join has succeeded. */
  readonly joined: Promise<void>;
  readonly #options: RetryJoinOptions;
  readonly #stop = new AbortController();
  #hasTried = false;
  #errors: readonly string[] = [];
  #onJoined: () => void = () => undefined;

  constructor(options: RetryJoinOptions) {
    this.#options = options;
    this.joined = new Promise((resolve) => (this.#onJoined = resolve));
  }

  /** Whether there are addresses to join, and the first attempt has not ended yet. */
  get isFirstAttemptPending(): boolean {
    return !this.#hasTried && this.#options.entries().length > 0;
  }

  /** The errors of the latest attempt. A server that lists its own address joins itself, and may still have some. */
  get errors(): readonly string[] {
    return this.#errors;
  }

  start(): void {
    void this.#run();
  }

  stop(): void {
    this.#stop.abort();
  }

  async #run(): Promise<void> {
    if (this.#options.entries().length > 0) await this.#joinInitially();
    this.#hasTried = true;
    await this.#rejoinWhileIsolated();
  }

  async #rejoinWhileIsolated(): Promise<void> {
    const { cluster, entries, isIsolated, intervalMs, clock, logger } = this.#options;
    const { signal } = this.#stop;
    const checkMs = Math.min(Math.max(intervalMs, isolationCheckMsMin), isolationCheckMsMax);
    let pauseMs = checkMs;
    for (;;) {
      await sleep(clock, pauseMs, signal).catch(() => undefined);
      if (signal.aborted) return;
      pauseMs = checkMs;
      if (entries().length === 0 || !isIsolated()) {
        this.#errors = [];
        continue;
      }
      logger.info('Running retry_join again to find servers', { cluster });
      const addresses = await this.#addresses();
      // `Membership.join` logs the result, so it is not logged here.
      if (addresses.length > 0 && !signal.aborted) await this.#join(addresses);
      pauseMs = Math.max(intervalMs, checkMs);
    }
  }

  async #joinInitially(): Promise<void> {
    const { cluster, intervalMs, retriesMax, clock, logger } = this.#options;
    const { signal } = this.#stop;
    logger.info('Joining cluster...', { cluster });
    for (let attempt = 0; !signal.aborted; attempt++) {
      const addresses = await this.#addresses();
      let problem = 'No servers to join';
      if (addresses.length > 0) {
        const { joined, errors } = await this.#join(addresses);
        if (signal.aborted) return;
        if (joined > 0) {
          const num_agents = joined;
          logger.info('Join cluster completed. Synced with initial agents', { cluster, num_agents });
          this.#onJoined();
          return;
        }
        problem = errors.join('; ');
      }
      this.#hasTried = true;
      if (retriesMax > 0 && attempt >= retriesMax) {
        const error = new Error(`agent: max join ${cluster} retry exhausted, exiting`);
        logger.error('Retry join failed', { error });
        this.stop();
        this.#options.onExhausted(error);
        return;
      }
      logger.warn('Join cluster failed, will retry', {
        cluster,
        retry_interval: `${intervalMs / 1000}s`,
        error: problem,
      });
      await sleep(clock, intervalMs, signal).catch(() => undefined);
    }
  }

  async #join(addresses: readonly string[]): Promise<JoinResult> {
    const result = await this.#options
      .join(addresses)
      .catch((error: unknown): JoinResult => ({ joined: 0, errors: [messageOf(error)] }));
    this.#errors = result.errors;
    return result;
  }

  async #addresses(): Promise<readonly string[]> {
    const found: string[] = [];
    for (const entry of this.#options.entries()) {
      try {
        found.push(...(await this.#options.discover(entry)));
      } catch (error) {
        this.#options.logger.error('Cannot discover address', { error });
      }
    }
    return found;
  }
}
