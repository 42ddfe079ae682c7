/** Formats aligned tables, wrapped paragraphs and coloured text for the terminal. */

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

/** Returns the number of characters in `text`, excluding colour codes. */
function widthOf(text: string): number {
  return Array.from(text.replaceAll(escapes, '')).length;
}

/**
 * Formats a table in which each column is as wide as its widest cell. The last column is not padded.
 * @returns the lines, without a trailing newline.
 */
export function formatTable(rows: readonly (readonly string[])[], gap = 2): string {
  const widths: number[] = [];
  for (const row of rows) {
    for (const [i, cell] of row.entries()) widths[i] = Math.max(widths[i] ?? 0, widthOf(cell));
  }
  return rows
    .map((row) =>
      row
        .map((cell, i) => (i === row.length - 1 ? cell : cell + ' '.repeat(widths[i]! + gap - widthOf(cell))))
        .join(''),
    )
    .join('\n');
}

/** Breaks a paragraph into lines that begin with `indent` spaces. */
export function wrap(paragraph: string, indent: number): string[] {
  const lines: string[] = [];
  let line = '';
  for (const word of paragraph.split(' ')) {
    if (line !== '' && indent + line.length + 1 + word.length > lineWidth) {
      lines.push(line);
      line = word;
    } else {
      line += (line === '' ? '' : ' ') + word;
    }
  }
  return [...lines, line].map((text) => ' '.repeat(indent) + text);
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
