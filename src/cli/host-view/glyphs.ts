/** The characters that draw a split table, which depend on the terminal's locale. */
import type { State } from '../../views/index.ts';

export interface Marks {
  /** The status glyph that replaces the divider, for each state. For `none` the divider continues. */
  readonly harbours: Readonly<Record<State, string>>;
  readonly coast: string;
  /** The horizontal rule. The next two fields are its junctions with a divider below it and above it. */
  readonly rule: string;
  readonly over: string;
  readonly under: string;
  /** Marks truncated text. */
  readonly more: string;
}

const drawn: Marks = {
  harbours: { passing: '(●', warning: '(▲', critical: '(◆', stopping: '(◐', none: '│ ' },
  coast: '│',
  rule: '─',
  over: '┬',
  under: '┴',
  more: '…',
};
const typed: Marks = {
  harbours: { passing: '(o', warning: '(!', critical: '(X', stopping: '(~', none: '| ' },
  coast: '|',
  rule: '-',
  over: '+',
  under: '+',
  more: '~',
};

/**
 * Returns ASCII glyphs for non-UTF-8 locales, which lack the Unicode ones, and for East Asian locales, which draw them
 * two cells wide.
 */
export function marksFor(env: NodeJS.ProcessEnv): Marks {
  const locale = env.LC_ALL || env.LC_CTYPE || env.LANG || '';
  return /utf-?8/i.test(locale) && !/^(?:zh|ja|ko)/i.test(locale) ? drawn : typed;
}
