/** Repeats the registrator's warnings about this host's containers, such as that of a private port that is published. */
import type { AgentClient } from '../../api-client/index.ts';
import { type Finding, misconfigurationFinding } from '../../views/index.ts';
import { fetchHost } from '../host-view/index.ts';

/** The maximum number of containers that are reported. `ps` shows all of them. */
const containersMax = 20;

/** An agent that cannot be read gives no findings. Its problems then show the cause. */
export async function findMisconfiguredContainers(
  agent: AgentClient,
): Promise<readonly Pick<Finding, 'cause' | 'remedy'>[]> {
  const host = await fetchHost(agent).catch(() => undefined);
  if (host === undefined) return [];
  return host.containers
    .filter(({ startedAt }) => startedAt !== '')
    .flatMap((container) => misconfigurationFinding(host.name, container) ?? [])
    .slice(0, containersMax)
    .map(({ cause, remedy, command }) => ({ cause, remedy: `${remedy} ${command}` }));
}
