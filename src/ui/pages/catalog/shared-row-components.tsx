/** Table row components that several catalog pages share. */
import type { ComponentChildren, JSX } from 'preact';
import { Empty } from '../../components/data-states.tsx';
import { Row } from '../../components/split-table.tsx';
import { useVirtualList } from '../../components/virtual-list.ts';
import { urlWith } from './filter-bar.tsx';

/** A row whose content spans the right side of the table. */
export function WideRow({ children }: { readonly children: ComponentChildren }): JSX.Element {
  return <Row cells={[{ place: 'source' }, { place: 'port' }, { place: 'name wide last', children }]} />;
}

/**
 * Shows that no row matches the filter.
 * @param what The plural noun for the listed items, such as `services`.
 */
export function NoMatchRow({ what }: { readonly what: string }): JSX.Element {
  return (
    <WideRow>
      <Empty title={`No ${what} match the filter.`}>
        <a href={urlWith({ filter: '', state: '' })}>Show all</a>
      </Empty>
    </WideRow>
  );
}

/** Renders only the rows near the viewport. @param props.heights The height of each row, in px. */
export function VirtualRows<T>(props: {
  readonly rows: readonly T[];
  readonly heights: readonly number[];
  /** Renders one row. `rowIndex` is the value for `aria-rowindex`, in which the header is row 1. */
  readonly children: (row: T, rowIndex: number) => JSX.Element;
}): JSX.Element {
  const { first, last, above, below, ref } = useVirtualList(props.heights);
  return (
    <>
      <div ref={ref} class="rest" role="presentation" style={{ height: `${above}px` }} />
      {props.rows.slice(first, last).map((row, index) => props.children(row, first + index + 2))}
      <div class="rest" role="presentation" style={{ height: `${below}px` }} />
    </>
  );
}

/** The height of a row with two lines, in px. */
export const twoLineRowPx = 46;
