/**
 * Implements `retry_join`. Unlike `start_join`, which makes one attempt that must succeed, it retries in the background
 * until a join succeeds. If the attempts are exhausted, the agent exits so that its supervisor notices.
 */
import type { JoinResult } from '../../gossip/index.ts';
import { type Clock, type Logger, sleep } from '../../interfaces/index.ts';

export interface RetryJoinOptions {
  readonly cluster: 'LAN' | 'WAN';
  /** Addresses and cloud auto-join strings. */
  readonly entries: readonly string[];
  readonly intervalMs: number;
  /** The number of attempts after the first, or 0 for no limit. */
  readonly retriesMax: number;
  /** Resolves an entry to addresses. @throws Error if the discovery fails. */
  readonly discover: (entry: string) => Promise<readonly string[]>;
  readonly join: (addresses: readonly string[]) => Promise<JoinResult>;
  /** Called when all attempts have failed. */
  readonly onExhausted: (error: Error) => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Runs in the background until it has joined or `stop` is called. */
export class RetryJoin {
  readonly #options: RetryJoinOptions;
  readonly #stop = new AbortController();

  constructor(options: RetryJoinOptions) {
    this.#options = options;
  }

  start(): void {
    if (this.#options.entries.length > 0) void this.#run();
  }

  stop(): void {
    this.#stop.abort();
  }

  async #run(): Promise<void> {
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
          return;
        }
        problem = errors.join('; ');
      }
      if (retriesMax > 0 && attempt >= retriesMax) {
        const error = new Error(`agent: max join ${cluster} retry exhausted, exiting`);
        logger.error('Retry join failed', { error });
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
    try {
      return await this.#options.join(addresses);
    } catch (error) {
      return { joined: 0, errors: [error instanceof Error ? error.message : String(error)] };
    }
  }

  async #addresses(): Promise<readonly string[]> {
    const found: string[] = [];
    for (const entry of this.#options.entries) {
      try {
        found.push(...(await this.#options.discover(entry)));
      } catch (error) {
        this.#options.logger.error('Cannot discover address', { error });
      }
    }
    return found;
  }
}
