/**
 * Fetches the status of each datacenter from one agent. Each result contains the API response and the status texts that
 * the web UI shows.
 */
import { type AgentClient, UnexpectedResponseError } from '../../../api-client/index.ts';
import type { DatacenterView } from '../../../http/index.ts';
import { datacenterRows } from '../../../views/index.ts';
import { CliError } from '../../command.ts';

export interface DatacenterState {
  readonly view: DatacenterView;
  /** The number of healthy servers out of all servers, such as `2 of 3`, or "" if ACLs hide the servers. */
  readonly servers: string;
  /** The replication status and any error, such as `up to date with main`. */
  readonly replicationStatus: string;
}

export async function datacenterStates(client: AgentClient): Promise<readonly DatacenterState[]> {
  const views = await client
    .json<readonly DatacenterView[]>('GET', '/v1/internal/ui/datacenters')
    .catch((error: unknown) => {
      if (!(error instanceof UnexpectedResponseError) || error.status !== 404) throw error;
      throw new CliError(
        'datacenter status requires a Portolan agent, but this is a Consul agent; select a Portolan agent with -http-addr',
      );
    });
  return datacenterRows(views, Date.now()).map(({ servers, copy, why }, at) => ({
    view: views[at]!,
    servers,
    replicationStatus: [copy, why].filter(Boolean).join(': '),
  }));
}
