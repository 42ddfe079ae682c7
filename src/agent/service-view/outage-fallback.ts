/** Decides when a read gets its last known result instead of waiting for the servers. */
import type { Clock, Metrics, ProblemReporter } from '../../base/interfaces/index.ts';
import { nsPerMs } from '../../base/lib/index.ts';
import { failedWith, type QueryMeta, rpcRateLimitExceeded } from '../../base/model/index.ts';
import { type ServerHealth, isServerFault } from '../../cluster/router/index.ts';

/** How long a read waits for servers that respond but hold it, in ms. DNS clients usually time out after 5 s. */
const readMsMax = 3000;
/** How long last known results may be served before the agent reports the `last_known_results` problem, in ms. */
const problemGraceMs = 3000;

interface OutageFallbackOptions {
  readonly health: ServerHealth;
  readonly clock: Clock;
  readonly metrics: Metrics;
  readonly problems: ProblemReporter;
}

export class OutageFallback {
  readonly #options: OutageFallbackOptions;
  #isReported = false;

  constructor(options: OutageFallbackOptions) {
    this.#options = options;
    options.health.onChange(() => options.health.isOutage || this.clearProblem());
  }

  clearProblem(): void {
    if (this.#isReported) this.#options.problems.clear('last_known_results');
    this.#isReported = false;
  }

  /**
   * Sends a read to the servers and returns their reply, or the last known result if no server can serve the read.
   * @param lastKnown returns undefined if there is no such result. The read then keeps waiting for the servers.
   * @throws the error of `send`, unless a last known result is returned.
   */
  read<R extends QueryMeta>(send: () => Promise<R>, lastKnown: () => R | undefined): Promise<R> {
    const { clock, health } = this.#options;
    if (health.isOutage) {
      health.checkAll();
      const known = this.#serve(lastKnown());
      if (known !== undefined) return Promise.resolve(known);
    }
    return new Promise((resolve, reject) => {
      let isSettled = false;
      const finish = (): void => {
        isSettled = true;
        timer.cancel();
        unsubscribe();
      };
      const fallBack = (): void => {
        const known = isSettled ? undefined : this.#serve(lastKnown());
        if (known === undefined) return;
        finish();
        resolve(known);
      };
      const timer = clock.after(readMsMax, fallBack);
      const unsubscribe = health.onChange(() => health.isOutage && fallBack());
      void send()
        .then(resolve, (error: Error) => {
          // This agent's own rate limit does not show that the servers are unavailable.
          if (isServerFault(error) && !failedWith(error, rpcRateLimitExceeded)) fallBack();
          reject(error);
        })
        .then(finish);
    });
  }

  /** Records in the metrics that a last known result is served, and raises the `last_known_results` problem. */
  #serve<R extends QueryMeta>(known: R | undefined): R | undefined {
    if (known === undefined) return undefined;
    const { health, metrics, problems } = this.#options;
    metrics.count(['service_view', 'last_known']);
    metrics.sample(['service_view', 'last_known_age'], known.LastContact / nsPerMs);
    if (health.isOutage && !this.#isReported) {
      this.#isReported = true;
      problems.raise({
        code: 'last_known_results',
        cause:
          'No server responds, so DNS and stale reads return the last known results. They include changes on this ' +
          'host, but not changes on other hosts.',
        remedy: 'Restore the connection to the servers. To limit the age of DNS results, set dns_config.max_stale.',
        graceMs: problemGraceMs,
      });
    }
    return known;
  }
}
