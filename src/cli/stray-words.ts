/**
 * Go's parser stops at the first word that is not a flag, which would hide all later flags from a command that has no use
 * for operands. Such a command continues to parse, and warns of each word that it ignores.
 */
import { parseFlags } from '../base/config/index.ts';
import { type CommandGrammar, type FlagGrammars, type ParsedArguments, tableOf } from './argument-grammar.ts';
import { suggestion } from './typo-suggestion.ts';

/** The commands without operands that fail if they get one, each with its own message. */
const refusingCommands: ReadonlySet<string> = new Set([
  'catalog datacenters',
  'catalog nodes',
  'catalog services',
  'compare',
  'connect ca get-config',
  'connect ca rotate',
  'connect ca set-config',
  'debug',
  'deployment-plan',
  'health',
  'leave',
  'login',
  'logout',
  'monitor',
  'top',
  'virtual-addresses remove',
]);

const booleanWord = /^(?:true|True|TRUE|false|False|FALSE)$/;

export const refusesOperands = ({ name }: CommandGrammar): boolean => refusingCommands.has(name);

/** @param firstStrayIndex The index at which Go's parser stops. A mistake from there on causes only a warning. */
export async function parseAllWords(
  { name: command, flags, hasOptionalOperand }: CommandGrammar,
  argv: readonly string[],
  firstStrayIndex: number,
): Promise<ParsedArguments> {
  const accepted: string[] = [];
  const ignored: string[] = [];
  const operands: string[] = [];
  const warnings: string[] = [];
  const ignore = (index: number, reason: string): void => {
    ignored.push(argv[index]!);
    warnings.push(`argument ${index + 1} after "${command}" is ignored, because ${reason}`);
  };
  let hasFlagsEnded = false;
  for (let index = 0; index < argv.length; index++) {
    const word = argv[index]!;
    if (word === '--' && !hasFlagsEnded) {
      hasFlagsEnded = true;
    } else if (hasFlagsEnded || !word.startsWith('-') || word === '-') {
      if (hasOptionalOperand && operands.length === 0 && word !== '') operands.push(word);
      else if (hasFlagsEnded) ignore(index, 'it follows "--".');
      else if (word === '') ignore(index, 'it is empty.');
      else ignore(index, 'it belongs to no flag. Put quotes around a value that contains spaces.');
    } else {
      const name = word.replace(/^--?/, '').split('=', 1)[0]!;
      if (!Object.hasOwn(flags, name)) {
        const suggested = suggestion(name, Object.keys(flags));
        ignore(index, `it is an unknown flag.${suggested === undefined ? '' : ` Did you mean -${suggested}?`}`);
        continue;
      }
      const next = argv[index + 1];
      const takesNext =
        !word.includes('=') && next !== undefined && (flags[name]!.kind !== 'bool' || booleanWord.test(next));
      const flag = takesNext ? `${word}=${next}` : word;
      if (index < firstStrayIndex || (await isValid(flags, flag))) accepted.push(flag);
      else ignore(index, `-${name} has no valid value.`);
      if (takesNext) index++;
    }
  }
  const { values } = parseFlags(tableOf(flags), accepted);
  return { values, args: hasOptionalOperand ? operands : ignored, warnings };
}

/** @param word A known flag, with its value after `=` if it has one. */
async function isValid(flags: FlagGrammars, word: string): Promise<boolean> {
  try {
    for (const { name, text } of parseFlags(tableOf(flags), [word]).given) await flags[name]!.validate?.(text);
    return true;
  } catch {
    return false;
  }
}
