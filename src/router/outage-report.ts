/** Reports the problem that keeps a client's datacenter from serving requests. */
import type { Clock, ProblemReport, ProblemReporter } from '../interfaces/index.ts';
import { hostPort } from '../lib/index.ts';
import type { ServerStatus } from './server-status.ts';

/** The minimum duration of an outage that is reported, in ms. Most elections and joins finish within this time. */
const outageGraceMs = 8_000;

export interface OutageReportOptions {
  readonly clock: Clock;
  readonly problems: ProblemReporter;
  readonly datacenter: string;
}

export class OutageReport {
  readonly #options: OutageReportOptions;
  #outage: { readonly sinceMs: number; readonly code: ProblemReport['code'] } | undefined;

  constructor(options: OutageReportOptions) {
    this.#options = options;
  }

  /**
   * Reports or clears the current problem. The diagnosis can change during one outage, so the grace period is counted
   * from the start of the outage.
   */
  update(statuses: readonly ServerStatus[]): void {
    const { clock, problems, datacenter } = this.#options;
    const problem = statuses.some(({ hasLeader }) => hasLeader) ? undefined : diagnose(statuses, datacenter);
    const previous = this.#outage;
    if (previous !== undefined && previous.code !== problem?.code) problems.clear(previous.code);
    const sinceMs = previous?.sinceMs ?? clock.monotonicMs();
    this.#outage = problem && { sinceMs, code: problem.code };
    if (problem !== undefined && clock.monotonicMs() - sinceMs >= outageGraceMs) problems.raise(problem);
  }
}

function diagnose(statuses: readonly ServerStatus[], datacenter: string): ProblemReport {
  if (statuses.length === 0) {
    return {
      code: 'no_known_server',
      cause: `This agent has found no live server in datacenter ${datacenter}, so registrations and new lookups fail.`,
      remedy:
        'Check that the servers are running and that their gossip port (8301, TCP and UDP) is reachable. If they have ' +
        'new addresses, update retry_join and run "portolan reload", or run "portolan join ADDRESS".',
    };
  }
  const failures = statuses.flatMap(({ server, failure }) =>
    failure === undefined ? [] : [`${server.name} (${hostPort(server.address, server.port)}): ${failure}`],
  );
  if (failures.length === statuses.length) {
    return {
      code: 'servers_unreachable',
      cause: `Requests to all known servers fail. ${failures.join('; ')}.`,
      remedy:
        'Check that the servers are running, that no firewall blocks their RPC port, and that the TLS certificates ' +
        'of this agent and of the servers are valid.',
    };
  }
  const leaderless = statuses.flatMap(({ server, failure }) => (failure === undefined ? [server.name] : []));
  const unreachable = failures.length === 0 ? '' : ` Unreachable servers: ${failures.join('; ')}.`;
  return {
    code: 'no_leader',
    cause: `No reachable server (${leaderless.join(', ')}) has a leader, so writes and consistent reads fail.${unreachable}`,
    remedy: 'Run "portolan doctor" on a server to see the reason, and start or reconnect a majority of the servers.',
  };
}
