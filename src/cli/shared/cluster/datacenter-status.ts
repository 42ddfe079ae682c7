/**
 * Fetches the status of each datacenter from one agent. Each result contains the API response and the status texts that
 * the web UI shows.
 */
import { type AgentClient, UnexpectedResponseError } from '../../../api-client/index.ts';
import type { DatacenterView } from '../../../http/index.ts';
import { CliError } from '../../command.ts';
import type { DatacenterState } from './datacenter-description.ts';

export type { DatacenterState };

export async function datacenterStates(client: AgentClient): Promise<readonly DatacenterState[]> {
  const views = await client
    .json<readonly DatacenterView[]>('GET', '/v1/internal/ui/datacenters')
    .catch((error: unknown) => {
      if (!(error instanceof UnexpectedResponseError) || error.status !== 404) throw error;
      throw new CliError(
        'datacenter status requires a Portolan agent, but this is a Consul agent; select a Portolan agent with -http-addr',
      );
    });
  // Most runs of the commands need no status, and their code must stay small.
  const { describeDatacenters } = await import('./datacenter-description.ts');
  return describeDatacenters(views);
}
