/** Decides which files of the workstation are copied to each host, and which copies are removed. */
import { groupBy } from '../../views/index.ts';
import { agentImageOf, type Host } from '../input/hosts.ts';
import type { Mount, Project } from '../input/project.ts';
import { type Report, ReportError } from '../input/report.ts';
import type { Placement, Site, Situation } from '../placement.ts';
import type { PreparationStep, Step } from '../steps/step.ts';

/** The directory of the copies, within that of Docker's data. deploy/application/files.sh has the same name. */
const directoryName = 'portolan-files';
/** The limits of one file or directory, in MiB and in entries. Each deployment reads all of it, and images suit more. */
const mebibytesMax = 64;
const entriesMax = 10_000;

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
  return sourcesOf(placements).map(({ source }, index) => [
    'describe_file',
    '-',
    index,
    source,
    mebibytesMax,
    entriesMax,
  ]);
}

export function readCopies(report: Report, placements: readonly Placement[]): Copies {
  return new Map(
    sourcesOf(placements).map(({ source }, index) => {
      const [, digest = '', bytes] = report.find('file', String(index))?.words ?? [];
      if (!/^[0-9a-f]{32}$/.test(digest)) throw new ReportError('The report lacks the digest of a file.');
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
    steps: missing.map(({ host, digest, source }) => [
      'copy_file',
      host.name,
      agentImageOf(host),
      directoryOf(host, project.name),
      digest,
      source,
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

/** These steps follow a successful deployment, so the previous files remain until no container can return to them. */
export function cleaningSteps({ project, hosts }: Situation): readonly Step[] {
  return hosts.flatMap((host): Step[] => {
    const mounted = mountedCopiesOf(host, project.name);
    const unused = host.copies?.names.filter((name) => !mounted.includes(name)) ?? [];
    if (unused.length === 0) return [];
    return [['remove_copies', host.name, agentImageOf(host), directoryOf(host, project.name), ...unused]];
  });
}
