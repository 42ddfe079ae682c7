/** Describes the arguments that a command accepts. */
import type { FlagKind, FlagTable, FlagValues } from '../base/config/index.ts';

export interface FlagGrammar {
  readonly kind: FlagKind;
  /** Throws or rejects for a value that the command would refuse. After a stray word, such a flag is ignored with a warning. */
  readonly validate?: (text: string) => unknown;
}
export type FlagGrammars = Readonly<Record<string, FlagGrammar>>;

/** The part of a command's definition that decides how its arguments are parsed. */
export interface CommandGrammar {
  /** The name as the user types it, such as `kv get`. */
  readonly name: string;
  /** The positional arguments in the usage line, such as `[KEY_OR_PREFIX]`. */
  readonly operands?: string;
  readonly flags: FlagGrammars;
  /** Also accepts flags after the first positional argument, which Consul's commands do not. */
  readonly allowsTrailingFlags?: true;
  /** Marks a command that is parsed like one without operands, except that its first stray word is an operand. */
  readonly hasOptionalOperand?: true;
}

export interface ParsedArguments {
  readonly values: FlagValues<FlagTable>;
  /** The operands. For a command without operands, these are the words that were ignored. */
  readonly args: readonly string[];
  /** They name a word by its position, because its text may be a part of a secret. */
  readonly warnings: readonly string[];
}

export function tableOf(flags: FlagGrammars): FlagTable {
  return Object.fromEntries(Object.entries(flags).map(([name, { kind }]) => [name, kind]));
}
