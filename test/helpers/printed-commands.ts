/** Generates awkward names, and reads printed commands as a real shell and the program's own parser do. */
import { execFileSync } from 'node:child_process';
import { parseArgs } from 'node:util';
import * as fc from 'fast-check';
import { parseArguments } from '../../src/cli/arguments.ts';
import { findCommand } from '../../src/cli/command-table.ts';
import { hasHelpFlag } from '../../src/cli/command.ts';
import { runSeed } from './settings.ts';

/** A view's commands with this name show what they must mean with any other. */
export const ordinaryName = 'ordinary';

const flagLike = ['-http-addr=127.0.0.1:1', '-h', '--help', '--', '-', '-f', '-show-logs'];
const shellSyntax = [
  ' ',
  "'",
  '"',
  '\\',
  "\\'",
  ';',
  '|',
  '&',
  '*',
  '~',
  '#',
  '!',
  '=',
  '{a,b}',
  '$x',
  '$(ip)',
  '`ip`',
];
const unprintable = ['\n', '\t', '\u0003', '\u001b[201~', '\u202e'];

/** Returns the names that look like flags, followed by `count` random ones. */
export async function awkwardNames(count: number): Promise<readonly string[]> {
  const piece = fc.constantFrom('a', 'é', '@', '+', ...flagLike, ...shellSyntax, ...unprintable);
  const name = fc.array(piece, { minLength: 1, maxLength: 4 }).map((pieces) => pieces.join(''));
  return [...new Set([...flagLike, ...(await fc.sample(name, { numRuns: count, seed: runSeed }))])];
}

const programs = ['portolan', 'consul', 'docker', 'podman', 'dig', 'curl', 'ssh', 'ip', 'nsenter', 'tracepath'];
/** It goes to stderr, which a command substitution does not capture. No name contains the separators. */
const printWords = String.raw`printf '%s\037' PROGRAM "$@" >&2; printf '\036' >&2`;

/** Runs each command in Bash, whose programs only print their words. Returns the programs that each has started. */
export function wordsInShell(commands: readonly string[]): readonly (readonly string[])[][] {
  const script = [
    'exec 2>&1; PATH=/nonexistent',
    ...programs.map((program) => `${program}() { ${printWords.replace('PROGRAM', program)}; }`),
    ...commands.map((command) => `${command}\nprintf '\\035'`),
  ];
  const output = execFileSync('bash', ['-s'], { input: script.join('\n'), encoding: 'utf8', maxBuffer: Infinity });
  const before = (text: string, separator: string): string[] => text.split(separator).slice(0, -1);
  return before(output, '\u001d').map((calls) => before(calls, '\u001e').map((call) => before(call, '\u001f')));
}

/** Docker's parser follows the same conventions as `parseArgs`. `interop/printed-commands` runs Docker itself. */
const dockerOptions = {
  tail: { type: 'string' },
  format: { type: 'string', short: 'f' },
  detach: { type: 'boolean', short: 'd' },
} as const;

/** Returns the flags and operands that a program finds in its words. It throws if the program would reject them. */
export async function meaningOf([program, ...words]: readonly string[]): Promise<unknown> {
  if (program === 'docker') {
    const { values, positionals } = parseArgs({ args: words, options: dockerOptions, allowPositionals: true });
    return { program, values: { ...values }, positionals };
  }
  if (program === 'curl') return { program, words: words.map(decodeURIComponent) };
  if (program === 'dig') {
    const isQuestion = (word: string, index: number): boolean =>
      word.includes('.service.') && (words[index - 1] === '-q' || !/^[-+@]/.test(word));
    return { program, question: words.filter(isQuestion) };
  }
  if (program !== 'portolan' && program !== 'consul') return { program, words };
  const found = findCommand(words);
  if (found.kind !== 'command' || hasHelpFlag(found.argv)) throw new Error(`${words.join(' ')} prints help`);
  return { program, name: found.command.name, ...(await parseArguments(found.command.documentation, found.argv)) };
}

/** Returns the meanings of commands for {@link ordinaryName}, with `name` in its place. */
export function withName(meanings: unknown, name: string): unknown {
  return JSON.parse(JSON.stringify(meanings), (_key, value: unknown) =>
    typeof value === 'string' ? value.replaceAll(ordinaryName, () => name) : value,
  );
}
