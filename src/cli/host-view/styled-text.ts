/**
 * Represents terminal lines as spans of styled text, measured in cells. All text passes through {@link styled}, which
 * replaces control and bidirectional characters, so that names and check output cannot control the terminal.
 */
import { isPrintableAscii, widthOf } from '../text-formatting.ts';

/** The style of a span. Only `critical` and `warning` have a colour, so that problems stand out. */
export type TextStyle = 'critical' | 'warning' | 'dim' | 'strong';

export interface Span {
  readonly text: string;
  readonly style?: TextStyle;
  /** Set for the cause of a failure. As the last span of a line, it is truncated in its middle. */
  readonly keepsEnd?: true;
}
export type Line = readonly Span[];

const codes: Readonly<Record<TextStyle, string>> = { critical: '1;31', warning: '33', dim: '2', strong: '1' };

/**
 * Matches control and format characters, lone surrogates and line separators. They are replaced before printing,
 * because they have no width and many act as terminal commands.
 */
const unprintable = /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu;

/** Makes untrusted text safe to print on a terminal. */
export function printable(text: string): string {
  return isPrintableAscii(text) ? text : text.replaceAll('\t', ' ').replaceAll(unprintable, '?');
}

export function styled(text: string, style?: TextStyle): Span {
  const shown = printable(text);
  return style === undefined ? { text: shown } : { text: shown, style };
}

export const styledCause = (text: string): Span => ({ ...styled(text, 'dim'), keepsEnd: true });

/** Returns the longest prefix of `text` that fits into `width` cells. */
function prefixThatFits(text: string, width: number): string {
  if (isPrintableAscii(text)) return text.slice(0, Math.max(0, width));
  let used = 0;
  let shown = '';
  for (const character of text) {
    used += widthOf(character);
    if (used > width) break;
    shown += character;
  }
  return shown;
}

/** Truncates `text` to `width` cells. Truncated text ends with `ellipsis`. */
export function truncate(text: string, width: number, ellipsis: string): string {
  return widthOf(text) <= width
    ? text
    : prefixThatFits(text, width - ellipsis.length) + prefixThatFits(ellipsis, width);
}

/** Truncates `text` to `width` cells in the middle. Most of what remains is its end, where a message has its cause. */
function truncateMiddle(text: string, width: number, ellipsis: string): string {
  if (widthOf(text) <= width) return text;
  const start = prefixThatFits(text, Math.floor((width - ellipsis.length) / 4));
  const reverse = (each: string): string => Array.from(each).reverse().join('');
  const end = reverse(prefixThatFits(reverse(text), width - widthOf(start) - ellipsis.length));
  return start + prefixThatFits(ellipsis, width) + end;
}

export function widthOfLine(line: Line): number {
  return line.reduce((sum, { text }) => sum + widthOf(text), 0);
}

export function truncateLine(line: Line, width: number, ellipsis: string): Line {
  if (widthOfLine(line) <= width) return line;
  const shown: Span[] = [];
  let left = width;
  for (const span of line) {
    const size = widthOf(span.text);
    // The line is truncated within this span, because the whole span would leave no room for the ellipsis.
    if (size > left - ellipsis.length) {
      const text =
        span.keepsEnd && span === line.at(-1)
          ? truncateMiddle(span.text, left, ellipsis)
          : truncate(`${span.text}${ellipsis}`, left, ellipsis);
      shown.push({ ...span, text });
      break;
    }
    shown.push(span);
    left -= size;
  }
  return shown;
}

export function padLine(line: Line, width: number): Line {
  const missing = width - widthOfLine(line);
  return missing > 0 ? [...line, { text: ' '.repeat(missing) }] : line;
}

/** Converts the line to terminal output, without trailing spaces. */
export function toAnsi(line: Line, color: boolean): string {
  const last = line.findLastIndex(({ text }) => text.trimEnd() !== '');
  return line
    .slice(0, last + 1)
    .map(({ text, style }, index) => {
      const shown = index === last ? text.trimEnd() : text;
      return style === undefined || !color || shown === '' ? shown : `\u001b[${codes[style]}m${shown}\u001b[0m`;
    })
    .join('');
}
