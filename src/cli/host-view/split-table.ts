/**
 * Renders a list as a split table for the terminal. Each row has right-aligned columns, a status glyph on the divider,
 * and left-aligned columns. The functions are pure.
 */
import type { State } from '../../views/index.ts';
import type { Marks } from './glyphs.ts';
import { toneOf } from './host-row.ts';
import { cut, cutLine, type Line, type Piece, printable, say, type Tone, widthOf } from './styled-text.ts';

/** The minimum width of a column that is shrunk to fit, in cells. */
const shrunkMin = 12;
/** The minimum width of the text after the last column, in cells. */
const tailMin = 24;
const gap = 2;

export interface Look {
  readonly marks: Marks;
  /** The terminal width in cells, or Infinity for no limit. */
  readonly width: number;
  readonly nowMs: number;
  /** The range of items to draw, with an exclusive end. The other items still affect the column widths. */
  readonly part?: readonly [number, number];
}

export interface Column<T> {
  readonly head: string;
  readonly text: (item: T) => string;
  /** Whether the column shrinks when the table is too wide. */
  readonly isSoft?: boolean;
  /** Whether the text starts with the state, which is coloured if it is warning or critical. */
  readonly isHealth?: boolean;
}

export interface Columns<T> {
  readonly land: readonly Column<T>[];
  readonly sea: readonly Column<T>[];
  /** A column after the last one that fills the remaining width. */
  readonly tail?: Column<T>;
  readonly stateOf: (item: T) => State;
  /** Text that replaces all columns on the right. */
  readonly instead?: (item: T) => string | undefined;
  /** Text for an extra line, aligned with the second column on the right. */
  readonly below?: (item: T) => string;
}

export interface CoastRow {
  /** The index of the row's item, or -1 for the footer row. */
  readonly at: number;
  readonly line: Line;
}

export interface Coast {
  readonly head: Line;
  readonly rows: readonly CoastRow[];
  /** The zero-based cell position of the divider. */
  readonly shore: number;
}

/** @param last The text of a footer row, or "" for none. */
export function drawShore<T>(items: readonly T[], what: Columns<T>, last: string, look: Look): Coast {
  const { marks, width, part: [from, to] = [0, items.length] } = look;
  const { land, sea, tail, stateOf, instead, below } = what;
  const columns = [...land, ...sea];
  const others = items.map((item) => instead?.(item));
  const texts = items.map((item) => columns.map(({ text }) => printable(text(item))));
  const widths = columns.map(({ head }, index) => {
    const own = texts.filter((_, at) => index < land.length || others[at] === undefined);
    return own.reduce((most, cells) => Math.max(most, widthOf(cells[index]!)), head.length);
  });
  // The space for a gap before each column and for the divider with its glyph.
  const around = gap * columns.length + 2;
  fit(columns, widths, width - around - (tail === undefined ? 0 : gap + tailMin));

  const onLand = (cells: readonly string[], tone?: Tone): Piece[] =>
    land.flatMap((_, index) => {
      const text = cut(cells[index] ?? '', widths[index]!, marks.more);
      return [say(' '.repeat(gap + widths[index]! - widthOf(text))), say(text, tone)];
    });
  const atSea = (cells: readonly string[], state: State): Piece[] =>
    sea.flatMap(({ isHealth }, column) => {
      const index = land.length + column;
      const text = cut(cells[index] ?? '', widths[index]!, marks.more);
      const isLast = tail === undefined && column === sea.length - 1;
      // The last column is not padded, so it can use the full width.
      const space = say(isLast ? '' : ' '.repeat(gap + widths[index]! - widthOf(text)));
      if (isHealth !== true) return [say(text), space];
      return [say(text.slice(0, state.length), toneOf(state)), say(text.slice(state.length)), space];
    });
  const row = (before: Line, state: State, after: Line): Line =>
    cutLine([...before, say(` ${marks.harbours[state]} `), ...after], width, marks.more);

  const rows = items.slice(from, to).flatMap((item, index): CoastRow[] => {
    const at = from + index;
    const state = stateOf(item);
    const before = onLand(texts[at]!, 'dim');
    const other = others[at];
    if (other !== undefined) return [{ at, line: row(before, 'none', [say(other)]) }];
    const behind = tail === undefined ? [] : [say(tail.text(item), 'dim')];
    const line = row(before, state, [...atSea(texts[at]!, state), ...behind]);
    const more = below?.(item) ?? '';
    if (more === '') return [{ at, line }];
    const indent = say(' '.repeat(widths[land.length]! + gap));
    return [
      { at, line },
      { at, line: row(onLand([]), 'none', [indent, say(more, 'dim')]) },
    ];
  });
  if (last !== '' && to >= items.length) rows.push({ at: -1, line: row(onLand([]), 'none', [say(last, 'dim')]) });
  const heads = columns.map(({ head }) => head);
  const head = row(onLand(heads), 'none', [...atSea(heads, 'none'), say(tail?.head ?? '')]);
  return { head, rows, shore: land.reduce((sum, _, index) => sum + gap + widths[index]!, 1) };
}

/** Shrinks the widest shrinkable column one cell at a time until the table fits. */
function fit(columns: readonly { readonly isSoft?: boolean }[], widths: number[], room: number): void {
  for (const [index, width] of widths.entries()) widths[index] = Math.min(width, Math.max(room, shrunkMin));
  for (let missing = widths.reduce((sum, width) => sum + width, 0) - room; missing > 0; missing--) {
    const soft = widths.map((width, index) => (columns[index]!.isSoft ? width : 0));
    const widest = Math.max(...soft);
    if (widest <= shrunkMin) return;
    widths[soft.indexOf(widest)]!--;
  }
}
