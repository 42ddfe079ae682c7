/** Formats aligned tables, wrapped paragraphs and coloured text for the terminal. */
import { eastAsianWidth } from 'get-east-asian-width';

/** The width of help text, in columns. */
const lineWidth = 80;

// oxlint-disable-next-line no-control-regex
const escapes = /\u001b\[\d+m/g;

/** The control characters other than tabs and line ends, and the characters that reverse the direction of text. */
// oxlint-disable-next-line no-control-regex -- finding control characters is the purpose
const controls = /[\0-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]|\r(?!\n)/g;

/**
 * Replaces the characters that a terminal would execute with escapes such as `\u001b`. Names, tags and errors can come
 * from a container's image. In JSON, the result has the same value.
 */
export function escapeControls(text: string): string {
  return text.replaceAll(controls, (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/** Like {@link escapeControls}, for text that must also stay on one line. */
export function escapeLine(text: string): string {
  return escapeControls(text.replaceAll('\n', '\\n'));
}

/** Returns whether each character of `text` is printable ASCII, which takes one cell. */
export function isPrintableAscii(text: string): boolean {
  return /^[ -~]*$/.test(text);
}

/** Returns the width of `text` on a terminal, in cells. Colour codes, combining marks and format characters take none. */
export function widthOf(text: string): number {
  if (isPrintableAscii(text)) return text.length;
  let width = 0;
  for (const character of text.replaceAll(escapes, '')) {
    if (!/[\p{Mn}\p{Me}\p{Cf}]/u.test(character)) width += eastAsianWidth(character.codePointAt(0)!);
  }
  return width;
}

/** Appends spaces until `text` is `width` cells wide. */
export function padText(text: string, width: number): string {
  return text + ' '.repeat(Math.max(0, width - widthOf(text)));
}

/** Returns a line for each row, with aligned columns. The last cell of a row is not padded and widens no column. */
export function tableLines(rows: readonly (readonly string[])[], gap = 2): string[] {
  const widths: number[] = [];
  for (const row of rows) {
    for (const [i, cell] of row.slice(0, -1).entries()) widths[i] = Math.max(widths[i] ?? 0, widthOf(cell));
  }
  return rows.map((row) =>
    row.map((cell, i) => (i === row.length - 1 ? cell : padText(cell, widths[i]! + gap))).join(''),
  );
}

/** Joins the {@link tableLines}, without a trailing newline. */
export function formatTable(rows: readonly (readonly string[])[], gap?: number): string {
  return tableLines(rows, gap).join('\n');
}

/** Wraps text at spaces into lines of at most `width` cells. A longer word gets its own line. */
export function wrapText(text: string, width: number): string[] {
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

/** Breaks a paragraph of help text into lines that begin with `indent` spaces. */
export function wrap(paragraph: string, indent: number): string[] {
  return wrapText(paragraph, lineWidth - indent).map((line) => ' '.repeat(indent) + line);
}

const colors = { green: 32, yellow: 33, red: 31 } as const;

/** Colours `text` if `enabled` is true. */
export function paint(text: string, color: keyof typeof colors, enabled: boolean): string {
  return enabled ? `\u001b[${colors[color]}m${text}\u001b[0m` : text;
}

/** Compares strings bytewise, which is how Consul sorts. */
export function byBytes(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b));
}
