/** Lists the containers of several hosts, for `ps -cluster` and for a name that the local host does not have. */
import type { AgentClient } from '../../api-client/index.ts';
import { type Host, type Line, ownReport, type RenderOptions } from '../host-view/index.ts';
import { clusterJson, clusterPage, isClusterPassing, namePage } from './cluster-page.ts';
import { fetchCluster, fetchName, withRegistrationDetails } from './fetch-cluster.ts';

/** The maximum number of hosts whose registration details are shown. Each needs a request. */
const detailedHostsMax = 5;

export interface Listing {
  readonly lines: readonly Line[];
  readonly json: readonly object[];
  readonly isPassing: boolean;
}

/** Lists all hosts, or those that have the name. Returns undefined if none has it. */
export async function listCluster(
  agent: AgentClient,
  local: Host,
  name: string | undefined,
  options: RenderOptions,
): Promise<Listing | undefined> {
  const scope = { localReport: ownReport(local) };
  const cluster = await (name === undefined ? fetchCluster(agent, scope) : fetchName(agent, name, scope));
  if (name !== undefined && cluster.nodes.length === 0) return undefined;
  const isPassing = isClusterPassing(cluster, options.nowMs, name !== undefined);
  return { lines: clusterPage(cluster, options), json: clusterJson(cluster), isPassing };
}

/** Shows the details of a name on any host. Returns undefined if none has it. */
export async function findName(
  agent: AgentClient,
  local: Host,
  name: string,
  options: RenderOptions,
): Promise<Listing | undefined> {
  const cluster = await fetchName(agent, name, { localReport: ownReport(local) });
  if (cluster.nodes.length === 0) return undefined;
  const nodes = cluster.nodes.slice(0, detailedHostsMax).map(({ Node }) => Node);
  return {
    lines: namePage(await withRegistrationDetails(agent, cluster, name, nodes), { name, nodes }, local, options),
    json: clusterJson(cluster).flatMap(({ rows }) => rows),
    isPassing: isClusterPassing(cluster, options.nowMs, true),
  };
}
