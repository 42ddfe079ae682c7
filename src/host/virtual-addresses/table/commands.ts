/** Writes the nft commands that replace the table or change its elements. */
import type { Element } from './elements.ts';
import { declarationOf, type SetName, table } from './ruleset.ts';
import type { Changes } from './table-content.ts';

/** Deleting a table that does not exist is an error, so it is created first. */
export const deleteCommands = (name: string): readonly string[] => [`add table ${name}`, `delete table ${name}`];

/** @param connections the counters to keep, by virtual address. */
export function replaceCommands(
  ruleset: string,
  elements: readonly Element[],
  connections: ReadonlyMap<string, number> = new Map(),
): readonly string[] {
  const withCounter = (element: Element): string => {
    const packets = element.set === 'names' ? (connections.get(element.key) ?? 0) : 0;
    return packets > 0 ? `${element.key} counter packets ${packets} bytes 0` : elementText(element);
  };
  return [...deleteCommands(table), ruleset, ...elementCommands('add', elements, withCounter)];
}

/** @param flushed the sets that are emptied first. */
export function changeCommands(
  ruleset: string,
  { removed, added }: Changes,
  flushed: readonly SetName[],
): readonly string[] {
  const used = new Set([...flushed, ...[...removed, ...added].map(({ set }) => set)]);
  return [
    ...[...used].map((set) => declarationOf(set, ruleset)),
    ...flushed.map((set) => `flush set ${table} ${set}`),
    ...elementCommands('delete', removed, ({ key }) => key),
    ...elementCommands('add', added, elementText),
  ];
}

const elementText = ({ key, value }: Element): string => (value === undefined ? key : `${key} : ${value}`);

function elementCommands(
  verb: 'add' | 'delete',
  elements: readonly Element[],
  textOf: (element: Element) => string,
): readonly string[] {
  const bySet = new Map<SetName, Set<string>>();
  for (const element of elements) bySet.set(element.set, (bySet.get(element.set) ?? new Set()).add(textOf(element)));
  return [...bySet].map(([set, texts]) => `${verb} element ${table} ${set} { ${[...texts].join(', ')} }`);
}
