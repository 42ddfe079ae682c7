/** How each datacenter stands, asked through one agent: in the words of the page, and as it was answered. */
import { type AgentClient, UnexpectedResponseError } from '../../api-client/index.ts';
import type { DatacenterView } from '../../http/index.ts';
import { datacenterLines } from '../../views/index.ts';
import { CliError } from '../command.ts';

export interface DatacenterState {
  readonly view: DatacenterView;
  /** `2 of 3`; "" where servers may not be seen. */
  readonly servers: string;
  /** What it has of the primary, and what the matter is: `up to date with main`. */
  readonly shared: string;
}

export async function datacenterStates(client: AgentClient): Promise<readonly DatacenterState[]> {
  const views = await client
    .json<readonly DatacenterView[]>('GET', '/v1/internal/ui/datacenters')
    .catch((error: unknown) => {
      if (!(error instanceof UnexpectedResponseError) || error.status !== 404) throw error;
      throw new CliError('this agent is one of Consul, which cannot tell; name one of Portolan with -http-addr');
    });
  return datacenterLines(views, Date.now()).map(({ servers, copy, why }, at) => ({
    view: views[at]!,
    servers,
    shared: [copy, why].filter(Boolean).join(': '),
  }));
}
