/**
 * Renders a list as a split table, which is a table with a vertical divider. Each row has its name before the divider, a
 * status glyph on it, and the other columns after it. The functions are pure.
 */
import { isHealthy, type State } from '../../views/index.ts';
import { widthOf, wrapText } from '../text-formatting.ts';
import type { Glyphs } from './glyphs.ts';
import { styleOf } from './row-field-formatting.ts';
import { truncate, truncateLine, type Line, type Span, printable, styled, styledCause } from './styled-text.ts';

/** The minimum width of a column that is shrunk to fit, in cells. */
const columnWidthMin = 12;
/** The minimum width, in cells, that is reserved for the `tail` column at the end of each row. */
const tailMin = 24;
const gap = 2;

export interface RenderOptions {
  readonly glyphs: Glyphs;
  /** The terminal width in cells, or Infinity for no limit. */
  readonly width: number;
  readonly nowMs: number;
  /** The range of items to draw, with an exclusive end. The other items still affect the column widths. */
  readonly range?: readonly [number, number];
}

export interface Column<T> {
  readonly head: string;
  readonly text: (item: T) => string;
  /** When the column shrinks if the table is too wide. Names shrink last. Without a value, it keeps its width. */
  readonly shrinks?: 'first' | 'last';
  /** Whether the cell's first word is the row's state. That word is coloured if it reports a problem. */
  readonly isHealth?: boolean;
}

export interface Columns<T> {
  readonly left: readonly Column<T>[];
  readonly right: readonly Column<T>[];
  /** An optional final column that fills the remaining terminal width. */
  readonly tail?: Column<T>;
  readonly stateOf: (item: T) => State;
  /** Returns text that replaces all columns right of the divider in this row, or undefined to keep the columns. */
  readonly rightOverride?: (item: T) => string | undefined;
  /**
   * Returns the text of an extra line below the row, or "" for none. It is aligned with the second column right of the
   * divider.
   */
  readonly secondLine?: (item: T) => string;
  /** Returns a further line that is aligned like `secondLine`, or "" for none. */
  readonly note?: (item: T) => string;
  /** Returns a warning that is shown in full width below the row, or "" for none. */
  readonly warning?: (item: T) => string;
}

interface SplitTableRow {
  /** The index of the row's item, or -1 for the footer row. */
  readonly itemIndex: number;
  readonly line: Line;
}

export interface SplitTable {
  readonly head: Line;
  readonly rows: readonly SplitTableRow[];
  /** The zero-based cell position of the divider. */
  readonly dividerColumn: number;
}

/**
 * Renders the heading and the rows of a split table.
 * @param footer The text of a footer row, or "" for none.
 */
