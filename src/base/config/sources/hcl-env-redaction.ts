/** Keeps the values of an `-hcl-env` fragment out of errors and warnings, because they may be tokens. */
import { agentKeys } from '../keys/table.ts';
import type { Schema } from '../schema/types-and-merging.ts';

/**
 * The individual words of a secret value are redacted only if they have at least this many characters, because shorter
 * words also occur in ordinary message text.
 */
const wordLengthMin = 4;
/**
 * Matches a quoted string or a source position, such as `line 3, column 5`. Positions are matched to exempt them from
 * redaction, because a secret value may equal a line or column number.
 */
const positionOrQuoted = String.raw`(line \d+, column \d+)|"((?:[^"\\\n]|\\.)+)"`;

/**
 * Describes a syntax error by its position and the nearest valid configuration key before it. The parser's own message
 * could reveal a secret, because the parser can mistake part of an unquoted value for a key.
 */
export function describeSyntaxError(text: string, { line, column }: { line: number; column: number }): string {
  const lines = text.split('\n').slice(0, line);
  const before = lines.map((each, index) => (index === line - 1 ? each.slice(0, column - 1) : each)).join('\n');
  const known = new Set(keyNames(agentKeys));
  const key = [...before.matchAll(/\b(\w+)"?\s*[=:{]/g)].findLast(([, name]) => known.has(name!))?.[1];
  return `syntax error in line ${line}, column ${column}${key === undefined ? '' : `, after the key ${key}`}`;
}

function keyNames(schema: Schema): string[] {
  return Object.entries(schema).flatMap(([name, spec]) => {
    if (typeof spec !== 'object') return [name];
    return [name, ...keyNames('block' in spec ? spec.block : 'blocks' in spec ? spec.blocks : spec.mapOf)];
  });
}

/**
 * Redacts every string value of `settings` in a message. It also redacts single words of those values, and quoted text
 * that is part of a value.
 */
export function redactValues(message: string, settings: unknown): string {
  const values = stringsOf(settings).filter((value) => value.trim() !== '');
  if (values.length === 0) return message;
  const escaped = values.map((value) => JSON.stringify(value).slice(1, -1));
  const words = values.flatMap((value) => value.split(/[\s{}"|]+/)).filter((word) => word.length >= wordLengthMin);
  const alternatives = [...values, ...escaped, ...words]
    .sort((a, b) => b.length - a.length)
    .map((text) => text.replaceAll(/[\\^$.*+?()[\]{}|]/g, '\\$&'));
  const unquoted = String.raw`(?<![\w.])(?:${alternatives.join('|')})(?!\w)`;
  const redactUnquoted = (text: string): string => text.replaceAll(new RegExp(unquoted, 'gi'), '<hidden>');
  return message.replaceAll(
    new RegExp(`${positionOrQuoted}|${unquoted}`, 'gi'),
    (match, position: string | undefined, quoted: string | undefined) => {
      if (position !== undefined) return match;
      if (quoted === undefined) return '<hidden>';
      return escaped.some((value) => value.includes(quoted)) ? '"<hidden>"' : redactUnquoted(match);
    },
  );
}

function stringsOf(value: unknown): string[] {
  if (typeof value === 'string') return [value];
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(stringsOf) : [];
}
