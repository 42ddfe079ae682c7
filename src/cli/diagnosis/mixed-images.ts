/** Examines the names of this host's services for instances of other images, on all hosts. */
import type { AgentClient } from '../../api-client/index.ts';
import { baseNameOf, type NodeService } from '../../base/model/index.ts';
import { calledNamesOf, type Finding, findingsOf } from '../../views/index.ts';
import { fetchName } from '../cluster-view/index.ts';

/** The time limit for the list of services, in ms. It is short, because `doctor` must stay useful while the servers are down. */
const timeoutMs = 2_000;
/** The maximum number of names to examine. `doctor -cluster` examines all of them. */
const namesMax = 8;

/** A name that cannot be looked up is not reported. The agent's problems then show the cause. */
export async function findMixedImages(
  agent: AgentClient,
  services: readonly Pick<NodeService, 'Service' | 'Meta'>[],
): Promise<readonly Finding[]> {
  if (services.length === 0) return [];
  const catalog = await agent
    .json<object>('GET', '/v1/catalog/services', { query: { stale: true }, timeoutMs })
    .catch(() => ({}));
  const exact = new Set(Object.keys(catalog).map((name) => name.toLowerCase()));
  const bases = new Set([...exact].map(baseNameOf));
  const names = [...new Set(services.flatMap(calledNamesOf))].filter((name) => exact.has(name) && bases.has(name));
  const examine = async (name: string): Promise<readonly Finding[]> => {
    const { instances, reports } = await fetchName(agent, name, {});
    return findingsOf(instances, reports, Date.now()).filter(({ code }) => code === 'name_covers_other_image');
  };
  return (await Promise.all(names.slice(0, namesMax).map((name) => examine(name).catch(() => [])))).flat();
}
