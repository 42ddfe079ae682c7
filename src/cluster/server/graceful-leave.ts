/** Removes a server from the Raft configuration in two phases, before and after it leaves the gossip pool. */
import { type Clock, type Logger, sleep } from '../../base/interfaces/index.ts';
import { CallError, noClusterLeader } from '../../base/model/index.ts';
import { votersOf } from '../raft/index.ts';
import type { Forwarding } from './forwarding.ts';
import type { Consensus } from './log/command-log.ts';

/** The default of `performance.leave_drain_time`, in ms. */
const drainMsDefault = 5_000;
/** How long a follower waits for its removal from the Raft configuration, in ms. */
const removalTimeoutMs = 5_000;
const removalPollMs = 50;

interface GracefulLeaveDeps {
  /** This server's Raft ID and address. */
  readonly self: { readonly id: string; readonly address: string };
  readonly log: Consensus;
  readonly forwarding: Forwarding;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Stops the server, which rejects waiting and later calls with `reason`. */
  readonly stop: (reason: CallError) => void;
}

export class GracefulLeave {
  readonly #deps: GracefulLeaveDeps;
  #wasLeader = false;

  constructor(deps: GracefulLeaveDeps) {
    this.#deps = deps;
  }

  /** A leader removes itself from the configuration if another voter remains. A follower is removed by the leader. */
  async prepare(): Promise<void> {
    const { self, log, forwarding, logger } = this.#deps;
    this.#wasLeader = log.isLeader;
    if (!this.#wasLeader || votersOf(log.configuration).length < 2) return;
    forwarding.leave();
    try {
      await log.removeServer(self.id);
    } catch (error) {
      logger.error('failed to remove this server from the Raft configuration; the remaining servers will remove it', {
        error,
      });
    }
  }

  /**
   * Stops the server and gives clients `drainMs` to switch servers. A follower then waits until the leader has removed
   * it from the Raft configuration.
   */
  async finish(drainMs = drainMsDefault): Promise<void> {
    const { log, clock, stop } = this.#deps;
    stop(new CallError(`${noClusterLeader}: this server is leaving`));
    await sleep(clock, drainMs);
    if (!this.#wasLeader && log.peers.length >= 2) await this.#waitForRemoval();
  }

  async #waitForRemoval(): Promise<void> {
    const { self, log, clock, logger } = this.#deps;
    const { address } = self;
    const deadlineMs = clock.monotonicMs() + removalTimeoutMs;
    while (log.configuration.Servers.some(({ ID }) => ID === self.id)) {
      if (clock.monotonicMs() >= deadlineMs) {
        logger.warn('timed out waiting for this server to be removed from the Raft configuration', { address });
        return;
      }
      await sleep(clock, removalPollMs);
    }
  }
}
