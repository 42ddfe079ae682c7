/** Plans the creation of the data on its hosts, and shows what becomes of each writable relative path. */
import { groupBy } from '../../views/index.ts';
import { agentImageOf, type Host } from '../input/hosts.ts';
import type { Mount } from '../input/project.ts';
import type { Placement } from '../placement.ts';
import type { Step } from '../steps/step.ts';

interface Use {
  readonly host: Host;
  readonly mount: Mount;
}

export const dataPathOf = ({ dataRoot }: Host, { source }: Mount): string => `${dataRoot}/${source}`;

/** Returns one use for each path and host. A directory comes before the paths within it. */
function usesOf(placements: readonly Placement[]): readonly Use[] {
  const all = placements
    .flatMap(({ targets }) => targets)
    .flatMap(({ host, service }) => service.mounts.map((mount) => ({ host, mount })))
    .filter(({ mount }) => mount.data !== undefined || mount.wasWritable || mount.existing);
  return [...groupBy(all, ({ host, mount }) => `${mount.source}\0${host.name}`)]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, uses]) => uses[0]!);
}

export function dataSteps(placements: readonly Placement[]): readonly Step[] {
  return usesOf(placements).flatMap(({ host, mount: { source, data } }): Step[] =>
    data === undefined || host.volumes.has(source)
      ? []
      : [['create_data', host.name, agentImageOf(host), host.dataRoot!, source, data.template]],
  );
}

export function linkSteps(placements: readonly Placement[]): readonly Step[] {
  return usesOf(placements).flatMap(({ host, mount: { source, existing } }): Step[] =>
    existing?.linkName === undefined || host.dataRoot === undefined || host.volumes.has(existing.linkName)
      ? []
      : [['link_data', host.name, agentImageOf(host), host.dataRoot, existing.linkName, source]],
  );
}

export function pathRows(placements: readonly Placement[]): readonly (readonly string[])[] {
  return usesOf(placements).map((use) => [use.mount.relativePath!, use.host.name, describe(use)]);
}

function describe({ host, mount }: Use): string {
  if (mount.isCopied) return 'a read-only copy, because Git tracks it';
  if (mount.existing) return `${mount.source}, which "docker compose up" has mounted`;
  return `${host.volumes.has(mount.source) ? 'data' : 'new, empty data'} in ${dataPathOf(host, mount)}`;
}
