/** Sends this host's report to the leader when the report has changed, and when the servers have changed. */
import { createHash } from 'node:crypto';
import type { Clock, Logger, Random, Timer } from '../../base/interfaces/index.ts';
import { Backoff, portolanVersion } from '../../base/lib/index.ts';
import { failedWith, isAclDenial, methodNotFound, type NamedCaller, type Node } from '../../base/model/index.ts';
import type { PackedReport } from './build-report.ts';

/** The interval at which a small cluster's agents look for a change, in ms. Changes within it share one report. */
const intervalMsMin = 1_000;
/** In a large cluster the interval grows, so that all agents together send at most this many reports per second. */
const clusterReportsPerSecondMax = 50;
/** The longest delay after a failed attempt, in ms. It applies at once if the servers reject all reports. */
const retryMaxMs = 300_000;

interface HostReporterOptions {
  readonly caller: NamedCaller;
  readonly datacenter: string;
  /** Returns the node as this agent registers it. */
  readonly node: () => Pick<Node, 'ID' | 'Node' | 'Address'>;
  /** Returns the agent's own token. */
  readonly token: () => string;
  /** Returns a value that changes whenever the report may have changed. It is called often. */
  readonly version: () => string;
  /** Returns whether there is a leader, and the containers have been scanned. */
  readonly isReady: () => boolean;
  /** Returns whether the servers may accept reports. */
  readonly isSupported: () => boolean;
  readonly build: () => Promise<PackedReport>;
  readonly memberCount: () => number;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export class HostReporter {
  readonly #options: HostReporterOptions;
  readonly #backoff: Backoff;
  readonly #stopping = new AbortController();
  #timer: Timer | undefined;
  /** What the leader has. The object is replaced when the leader may have lost the report. */
  #sent: { version?: string; digest?: string; retryAtMs?: number } = {};

  constructor(options: HostReporterOptions) {
    this.#options = options;
    this.#backoff = new Backoff(options.random, intervalMsMin, retryMaxMs);
  }

  start(): void {
    if (this.#stopping.signal.aborted) return;
    const { clock, random, memberCount } = this.#options;
    const intervalMs = Math.max(intervalMsMin, (1000 * memberCount()) / clusterReportsPerSecondMax);
    this.#timer = clock.after(intervalMs * (0.75 + random.next() / 2), () => {
      void this.#sendIfChanged().finally(() => this.start());
    });
  }

  stop(): void {
    this.#stopping.abort();
    this.#timer?.cancel();
  }

  /** Sends the report again, because there may be a new leader or a token with other permissions. */
  resend(): void {
    this.#sent = {};
    this.#backoff.reset();
  }

  async #sendIfChanged(): Promise<void> {
    const { caller, datacenter, node, token, build, clock, logger } = this.#options;
    const sent = this.#sent;
    if (clock.monotonicMs() < (sent.retryAtMs ?? -Infinity)) return;
    const version = this.#options.version();
    if (version === sent.version || !this.#options.isReady()) return;
    if (!this.#options.isSupported()) {
      sent.retryAtMs = clock.monotonicMs() + retryMaxMs;
      return;
    }
    try {
      const report = await build();
      const digest = createHash('sha256')
        .update(JSON.stringify(report.Report))
        .update(report.Decisions ?? '')
        .digest('hex');
      if (digest !== sent.digest) {
        // A call that fails may still have replaced the leader's copy.
        delete sent.digest;
        const { ID: NodeID, Node: name, Address } = node();
        const sender = { Node: name, NodeID, Address, Version: portolanVersion };
        const request = { Datacenter: datacenter, Token: token(), ...sender, ...report };
        await caller.call('Internal.ReportHost', request, this.#stopping.signal);
      }
      Object.assign(sent, { version, digest });
      this.#backoff.reset();
    } catch (error) {
      delete sent.version;
      const isRejected = failedWith(error, methodNotFound) || isAclDenial(error);
      sent.retryAtMs = clock.monotonicMs() + (isRejected ? retryMaxMs : this.#backoff.next());
      logger.debug('Cannot send the host report', { error });
    }
  }
}
