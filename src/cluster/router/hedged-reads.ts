/**
 * Sends a slow read to a second server as well, and returns the first response. A budget limits these hedged reads, so
 * that overloaded servers do not get twice the load.
 */
import type { Clock } from '../../base/interfaces/index.ts';
import { isServerFault } from './retry-policy.ts';
import type { ServerHealth } from './server-health.ts';
import type { ServerStatus } from './server-status.ts';

/** The duration after which a non-blocking call is slow, in ms. */
export const slowCallMs = 200;
/** The share of reads that may be hedged over time, and the number that may be hedged in a burst. */
const hedgedFraction = 0.1;
const hedgedBurstMax = 10;

export class HedgedReads {
  readonly #clock: Clock;
  readonly #health: ServerHealth;
  #budget = hedgedBurstMax;

  constructor(clock: Clock, health: ServerHealth) {
    this.#clock = clock;
    this.#health = health;
  }

  /**
   * Runs a non-blocking read.
   * @param tried the servers that have received the read. The method adds those that it uses.
   * @param send makes one attempt.
   */
  run<R>(first: ServerStatus, tried: Set<string>, send: (to: ServerStatus) => Promise<R>): Promise<R> {
    this.#budget = Math.min(hedgedBurstMax, this.#budget + hedgedFraction);
    return new Promise((resolve, reject) => {
      const pending = new Set<ServerStatus>();
      let isSlow = false;
      const finish = (): void => {
        timer.cancel();
        for (const status of pending) status.waitingReads.delete(move);
        pending.clear();
      };
      const sendTo = (status: ServerStatus): void => {
        tried.add(status.server.name);
        pending.add(status);
        if (isSlow) status.waitingReads.add(move);
        send(status).then(
          (reply) => {
            if (status !== first && pending.has(status)) this.#health.prefer(status);
            finish();
            resolve(reply);
          },
          (error: Error) => {
            status.waitingReads.delete(move);
            pending.delete(status);
            if (pending.size > 0 && isServerFault(error)) return;
            finish();
            reject(error);
          },
        );
      };
      // This needs no budget, because the servers that have the read are known to be worse than the next one.
      const move = (): void => {
        const next = this.#health.next(tried);
        if (next !== undefined && [...pending].every(({ rank }) => rank > next.rank)) sendTo(next);
      };
      const timer = this.#clock.after(slowCallMs, () => {
        isSlow = true;
        first.waitingReads.add(move);
        void first.check();
        const next = this.#health.next(tried);
        if (next?.rank !== first.rank || this.#budget < 1) return move();
        this.#budget--;
        sendTo(next);
      });
      sendTo(first);
    });
  }
}
