/** Finds the containers that have joined another one's network namespace. */
import type { ContainerInspect, ContainerSummary } from '../../../base/interfaces/index.ts';
import type { BoundedMap } from '../../../base/lib/index.ts';
import { containerName, networkModeOf } from './container-facts.ts';

/**
 * Podman 5 omits the network modes from its list, so its containers are inspected.
 * @param inspect Resolves to undefined if the container has been removed.
 * @param modes Keeps the modes by container ID between calls. They never change.
 */
export async function findJoinedContainers(
  owner: ContainerInspect,
  listed: readonly ContainerSummary[],
  inspect: (id: string) => Promise<ContainerInspect | undefined>,
  modes?: BoundedMap<string>,
): Promise<readonly ContainerInspect[]> {
  const joinedModes = [`container:${owner.Id}`, `container:${containerName(owner)}`];
  const joined: ContainerInspect[] = [];
  for (const { Id, HostConfig } of listed) {
    const mode = HostConfig?.NetworkMode || modes?.get(Id);
    if (Id === owner.Id || (mode !== undefined && !joinedModes.includes(mode))) continue;
    const container = await inspect(Id);
    if (container === undefined) continue;
    modes?.set(Id, networkModeOf(container));
    if (joinedModes.includes(mode ?? networkModeOf(container))) joined.push(container);
  }
  return joined;
}
