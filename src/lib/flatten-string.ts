/** What it finds does not matter. */
const pattern = /^\0/;

/**
 * The same text as one run of characters, for what is kept. V8 leaves a text that was put together as a tree of its
 * parts, up to ten times as large, until something looks for a pattern in it.
 */
export function inOnePiece(text: string): string {
  pattern.test(text);
  return text;
}
