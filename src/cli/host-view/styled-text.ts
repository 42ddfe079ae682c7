/**
 * Lines for a terminal as data: pieces of text with a tone, measured in cells. Everything passes {@link say}, so names and
 * outputs that hold control sequences, or turn the direction of writing, are shown and never obeyed.
 */

/** Trouble alone is coloured; the rest is quieter or not. */
export type Tone = 'critical' | 'warning' | 'dim' | 'strong';

export interface Piece {
  readonly text: string;
  readonly tone?: Tone;
}
export type Line = readonly Piece[];

const codes: Readonly<Record<Tone, string>> = { critical: '1;31', warning: '33', dim: '2', strong: '1' };

/** Control, format and half characters, and separators of lines: none has a cell of its own, many mean a command. */
const unprintable = /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu;
/** Characters that lie on the one before them. */
const marks = /[\p{Mn}\p{Me}]/u;
/** Characters of two cells: scripts of East Asia, their full forms, and emoji. */
const wide =
  /[\p{Emoji_Presentation}\u1100-\u115f\u2e80-\u303e\u3041-\ua4cf\ua960-\ua97c\uac00-\ud7a3\uf900-\ufaff\ufe10-\ufe19\ufe30-\ufe6f\uff01-\uff60\uffe0-\uffe6\u{17000}-\u{18cff}\u{1b000}-\u{1b2ff}\u{20000}-\u{3fffd}]/u;
const ascii = /^[ -~]*$/;

/** Text of anybody as a terminal may have it. */
export function printable(text: string): string {
  return ascii.test(text) ? text : text.replaceAll('\t', ' ').replaceAll(unprintable, '?');
}

export function say(text: string, tone?: Tone): Piece {
  const shown = printable(text);
  return tone === undefined ? { text: shown } : { text: shown, tone };
}

function cellsOf(character: string): number {
  return wide.test(character) ? 2 : marks.test(character) ? 0 : 1;
}

/** Cells that a printable text takes. */
export function widthOf(text: string): number {
  if (ascii.test(text)) return text.length;
  let width = 0;
  for (const character of text) width += cellsOf(character);
  return width;
}

/** Of the beginning of `text`, what fits into `width` cells. */
function fitting(text: string, width: number): string {
  if (ascii.test(text)) return text.slice(0, Math.max(0, width));
  let used = 0;
  let shown = '';
  for (const character of text) {
    used += cellsOf(character);
    if (used > width) break;
    shown += character;
  }
  return shown;
}

/** At most `width` cells; `more` stands for what is left out. */
export function cut(text: string, width: number, more: string): string {
  return widthOf(text) <= width ? text : fitting(text, width - more.length) + fitting(more, width);
}

export function widthOfLine(line: Line): number {
  return line.reduce((sum, { text }) => sum + widthOf(text), 0);
}

export function cutLine(line: Line, width: number, more: string): Line {
  if (widthOfLine(line) <= width) return line;
  const shown: Piece[] = [];
  let left = width;
  for (const piece of line) {
    const size = widthOf(piece.text);
    // The last piece that has room for more than the sign of what is left out.
    if (size > left - more.length) {
      shown.push({ ...piece, text: cut(`${piece.text}${more}`, left, more) });
      break;
    }
    shown.push(piece);
    left -= size;
  }
  return shown;
}

export function padLine(line: Line, width: number): Line {
  const missing = width - widthOfLine(line);
  return missing > 0 ? [...line, { text: ' '.repeat(missing) }] : line;
}

/** The line as it goes to the terminal, without spaces at its end. */
export function write(line: Line, color: boolean): string {
  const last = line.findLastIndex(({ text }) => text.trimEnd() !== '');
  return line
    .slice(0, last + 1)
    .map(({ text, tone }, index) => {
      const shown = index === last ? text.trimEnd() : text;
      return tone === undefined || !color || shown === '' ? shown : `\u001b[${codes[tone]}m${shown}\u001b[0m`;
    })
    .join('');
}

/** Breaks a text between words into lines of at most `width` cells; a longer word stands alone. */
export function wrapped(text: string, width: number): string[] {
  const lines: string[] = [];
  let line = '';
  for (const word of text.split(' ')) {
    const longer = line === '' ? word : `${line} ${word}`;
    if (line !== '' && widthOf(longer) > width) {
      lines.push(line);
      line = word;
    } else line = longer;
  }
  return [...lines, line];
}
