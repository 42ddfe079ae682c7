/** The result of the match is irrelevant. */
const pattern = /^\0/;

/**
 * Flattens a string that will be stored. V8 represents a concatenated string as a tree of its parts, up to ten times as
 * large, until a regular expression is run on it.
 */
export function flattenString(text: string): string {
  pattern.test(text);
  return text;
}
