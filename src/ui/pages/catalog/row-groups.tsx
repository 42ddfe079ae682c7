/** Divides the rows of a table into groups with headings. */
import type { ComponentChildren, JSX } from 'preact';
import { Row } from '../../components/split-table.tsx';
import type { HeldRow } from './stable-row-order.ts';

/** The height of a heading, in px. */
export const headingPx = 33;

export interface Heading<T> {
  readonly key: string;
  readonly name: string;
  readonly first: T;
  /** The items of the group that still exist. */
  readonly items: T[];
}

export interface RowGroups<T> {
  readonly nameOf: (item: T) => string;
  readonly heading: (heading: Heading<T>, rowIndex: number) => JSX.Element;
}

/** Inserts a heading wherever the group changes. Rows at the top whose group is "" need none. */
export function withHeadings<T>(
  rows: readonly HeldRow<T>[],
  nameOf: (item: T) => string,
): readonly (Heading<T> | HeldRow<T>)[] {
  const entries: (Heading<T> | HeldRow<T>)[] = [];
  let heading: Heading<T> | undefined;
  for (const row of rows) {
    const name = nameOf(row.item);
    if (name !== (heading?.name ?? '')) {
      heading = { key: `heading ${row.key}`, name, first: row.item, items: [] };
      entries.push(heading);
    }
    if (!row.isRemoved) heading?.items.push(row.item);
    entries.push(row);
  }
  return entries;
}

export function HeadingRow(props: {
  readonly title: string;
  readonly index?: number;
  readonly children: ComponentChildren;
}): JSX.Element {
  const { title, index, children } = props;
  return (
    <Row
      kind="group"
      index={index}
      cells={[
        { place: 'source', children: <h2 title={title}>{title}</h2> },
        { place: 'port' },
        { place: 'name wide last', children: <small>{children}</small> },
      ]}
    />
  );
}
