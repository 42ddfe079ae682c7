/**
 * Describes the character at `offset` for a syntax error, because it may be invisible or resemble an ASCII character.
 * The result has the form `“ (U+201C)` or `U+00A0`, and is undefined for printable ASCII and at the end of the text.
 */
export function describeCharacter(text: string, offset: number): string | undefined {
  const code = text.codePointAt(offset);
  if (code === undefined || (code >= 0x20 && code < 0x7f)) return undefined;
  const character = String.fromCodePoint(code);
  const name = `U+${code.toString(16).toUpperCase().padStart(4, '0')}`;
  return /[\p{C}\p{M}\p{Z}]/u.test(character) ? name : `${character} (${name})`;
}
