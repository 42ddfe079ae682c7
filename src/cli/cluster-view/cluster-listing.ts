/** Lists the containers of several hosts, for `ps -cluster` and for a name that the local host does not have. */
import type { AgentClient } from '../../api-client/index.ts';
import { type Host, type Line, ownReport, type RenderOptions } from '../host-view/index.ts';
import { clusterJson, clusterPage, isClusterPassing, namePage } from './cluster-page.ts';
import { fetchCluster, fetchName, type NamedCluster, withRegistrationDetails } from './fetch-cluster.ts';

/** The maximum number of hosts whose registration details are shown. Each needs a request. */
const detailedHostsMax = 5;

export interface Listing {
  readonly lines: readonly Line[];
  readonly json: readonly object[];
  readonly isPassing: boolean;
}

/** The result if no host is known to have the name. */
type NotFound = Pick<NamedCluster, 'uncertainty'>;

/** Lists all hosts, or those that have the name. */
export async function listCluster(
  agent: AgentClient,
  local: Host,
  name: string | undefined,
  options: RenderOptions,
): Promise<Listing | NotFound> {
  const scope = { localReport: ownReport(local) };
  const named = name === undefined ? undefined : await fetchName(agent, name, scope);
  if (named?.nodes.length === 0) return { uncertainty: named.uncertainty };
  const cluster = named ?? (await fetchCluster(agent, scope));
  const isPassing = isClusterPassing(cluster, options.nowMs, name !== undefined);
  return { lines: clusterPage(cluster, options), json: clusterJson(cluster), isPassing };
}

/** Shows the details of a name on any host. */
export async function findName(
  agent: AgentClient,
  local: Host,
  name: string,
  options: RenderOptions,
): Promise<Listing | NotFound> {
  const localReport = ownReport(local);
  const cluster = await fetchName(agent, name, { localReport });
  if (cluster.nodes.length === 0) return { uncertainty: cluster.uncertainty };
  const nodes = cluster.nodes.slice(0, detailedHostsMax).map(({ Node }) => Node);
  const detailed = await withRegistrationDetails(agent, cluster, name, nodes, localReport);
  return {
    lines: namePage(detailed, { name, nodes }, local, options),
    json: clusterJson(cluster).flatMap(({ rows }) => rows),
    isPassing: isClusterPassing(cluster, options.nowMs, true),
  };
}
