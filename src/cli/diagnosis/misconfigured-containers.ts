/** Repeats the registrator's warnings about this host's containers, such as that of a private port that is published. */
import { sharedNameNotePrefix } from '../../base/lib/index.ts';
import type { ReportedContainer } from '../../base/model/index.ts';
import { type Finding, formatList, misconfigurationFinding } from '../../views/index.ts';
import type { Host } from '../host-view/index.ts';

/** The maximum number of containers that are reported. `ps` shows all of them. */
const containersMax = 20;

/** With `mergesSharedNames`, the containers that are only warned of the same shared name get one finding together. */
export function findMisconfiguredContainers(host: Host, { mergesSharedNames = false } = {}): readonly Finding[] {
  const started = host.containers.filter(({ startedAt }) => startedAt !== '');
  const groups = Map.groupBy(
    started,
    (container) => (mergesSharedNames ? sharedNamesOf(container) : undefined) ?? container,
  );
  return [...groups.values()]
    .flatMap(([first, ...others]) => {
      const finding = misconfigurationFinding(host.name, first!);
      if (finding === undefined || others.length === 0) return finding ?? [];
      const names = formatList(others.map(({ name }) => name));
      return { ...finding, cause: `${finding.cause} The same applies to ${names}.` };
    })
    .slice(0, containersMax);
}

/** Returns a key for the shared names of a container, or undefined if it has no warning or one of another kind. */
function sharedNamesOf({ warnings = [], services }: ReportedContainer): string | undefined {
  const names = warnings.map((text) => services.find(({ name }) => text.startsWith(sharedNameNotePrefix(name)))?.name);
  return names.length === 0 || names.includes(undefined) ? undefined : JSON.stringify(names);
}
