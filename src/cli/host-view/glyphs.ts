/** The characters for drawing the tables of `ps` and `top`. The terminal's locale decides between Unicode and ASCII. */
import type { State } from '../../views/index.ts';

export interface Glyphs {
  /**
   * The glyph for each row state. It replaces the table's vertical divider in that row. The state `none` has no symbol
   * of its own and shows the divider.
   */
  readonly status: Readonly<Record<State, string>>;
  readonly divider: string;
  /**
   * The character of a horizontal line. `topJunction` and `bottomJunction` join it to the vertical divider at the top
   * and bottom of the table.
   */
  readonly rule: string;
  readonly topJunction: string;
  readonly bottomJunction: string;
  /** Marks truncated text. */
  readonly ellipsis: string;
}

const unicodeGlyphs: Glyphs = {
  status: { passing: '(●', unchecked: '(○', warning: '(▲', critical: '(◆', stopping: '(◐', none: '│ ' },
  divider: '│',
  rule: '─',
  topJunction: '┬',
  bottomJunction: '┴',
  ellipsis: '…',
};
const asciiGlyphs: Glyphs = {
  // ASCII has no symbols that explain themselves, so only problems are marked. Each row also names its state.
  status: { passing: '| ', unchecked: '| ', warning: '|!', critical: '|!', stopping: '| ', none: '| ' },
  divider: '|',
  rule: '-',
  topJunction: '+',
  bottomJunction: '+',
  ellipsis: '~',
};

/**
 * Returns the glyphs for the terminal's locale. ASCII is used for locales that are not UTF-8, and for East Asian
 * locales, whose terminals draw the Unicode glyphs two cells wide.
 */
export function glyphsFor(env: NodeJS.ProcessEnv): Glyphs {
  const locale = env.LC_ALL || env.LC_CTYPE || env.LANG || '';
  return /utf-?8/i.test(locale) && !/^(?:zh|ja|ko)/i.test(locale) ? unicodeGlyphs : asciiGlyphs;
}
