/**
 * Explains mistakes in hand-written YAML. Text from a web page or a word processor often has typographic quotes and
 * no-break spaces, which YAML reads as part of a value.
 */
import type { YAMLError } from 'yaml';
import { describeCharacter } from './describe-character.ts';
import type { SourcePositions } from './source-positions.ts';

export const unquotedTemplateText = 'a template must be a quoted string: put the value in single quotes';

/** Matches white space that YAML does not treat as such. */
const otherSpace = String.raw`[^\S \t\r\n]`;
/** Matches such a space where a regular one would have ended the key or the value, or have been removed. */
const spaceAsSyntax = new RegExp(`(?<=^|^-|:)${otherSpace}|${otherSpace}(?=#|$)`);
/** Matches a quotation mark of a Western language that is not ASCII. */
const typographicQuote = /[\p{Pi}\p{Pf}„‚]/u;
const spaceOrQuote = new RegExp(`${otherSpace}|${typographicQuote.source}`, 'u');

/** Finds a character of an unquoted scalar that was probably meant as syntax. `offset` is relative to the scalar. */
export function findMisreadCharacter(scalar: string): { message: string; offset: number } | undefined {
  const isQuoted = hasTypographicQuotes(scalar);
  const offset = isQuoted ? 0 : scalar.search(spaceAsSyntax);
  if (offset < 0) return undefined;
  const character = describeCharacter(scalar, offset)!;
  const problem = isQuoted
    ? `the typographic quote ${character}: replace it with "`
    : `the special space ${character}: replace it with a regular space`;
  return { message: `the text has ${problem}, or put the value in quotes`, offset };
}

/**
 * Returns whether the scalar is one quotation, or the start of one that YAML has ended at a comma or a `#`. A sentence
 * that only starts with a quotation is a normal value.
 */
function hasTypographicQuotes(scalar: string): boolean {
  const [first, inner, last] = [scalar.slice(0, 1), scalar.slice(1, -1), scalar.slice(1).slice(-1)];
  if (!typographicQuote.test(first)) return false;
  if (/\p{Quotation_Mark}/u.test(last)) return !inner.includes(first);
  // A final quotation mark at the start can be an apostrophe.
  return last !== '' && !/\p{Pf}/u.test(first) && !/\p{Quotation_Mark}/u.test(inner);
}

/** Returns the message for a syntax error, with its likely cause and without any value of the file. */
export function describeYamlError(text: string, error: YAMLError, positions: SourcePositions): string {
  if (error.code === 'RESOURCE_EXHAUSTION') return 'nested too deeply';
  const { line } = positions.at(error.pos[0]);
  const lines = text.split('\n', positions.at(error.pos[1]).line + 1);
  const written = lines[line - 1]!;
  if (written.trimEnd().endsWith('}}') && /(?:^|[:-]\s+)\{\{/.test(written)) return unquotedTemplateText;
  const message = error.message.replace(/(?:(?<! ): |(?<=escape sequence) ).*/s, '').replace(/^The \S+ tag/, 'The tag');
  // The library reports an unclosed string at its end, and often reports other causes one line early or late.
  const openQuote = /^Missing closing (["'])/.exec(message)?.[1];
  const firstLine = openQuote === undefined ? line - 1 : positions.at(text.lastIndexOf(openQuote, error.pos[0])).line;
  for (let index = Math.max(0, firstLine - 1); index < lines.length; index++) {
    const at = lines[index]!.search(spaceOrQuote);
    if (at >= 0) return `${message}. Line ${index + 1}, column ${at + 1} has ${describeCharacter(lines[index]!, at)!}`;
  }
  return message;
}
