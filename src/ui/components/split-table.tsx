/**
 * The table component for lists, which a vertical divider splits in two. The left side has the name of each item, the
 * icon on the divider shows its state, and the right side has the details.
 */
import type { ComponentChildren, JSX } from 'preact';

export interface Cell {
  /** The CSS classes: `source` and `port` left of the divider, then `name`, `addr` and `health` or `more`. */
  readonly place: string;
  readonly children?: ComponentChildren;
}

export function Row(props: {
  readonly cells: readonly Cell[];
  readonly on?: boolean | undefined;
  readonly kind?: string;
  readonly index?: number | undefined;
}): JSX.Element {
  const { cells, on = false, kind = '', index } = props;
  return (
    <div
      role="row"
      class={`row ${kind}${on ? ' on' : ''}`}
      aria-current={on ? 'true' : undefined}
      aria-rowindex={index}
    >
      {cells.map(({ place: className, children }) => (
        <div key={className} role={kind === 'head' ? 'columnheader' : 'cell'} class={className}>
          {children}
        </div>
      ))}
    </div>
  );
}

export function SplitTable(props: {
  readonly kind: string;
  readonly label: string;
  readonly head: readonly Cell[];
  readonly count?: number;
  /** The width that the names in the first column need, in px. */
  readonly nameWidthPx?: number;
  readonly children: ComponentChildren;
}): JSX.Element {
  return (
    <div
      class={`split-table ${props.kind}`}
      style={{ '--name-width': `${props.nameWidthPx ?? 0}px` }}
      role="table"
      aria-label={props.label}
      aria-rowcount={props.count}
    >
      <Row kind="head" cells={props.head} />
      {props.children}
      <div class="row open" aria-hidden="true">
        <div class="source" />
        <div class="port" />
        <div class="name wide" />
      </div>
    </div>
  );
}
