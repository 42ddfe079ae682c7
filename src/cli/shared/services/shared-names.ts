/** Compares the Compose projects, ECS clusters, Traefik routers and volumes of this host's services with those of their instances on all hosts. */
import type { AgentClient } from '../../../api-client/index.ts';
import { ConcurrencyLimiter } from '../../../base/lib/index.ts';
import { type CheckServiceNode, ecsClusterOf, type NodeService, readServiceMeta } from '../../../base/model/index.ts';
import {
  calledNamesOf,
  type Finding,
  routerOf,
  separateVolumeFindings,
  sharedNameFindings,
} from '../../../views/index.ts';

/** The time limit of all lookups, in ms. It is short, because `ps` must stay useful while the servers are down. */
const timeoutMs = 2_000;
/** The maximum number of names to look up. `doctor -cluster` examines all of them. */
const namesMax = 128;
/** The number of concurrent lookups. It is far below the agent's limit of connections per client. */
const concurrentMax = 8;

/** A name that cannot be looked up in time is not reported. The agent's problems then show the cause. */
export async function findSharedNames(
  agent: AgentClient,
  services: readonly Pick<NodeService, 'Service' | 'Tags' | 'Meta'>[],
): Promise<readonly Finding[]> {
  const comparable = services.filter((service) => {
    const { project, volumes } = readServiceMeta(service.Meta);
    return (project ?? volumes ?? ecsClusterOf(service.Meta) ?? routerOf(service)) !== undefined;
  });
  // Only DNS labels are looked up, because another name from a label, such as `../x`, could select another endpoint.
  const names = [...new Set(comparable.flatMap(calledNamesOf))].filter((name) => /^[\w-]+$/.test(name));
  if (names.length === 0) return [];
  const request = { query: { stale: '' }, signal: AbortSignal.timeout(timeoutMs) };
  const limiter = new ConcurrencyLimiter(concurrentMax);
  const lookUp = (name: string): Promise<readonly CheckServiceNode[]> =>
    limiter.run(() => agent.json<CheckServiceNode[]>('GET', `/v1/health/service/${name}`, request)).catch(() => []);
  const instances = (await Promise.all(names.slice(0, namesMax).map(lookUp))).flat();
  return [...sharedNameFindings(instances), ...separateVolumeFindings(instances)];
}
