/** Splits a command line into flags and operands. */
import { parseFlags } from '../base/config/index.ts';
import { type CommandGrammar, type ParsedArguments, tableOf } from './argument-grammar.ts';

/** @throws FlagError for an unknown or invalid flag before the first word that is not a flag. */
export async function parseArguments(definition: CommandGrammar, argv: readonly string[]): Promise<ParsedArguments> {
  const { flags, operands, allowsTrailingFlags, hasOptionalOperand } = definition;
  const table = tableOf(flags);
  const { values, args } = parseFlags(table, argv);
  if (args.length > 0 && (hasOptionalOperand || operands === undefined)) {
    // Few command lines need this module, and the entry point must stay small.
    const { parseAllWords, refusesOperands } = await import('./stray-words.ts');
    if (!refusesOperands(definition)) return await parseAllWords(definition, argv, argv.length - args.length);
  }
  if (!allowsTrailingFlags || args.length < 2) return { values, args, warnings: [] };
  const trailing = parseFlags(table, args.slice(1));
  return { values: { ...values, ...trailing.values }, args: [args[0]!, ...trailing.args], warnings: [] };
}
