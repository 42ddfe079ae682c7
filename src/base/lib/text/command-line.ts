/**
 * Builds the commands that are printed for a user to paste. Their names come from images, labels and API clients, so
 * neither the terminal, nor the shell, nor the program may interpret them.
 */
import { shellQuote } from './shell-words.ts';

/** Maps flags such as `-undo` to their values. `true` is a flag without a value, and `false` and undefined omit it. */
export type CommandFlags = Readonly<Record<string, string | number | boolean | undefined>>;

/** The word after which a program takes the next one as an operand, for programs that do not know `--`. */
const operandMarkers: ReadonlyMap<string, string> = new Map([
  ['dig', '-q'],
  ['ip', 'to'],
]);

/** These programs are documented with `-flag=value`, and all others with `-flag value`. */
const programsWithGoFlags: ReadonlySet<string> = new Set(['portolan', 'consul']);

/**
 * @param command The program and its subcommand, such as `docker logs`. This is the only part that is not quoted.
 * @param trailingFlags They follow the operands, unless an operand looks like a flag.
 */
export function commandLine(
  command: string,
  flags: CommandFlags,
  operands: readonly string[] = [],
  trailingFlags: CommandFlags = {},
): string {
  const program = command.split(' ', 1)[0]!;
  const separator = programsWithGoFlags.has(program) ? '=' : ' ';
  const [leading, trailing] = [flagWords(flags, separator), flagWords(trailingFlags, separator)];
  const quoted = operands.map(quoteForPasting);
  // Without the marker, ssh would also read options after its destination, where users add their command.
  const needsMarker = program === 'ssh' || operands.some((operand) => operand.startsWith('-'));
  const words = needsMarker
    ? [...leading, ...trailing, operandMarkers.get(program) ?? '--', ...quoted]
    : [...leading, ...quoted, ...trailing];
  return [command, ...words].join(' ');
}

function flagWords(flags: CommandFlags, separator: string): string[] {
  return Object.entries(flags).flatMap(([flag, value]) => {
    if (value === undefined || value === false) return [];
    return value === true ? flag : `${flag}${separator}${quoteForPasting(String(value))}`;
  });
}

/** Matches a backslash or an unprintable character, and captures it for `split`. */
const unsafeInQuotes = /([\\\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}])/u;

/**
 * Quotes a value as one word of printable characters. Quotes alone are not enough, because a terminal acts on a pasted
 * control character, and in fish a backslash escapes the closing quote.
 */
export function quoteForPasting(value: string): string {
  const parts = value.split(unsafeInQuotes);
  if (parts.length === 1) return shellQuote(value);
  return parts.map((part, index) => (index % 2 === 1 ? escapeCharacter(part) : part && shellQuote(part))).join('');
}

/** Writes an unprintable character as `$'\x1b'`, which needs Bash or zsh. */
function escapeCharacter(character: string): string {
  if (character === '\\') return '\\\\';
  const bytes = Array.from(new TextEncoder().encode(character), (byte) => `\\x${byte.toString(16).padStart(2, '0')}`);
  return `$'${bytes.join('')}'`;
}
