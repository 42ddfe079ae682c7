/**
 * The pattern that `flattenString` runs. It does not need to match, because V8 flattens a string before any regex runs
 * on it.
 */
const pattern = /^\0/;

/**
 * Reduces the memory use of a string that will be stored. V8 keeps a concatenated string as a tree of its parts, which
 * can be ten times as large as the text. Running a regular expression on the string makes V8 flatten the tree.
 */
export function flattenString(text: string): string {
  pattern.test(text);
  return text;
}
