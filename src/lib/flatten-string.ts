/** Running any regular expression flattens a string, so this pattern does not need to match. */
const pattern = /^\0/;

/**
 * Flattens a string that will be stored. V8 represents a concatenated string as a tree of its parts, up to ten times as
 * large, until a regular expression is run on it.
 */
export function flattenString(text: string): string {
  pattern.test(text);
  return text;
}