export function drawSplitTable<T>(
  items: readonly T[],
  layout: Columns<T>,
  footer: string,
  renderOptions: RenderOptions,
): SplitTable {
  const { glyphs, width, range: [from, to] = [0, items.length] } = renderOptions;
  const { left, right, tail, stateOf, rightOverride, secondLine, note, warning } = layout;
  const columns = [...left, ...right];
  const overrides = items.map((item) => rightOverride?.(item));
  const texts = items.map((item) => columns.map(({ text }) => printable(text(item))));
  const widths = columns.map(({ head }, index) => {
    const measuredCells = texts.filter((_, at) => index < left.length || overrides[at] === undefined);
    return measuredCells.reduce((most, cells) => Math.max(most, widthOf(cells[index]!)), head.length);
  });
  // The width that holds no text: a gap for each column, and two cells for the divider with its status glyph.
  const spacing = gap * columns.length + 2;
  fit(columns, widths, width - spacing, tail === undefined ? 0 : gap + tailMin);

  const leftSpans = (cells: readonly string[]): Span[] =>
    left.flatMap((_, index) => {
      const text = truncate(cells[index] ?? '', widths[index]!, glyphs.ellipsis);
      return [styled(' '.repeat(gap)), styled(text), styled(' '.repeat(widths[index]! - widthOf(text)))];
    });
  const rightSpans = (cells: readonly string[], state: State): Span[] =>
    right.flatMap(({ isHealth }, column) => {
      const index = left.length + column;
      const text = truncate(cells[index] ?? '', widths[index]!, glyphs.ellipsis);
      const isLast = tail === undefined && column === right.length - 1;
      // The last column is not padded, so it can use the full width.
      const space = styled(isLast ? '' : ' '.repeat(gap + widths[index]! - widthOf(text)));
      if (isHealth !== true) return [styled(text), space];
      const [word = ''] = text.split(' ');
      return [styled(word, styleOf(state)), styled(text.slice(word.length)), space];
    });
  const row = (before: Line, state: State, after: Line): Line =>
    truncateLine([...before, styled(` ${glyphs.status[state]} `), ...after], width, glyphs.ellipsis);

  const itemLines = (item: T, itemIndex: number): Line[] => {
    const state = stateOf(item);
    const before = leftSpans(texts[itemIndex]!);
    const override = overrides[itemIndex];
    if (override !== undefined) return [row(before, 'none', [styled(override)])];
    const describe = (text: string): Span => (isHealthy(state) ? styled(text, 'dim') : styledCause(text));
    const tailSpans = tail === undefined ? [] : [describe(tail.text(item))];
    const line = row(before, state, [...rightSpans(texts[itemIndex]!, state), ...tailSpans]);
    const extraLines = [describe(secondLine?.(item) ?? ''), styled(note?.(item) ?? '', 'dim')].filter(
      ({ text }) => text !== '',
    );
    if (extraLines.length === 0) return [line];
    const indent = styled(' '.repeat(widths[left.length]! + gap));
    return [line, ...extraLines.map((span) => row(leftSpans([]), 'none', [indent, span]))];
  };
  const dividerColumn = left.reduce((sum, _, index) => sum + gap + widths[index]!, 1);
  const warningLines = (text = ''): Line[] => {
    if (text === '') return [];
    const indent = ' '.repeat('warning: '.length);
    const textWidth = Math.max(columnWidthMin, width - dividerColumn - widthOf(`${glyphs.status.none} ${indent}`));
    // A warning ends with its correction, so it is wrapped, unless the table is part of a screen that scrolls.
    const [first, ...rest] = renderOptions.range === undefined ? wrapText(printable(text), textWidth) : [text];
    const parts = [
      [styled('warning', 'warning'), styled(`: ${first}`)],
      ...rest.map((part) => [styled(indent + part)]),
    ];
    return parts.map((part) => row(leftSpans([]), 'none', part));
  };

  const rows = items.slice(from, to).flatMap((item, index): SplitTableRow[] => {
    const itemIndex = from + index;
    return [...itemLines(item, itemIndex), ...warningLines(warning?.(item))].map((line) => ({ itemIndex, line }));
  });
  if (footer !== '' && to >= items.length)
    rows.push({ itemIndex: -1, line: row(leftSpans([]), 'none', [styled(footer, 'dim')]) });
  const heads = columns.map(({ head }) => head);
  const head = row(leftSpans(heads), 'none', [...rightSpans(heads, 'none'), styled(tail?.head ?? '')]);
  return { head, rows, dividerColumn };
}

/**
 * Shrinks the widest shrinkable column one cell at a time until the table fits.
 * @param tailWidth The width to leave free. The columns that shrink last do not shrink for it.
 */
function fit(
  columns: readonly Pick<Column<unknown>, 'shrinks'>[],
  widths: number[],
  available: number,
  tailWidth: number,
): void {
  for (const [index, width] of widths.entries()) widths[index] = Math.min(width, Math.max(available, columnWidthMin));
  const shrink = (turn: Column<unknown>['shrinks'], target: number): void => {
    for (let excess = widths.reduce((sum, width) => sum + width, 0) - target; excess > 0; excess--) {
      const shrinkable = widths.map((width, index) => (columns[index]!.shrinks === turn ? width : 0));
      const widest = Math.max(...shrinkable);
      if (widest <= columnWidthMin) return;
      widths[shrinkable.indexOf(widest)]!--;
    }
  };
  shrink('first', available - tailWidth);
  shrink('last', available);
}
