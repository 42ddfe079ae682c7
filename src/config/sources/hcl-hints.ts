/**
 * Suggests fixes for HCL 1 syntax errors. The parser's messages match Consul's, but they do not explain the problem to
 * a user who is used to JSON, YAML or shell syntax.
 */
import type { HclError } from '../../codec/index.ts';

/** Matches an unquoted value such as `dc1`, `10.0.0.1`, `5m` or `True`. */
const unquotedValue = /^\s*[\w."-]+\s*=\s*([^\s"'`[{<#/,]+)/;
const plainValue = /^(?:true|false|-?(?:0x[\da-f]+|\d+(?:\.\d+)?(?:e[+-]?\d+)?))$/i;

/** Returns a message suffix such as `: put it in quotes: "dc1"`, or "" if there is no likely fix. */
export function hclHint(text: string, { line, column, message }: HclError): string {
  const lines = text.split('\n');
  const [before = '', here = ''] = [lines[line - 2], lines[line - 1]];
  if (message.endsWith('literal not terminated')) return ': a closing " is missing';
  if (message.endsWith('closing RBRACE got: EOF')) return ': a } is missing';
  if (message.endsWith('unexpected token: RBRACE')) return ': there is an extra }';
  if (message.includes('expected comma or list end')) return ': a comma is missing before it';
  const character = here[column - 1];
  if (character === "'") return ': strings must use double quotes';
  if (character === ':') return ': use = between the key and the value';
  // Search the previous line too. The parser reads the `m` of an unquoted `5m` as the next key, so it may report the
  // error one line late.
  const value = unquotedValue.exec(here)?.[1] ?? unquotedValue.exec(before)?.[1];
  if (value === undefined) return '';
  if (/^(?:true|false)$/i.test(value)) return value === value.toLowerCase() ? '' : `: write ${value.toLowerCase()}`;
  return plainValue.test(value) ? '' : `: put it in quotes: ${JSON.stringify(value)}`;
}
