/** A virtually scrolled table whose rows keep their order while the pointer or the focus is inside it. */
import type { ComponentChildren, JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import { nameWidthPx } from '../../components/name-width.ts';
import { type Cell, SplitTable } from '../../components/split-table.tsx';
import { headingPx, type RowGroups, withHeadings } from './row-groups.tsx';
import type { HeldRow } from './stable-row-order.ts';
import { useHeldRows } from './use-stable-rows.ts';
import { twoLineRowPx, VirtualRows } from './shared-row-components.tsx';

export function HeldTable<T>(props: {
  readonly kind: string;
  readonly label: string;
  readonly head: readonly Cell[];
  readonly items: readonly T[];
  /** All items, including those that the filter hides. */
  readonly unfiltered?: readonly T[];
  readonly keyOf: (item: T) => string;
  /** Returns the name in the first column, and the note below it if there is one. */
  readonly namesOf: (item: T) => readonly [name: string, note?: string];
  /** The height of a row, in px. The default fits two lines. */
  readonly rowPx?: number;
  /** The content to show if there are no rows. */
  readonly empty?: ComponentChildren;
  readonly groups?: RowGroups<T> | undefined;
  readonly children: (row: HeldRow<T>, rowIndex: number) => JSX.Element;
}): JSX.Element {
  const { rowPx = twoLineRowPx, groups } = props;
  const { rows, containerProps } = useHeldRows(props.items, props.keyOf, props.unfiltered);
  const entries = useMemo(() => (groups ? withHeadings(rows, groups.nameOf) : rows), [rows, groups]);
  const heights = useMemo(() => entries.map((entry) => ('items' in entry ? headingPx : rowPx)), [entries, rowPx]);
  const all = props.unfiltered ?? props.items;
  const widthPx = useMemo(() => {
    const texts = all.map(props.namesOf);
    return nameWidthPx(
      texts.map(([name]) => name),
      texts.map(([, note = '']) => note),
    );
  }, [all]);
  return (
    <div class="held" {...containerProps}>
      <SplitTable
        kind={`named ${props.kind}`}
        nameWidthPx={widthPx}
        label={props.label}
        count={entries.length + 1}
        head={props.head}
      >
        <VirtualRows rows={entries} heights={heights}>
          {(entry, index) => ('items' in entry ? groups!.heading(entry, index) : props.children(entry, index))}
        </VirtualRows>
        {rows.length === 0 && props.empty}
      </SplitTable>
    </div>
  );
}
