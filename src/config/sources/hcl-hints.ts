/**
 * What to write instead where HCL 1's parser gives up. Its own words stand in Consul's messages, too; who wrote JSON,
 * YAML or a shell script last does not see from them what is wrong.
 */
import type { HclError } from '../../codec/index.ts';

/** A value without quotes that is no number and no word of HCL: `dc1`, `10.0.0.1`, `5m`, `True`. */
const bare = /^\s*[\w."-]+\s*=\s*([^\s"'`[{<#/,]+)/;
const plainValue = /^(?:true|false|-?(?:0x[\da-f]+|\d+(?:\.\d+)?(?:e[+-]?\d+)?))$/i;

/** `: put it in quotes: "dc1"`; "" when nothing is likely. */
export function adviceOnHcl(text: string, { line, column, message }: HclError): string {
  const lines = text.split('\n');
  const [before = '', here = ''] = [lines[line - 2], lines[line - 1]];
  if (message.endsWith('literal not terminated')) return ': a closing " is missing';
  if (message.endsWith('closing RBRACE got: EOF')) return ': a } is missing';
  if (message.endsWith('unexpected token: RBRACE')) return ': there is a } too many';
  if (message.includes('expected comma or list end')) return ': a comma is missing before it';
  const character = here[column - 1];
  if (character === "'") return ': texts have double quotes';
  if (character === ':') return ': write = between key and value';
  // Of `5m` the first letter is already taken for the next key.
  const value = bare.exec(here)?.[1] ?? bare.exec(before)?.[1];
  if (value === undefined) return '';
  if (/^(?:true|false)$/i.test(value)) return value === value.toLowerCase() ? '' : `: write ${value.toLowerCase()}`;
  return plainValue.test(value) ? '' : `: put it in quotes: ${JSON.stringify(value)}`;
}
