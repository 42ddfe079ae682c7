/** Lists the relative paths in the services' `volumes`, and asks what the workstation and the hosts have there. */
import { posix } from 'node:path';
import { groupBy } from '../../views/index.ts';
import { dataDirectoryOf, pathWithin } from '../input/data-names.ts';
import { agentImageOf } from '../input/hosts.ts';
import type { Mount, Project, Service } from '../input/project.ts';
import type { Workstation } from '../input/workstation.ts';
import type { Situation } from '../placement.ts';
import type { PreparationStep } from '../steps/step.ts';

export interface RelativePath {
  /** The path on the workstation, and as the file has it. */
  readonly source: string;
  readonly text: string;
  readonly dataName: string;
  readonly uses: readonly { readonly service: Service; readonly mount: Mount }[];
  readonly isWritable: boolean;
  /** The parts of a writable path that other mounts cover in each of its containers, as with `/app/node_modules`. */
  readonly covered: readonly string[];
}

/** The report refers to a path by its index in this list. A directory comes before the paths within it. */
export function relativePathsOf({ request, workstation, project }: Situation): readonly RelativePath[] {
  if (project.block === undefined || !workstation.hasCurrentScript || request.removal === 'application') return [];
  const all = [...project.services.values()]
    .flatMap((service) => service.mounts.map((mount) => ({ service, mount })))
    .filter(
      ({ mount }) =>
        mount.relativePath !== undefined && mount.section === undefined && (mount.holdsData || mount.isCopied),
    );
  return [...groupBy(all, ({ mount }) => dataNameOf(project, workstation, mount))]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([dataName, uses]) => {
      const { source, relativePath } = uses[0]!.mount;
      const isWritable = uses.some(({ mount }) => mount.holdsData);
      const [first = [], ...others] = uses.map(({ service, mount }) =>
        service.mounts.flatMap(({ target }) => pathWithin(mount.target, target) ?? []),
      );
      const covered = isWritable ? first.filter((part) => others.every((parts) => parts.includes(part))) : [];
      return { source, text: relativePath!, dataName, uses, isWritable, covered };
    });
}

/** Returns a name such as `portolan-data/shop/db`, which stands for the data as the name of a volume does. */
function dataNameOf({ name }: Project, { directories }: Workstation, { source, relativePath = '' }: Mount): string {
  // A path in an included file is relative to that file, so the resolved one decides.
  const candidates = relativePath.startsWith('~') ? [] : directories.map((each) => posix.relative(each, source));
  const [path = relativePath] = candidates.sort((a, b) => a.length - b.length);
  const parts = posix.normalize(path).replace(/^~/, '@home').split('/');
  const inside = parts.map((part) => (part === '..' ? '@parent' : part)).filter((part) => part !== '');
  return posix.join(dataDirectoryOf(name), ...inside);
}

/** Returns where one path lies within another. `..` is not within the project's directory, although its name is. */
export function partOf(outer: RelativePath, inner: RelativePath): string | undefined {
  const part = pathWithin(outer.dataName, inner.dataName);
  return part !== undefined && inner.source.replace(/\/$/, '').endsWith(part) ? part : undefined;
}

/** A writable path within another one is judged by itself. */
export function pathSurveySteps(situation: Situation): readonly PreparationStep[] {
  const paths = relativePathsOf(situation);
  if (paths.length === 0) return [];
  const writable = paths.filter(({ isWritable }) => isWritable);
  return [
    ...paths.map((path, index): PreparationStep => {
      const parts = [...path.covered, ...writable.flatMap((inner) => partOf(path, inner) ?? [])];
      return ['inspect_path', '-', index, path.source, ...parts];
    }),
    ...situation.hosts.map((host): PreparationStep => [
      'list_data',
      host.name,
      agentImageOf(host),
      ...paths.map(({ dataName }) => dataName),
    ]),
  ];
}
