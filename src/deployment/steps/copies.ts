/** Plans how each host gets the copies that it lacks, and loses those that it no longer needs. */
import { groupBy } from '../../views/index.ts';
import { copiedMountsOf, type Copies, copyDirectoryOf, mountedCopiesOf } from '../decisions/paths/copies.ts';
import type { Placement } from '../decisions/placement/placement.ts';
import type { Site } from '../decisions/placement/sites.ts';
import { pathWithin } from '../input/data-names.ts';
import { agentImageOf } from '../input/hosts.ts';
import type { Mount, Project } from '../input/project.ts';
import type { Situation } from '../input/situation.ts';
import type { Step } from '../script/step.ts';

/** Returns the steps that give each host the copies that it lacks, and their rows in the plan. */
export function copyingOf(
  project: Project,
  placements: readonly Placement[],
  copies: Copies,
): { steps: readonly Step[]; rows: readonly (readonly string[])[] } {
  const targets = placements.flatMap((each) => each.targets);
  const missing = [...groupBy(targets, ({ host }) => host.name).values()].flatMap((sites) => {
    const { host } = sites[0]!;
    return [...groupBy(copiedMountsOf(sites), ({ source }) => copies.get(source)!.digest)]
      .filter(([digest]) => !host.copies!.names.includes(digest))
      .map(([digest, mounts]) => ({ host, digest, mounts, source: mounts[0]!.source }));
  });
  return {
    steps: missing.map(({ host, digest, mounts, source }) => [
      'copy_file',
      host.name,
      agentImageOf(host),
      copyDirectoryOf(host, project.name),
      digest,
      source,
      ...(mounts[0]!.omitted ?? []),
    ]),
    rows: missing.flatMap(({ host, mounts, source }) =>
      [...new Set(mounts.map(({ relativePath }) => relativePath!))].map((path) => [
        path,
        host.name,
        String(copies.get(source)!.bytes),
      ]),
    ),
  };
}

/** Returns the steps that give the copies of these sites a place for each mount within them. */
export function mountPointSteps(sites: readonly Site[], copies: Copies): readonly Step[] {
  return sites.flatMap(({ host, service: { project, mounts } }): Step[] => {
    const isFile = ({ type, isFile: known, section, source }: Mount): boolean =>
      known ?? (type === 'bind' && (section !== undefined || /\.\w{2,}$/.test(source)));
    const paths = mounts.flatMap((outer) =>
      (outer.isCopied ? mounts : []).flatMap((inner) => {
        const part = pathWithin(outer.target, inner.target);
        return part === undefined ? [] : `${copies.get(outer.source)!.digest}/${part}${isFile(inner) ? '' : '/'}`;
      }),
    );
    return paths.length > 0
      ? [['create_mount_points', host.name, agentImageOf(host), copyDirectoryOf(host, project), ...paths]]
      : [];
  });
}

/** These steps follow a successful deployment, so the previous files remain until no container can return to them. */
export function cleaningSteps({ project, hosts }: Situation): readonly Step[] {
  return hosts.flatMap((host): Step[] => {
    const mounted = mountedCopiesOf(host, project.name);
    const unused = host.copies?.names.filter((name) => !mounted.includes(name)) ?? [];
    if (unused.length === 0) return [];
    return [['remove_copies', host.name, agentImageOf(host), copyDirectoryOf(host, project.name), ...unused]];
  });
}
