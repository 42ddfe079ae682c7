/**
 * Any list as a coast for a terminal: columns on land end at the shore, columns at sea begin there, and between them each
 * row has its harbour. Pure: texts in, lines out.
 */
import type { State } from '../../views/index.ts';
import type { Marks } from './glyphs.ts';
import { toneOf } from './host-row.ts';
import { cut, cutLine, type Line, type Piece, printable, say, type Tone, widthOf } from './styled-text.ts';

/** Columns that have to give way keep this much, cells. */
const shrunkMin = 12;
/** Text behind the last column keeps this much, cells. */
const tailMin = 24;
const gap = 2;

export interface Look {
  readonly marks: Marks;
  /** Cells of the terminal; Infinity where nobody minds. */
  readonly width: number;
  readonly nowMs: number;
  /** Only these items are drawn, from the first to before the last; the others still have a say in the widths. */
  readonly part?: readonly [number, number];
}

export interface Column<T> {
  readonly head: string;
  readonly text: (item: T) => string;
  /** Gives way where the width does not do. */
  readonly isSoft?: boolean;
  /** Begins with the state, which has a colour in trouble. */
  readonly isHealth?: boolean;
}

export interface Columns<T> {
  readonly land: readonly Column<T>[];
  readonly sea: readonly Column<T>[];
  /** Behind the last column, as long as there is room. */
  readonly tail?: Column<T>;
  readonly stateOf: (item: T) => State;
  /** In the place of all columns at sea. */
  readonly instead?: (item: T) => string | undefined;
  /** In a line of its own, below the second column at sea. */
  readonly below?: (item: T) => string;
}

export interface CoastRow {
  /** Place of its item in the list; -1 for what belongs to none. */
  readonly at: number;
  readonly line: Line;
}

export interface Coast {
  readonly head: Line;
  readonly rows: readonly CoastRow[];
  /** Cell of the shore itself, from 0. */
  readonly shore: number;
}

/** @param last a line for what has none of its own, "" for nothing */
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
  // Between the columns, before the first, and the shore with its mark.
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
      // Nothing is behind the last column, so that it may use the whole width.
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

/** Takes from the widest soft column, cell by cell, until all fit. */
function fit(columns: readonly { readonly isSoft?: boolean }[], widths: number[], room: number): void {
  for (const [index, width] of widths.entries()) widths[index] = Math.min(width, Math.max(room, shrunkMin));
  for (let missing = widths.reduce((sum, width) => sum + width, 0) - room; missing > 0; missing--) {
    const soft = widths.map((width, index) => (columns[index]!.isSoft ? width : 0));
    const widest = Math.max(...soft);
    if (widest <= shrunkMin) return;
    widths[soft.indexOf(widest)]!--;
  }
}
