/** Decides which files of the workstation are copied to each host, and which copies are removed. */
import { groupBy } from '../../views/index.ts';
import { pathWithin } from '../input/data-names.ts';
import { agentImageOf, type ContainerMount, type Host } from '../input/hosts.ts';
import type { Mount, Project } from '../input/project.ts';
import { type Report, ReportError } from '../input/report.ts';
import type { Placement, Site, Situation } from '../placement.ts';
import type { PreparationStep, Step } from '../steps/step.ts';

/** The directory of the copies, within that of Docker's data. deploy/application/files.sh has the same name. */
const directoryName = 'portolan-files';
/** The limits of one file or directory, in MiB and in entries. Each deployment reads all of it, and images suit more. */
const mebibytesMax = 64;
export const entriesMax = 10_000;

/** A file or a directory of the workstation. */
interface Copy {
  readonly digest: string;
  readonly bytes: number;
}

/** The keys are the paths on the workstation. */
export type Copies = ReadonlyMap<string, Copy>;

const copiedMountsOf = (sites: readonly Site[]): readonly Mount[] =>
  sites.flatMap(({ service }) => service.mounts).filter(({ isCopied }) => isCopied);

/** The report refers to a path by its index in this list, because a heading cannot hold every path. */
function sourcesOf(placements: readonly Placement[]): readonly Mount[] {
  const mounts = copiedMountsOf(placements.flatMap(({ targets }) => targets));
  return [...groupBy(mounts, ({ source }) => source).values()].map((all) => all[0]!);
}

export function describingSteps(placements: readonly Placement[]): readonly PreparationStep[] {
  return sourcesOf(placements).map(({ source, omitted = [] }, index) => [
    'describe_file',
    '-',
    index,
    source,
    mebibytesMax,
    entriesMax,
    ...omitted,
  ]);
}

export const isCopy = ({ source }: ContainerMount): boolean => source.includes(`/${directoryName}/`);

/**
 * A copy that differs only by a umask stays as it is deployed. A new copy gets the modes of Git if that tracks it, and
 * otherwise the workstation's.
 */
export function readCopies(report: Report, situation: Situation, placements: readonly Placement[]): Copies {
  const { request, project, hosts, warnings } = situation;
  const mounted = new Set(hosts.flatMap((host) => mountedCopiesOf(host, project.name)));
  return new Map(
    sourcesOf(placements).map(({ source, relativePath }, index) => {
      const [, own = '', bytes, state, ...variants] = report.find('file', String(index))?.words ?? [];
      if (![own, ...variants].every((each) => /^[0-9a-f]{32}$/.test(each)))
        throw new ReportError('The report lacks the digest of a file.');
      const preferred = state === 'tracked' ? variants[0]! : own;
      const accepted = state === 'tracked' && request.forcesRecreation ? [preferred] : [preferred, own, ...variants];
      const digest = accepted.find((each) => mounted.has(each)) ?? preferred;
      if (variants.indexOf(digest) > variants.indexOf(own)) {
        warnings.push(
          `The copy of ${relativePath} keeps its modes, with which fewer users can read it than here. To apply yours, roll its service out with --force-recreate.`,
        );
      }
      return [source, { digest, bytes: Number(bytes) }];
    }),
  );
}

const directoryOf = ({ copies }: Host, project: string): string => `${copies!.root}/${directoryName}/${project}`;

export const copyPathOf = (host: Host, project: string, { digest }: Copy): string =>
  `${directoryOf(host, project)}/${digest}`;

/** Returns the names of the project's copies that a container mounts. */
function mountedCopiesOf({ containers }: Host, project: string): readonly string[] {
  return containers
    .flatMap(({ mounts }) => mounts)
    .flatMap(({ source }) => source.split(`/${directoryName}/${project}/`)[1] ?? []);
}

/** A failed deployment may have left a copy on any host, and a file may have lost its block since. */
export function listingSteps({ request, project, hosts }: Situation): readonly PreparationStep[] {
  const mayHaveCopies = (host: Host): boolean =>
    project.block !== undefined || request.removal === 'application' || mountedCopiesOf(host, project.name).length > 0;
  return hosts.filter(mayHaveCopies).map((host) => ['list_copies', host.name, agentImageOf(host)]);
}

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
      directoryOf(host, project.name),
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
      ? [['create_mount_points', host.name, agentImageOf(host), directoryOf(host, project), ...paths]]
      : [];
  });
}

/** These steps follow a successful deployment, so the previous files remain until no container can return to them. */
export function cleaningSteps({ project, hosts }: Situation): readonly Step[] {
  return hosts.flatMap((host): Step[] => {
    const mounted = mountedCopiesOf(host, project.name);
    const unused = host.copies?.names.filter((name) => !mounted.includes(name)) ?? [];
    if (unused.length === 0) return [];
    return [['remove_copies', host.name, agentImageOf(host), directoryOf(host, project.name), ...unused]];
  });
}
