/** Plans the creation of the data on its hosts, and the links to what they already have. */
import type { Placement } from '../decisions/placement/placement.ts';
import { pathWithin } from '../input/data-names.ts';
import { agentImageOf, type Host, linkedPathOf } from '../input/hosts.ts';
import type { Mount } from '../input/project.ts';
import type { Step } from '../script/step.ts';

interface Use {
  readonly host: Host;
  readonly mount: Mount;
}

/** Returns one use for each path and host. A directory comes before the paths within it. */
function usesOf(placements: readonly Placement[]): readonly Use[] {
  const all = placements
    .flatMap(({ targets }) => targets)
    .flatMap(({ host, service }) => service.mounts.map((mount) => ({ host, mount })))
    .filter(({ mount }) => mount.data !== undefined || mount.existing);
  return [...Map.groupBy(all, ({ host, mount }) => `${mount.source}\0${host.name}`)]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, uses]) => uses[0]!);
}

export function dataSteps(placements: readonly Placement[]): readonly Step[] {
  return usesOf(placements).flatMap(({ host, mount: { source, data } }): Step[] => {
    if (data === undefined || host.volumes.has(source)) return [];
    const operands = [host.name, agentImageOf(host), host.dataRoot!, source, data.template] as const;
    const existingParts = [...host.volumes].flatMap((name) => pathWithin(source, name) ?? []);
    return [data.isSeeded ? ['seed_data', ...operands, ...existingParts] : ['create_data', ...operands]];
  });
}

export function linkSteps(placements: readonly Placement[]): readonly Step[] {
  return usesOf(placements).flatMap(({ host, mount: { source, existing } }): Step[] =>
    existing?.linkName === undefined ||
    host.dataRoot === undefined ||
    host.volumes.has(existing.linkName) ||
    linkedPathOf(host, existing.linkName) !== undefined
      ? []
      : [['link_data', host.name, agentImageOf(host), host.dataRoot, existing.linkName, source]],
  );
}
