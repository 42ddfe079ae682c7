/** Describes why a client's datacenter cannot serve requests. */
import type { ProblemReport } from '../../base/interfaces/index.ts';
import { hostPort } from '../../base/lib/index.ts';
import type { ServerStatus } from './server-status.ts';

export function diagnoseOutage(statuses: readonly ServerStatus[], datacenter: string): ProblemReport {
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
