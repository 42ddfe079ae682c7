/** Decides which files of the workstation are copied, and where a host keeps them. */
import type { ContainerMount, Host } from '../../input/hosts.ts';
import type { Mount } from '../../input/project.ts';
import { type Report, ReportError } from '../../input/report.ts';
import type { Situation } from '../../input/situation.ts';
import type { Placement } from '../placement/placement.ts';
import type { ServiceOnHost } from '../placement/service-on-host.ts';

/**
 * The directory of the copies, within that of Docker's data. deploy/workstation/application/files.sh has the same name.
 */
const directoryName = 'portolan-files';

/** A file or a directory of the workstation. */
interface Copy {
  readonly digest: string;
  readonly bytes: number;
  readonly relativePath: string;
  /** Whether fewer users can read the deployed copy than the original. */
  readonly hasStricterModes: boolean;
}

/** The keys are the paths on the workstation. */
export type Copies = ReadonlyMap<string, Copy>;

const copiedMountsOf = (onHosts: readonly ServiceOnHost[]): readonly Mount[] =>
  onHosts.flatMap(({ service }) => service.mounts).filter(({ isCopied }) => isCopied);

/** The report refers to a path by its index in this list, because a heading cannot hold every path. */
export function copiedSourcesOf(placements: readonly Placement[]): readonly Mount[] {
  const mounts = copiedMountsOf(placements.flatMap(({ targets }) => targets));
  return [...Map.groupBy(mounts, ({ source }) => source).values()].map((all) => all[0]!);
}

export const isCopy = ({ source }: ContainerMount): boolean => source.includes(`/${directoryName}/`);

/**
 * A copy that differs only by a umask stays as it is deployed. A new copy gets the modes of Git if that tracks it, and
 * otherwise the workstation's.
 */
export function readCopies(report: Report, situation: Situation, placements: readonly Placement[]): Copies {
  const { request, project, hosts } = situation;
  const mounted = new Set(hosts.flatMap((host) => mountedCopiesOf(host, project.name)));
  return new Map(
    copiedSourcesOf(placements).map(({ source, relativePath }, index) => {
      const [, own = '', bytes, state, ...variants] = report.find('file', String(index))?.words ?? [];
      if (![own, ...variants].every((each) => /^[0-9a-f]{32}$/.test(each)))
        throw new ReportError('The report lacks the digest of a file.');
      const preferred = state === 'tracked' ? variants[0]! : own;
      const accepted = state === 'tracked' && request.forcesRecreation ? [preferred] : [preferred, own, ...variants];
      const digest = accepted.find((each) => mounted.has(each)) ?? preferred;
      const hasStricterModes = variants.indexOf(digest) > variants.indexOf(own);
      return [source, { digest, bytes: Number(bytes), relativePath: relativePath!, hasStricterModes }];
    }),
  );
}

export const copyDirectoryOf = ({ copies }: Host, project: string): string =>
  `${copies!.root}/${directoryName}/${project}`;

export const copyPathOf = (host: Host, project: string, { digest }: Copy): string =>
  `${copyDirectoryOf(host, project)}/${digest}`;

/** Returns the names of the project's copies that a container mounts. */
export function mountedCopiesOf({ containers }: Host, project: string): readonly string[] {
  return containers
    .flatMap(({ mounts }) => mounts)
    .flatMap(({ source }) => source.split(`/${directoryName}/${project}/`)[1] ?? []);
}

/** Returns the copies that each host lacks, with the mounts that need them. */
export function missingCopiesOf(
  placements: readonly Placement[],
  copies: Copies,
): readonly { readonly host: Host; readonly copy: Copy; readonly mounts: readonly Mount[] }[] {
  const targets = placements.flatMap((each) => each.targets);
  return [...Map.groupBy(targets, ({ host }) => host.name).values()].flatMap((onHosts) => {
    const { host } = onHosts[0]!;
    return [...Map.groupBy(copiedMountsOf(onHosts), ({ source }) => copies.get(source)!.digest)]
      .filter(([digest]) => !host.copies!.names.includes(digest))
      .map(([, mounts]) => ({ host, copy: copies.get(mounts[0]!.source)!, mounts }));
  });
}
