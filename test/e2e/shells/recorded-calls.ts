/** Runs commands in a real shell that records each call of a program instead of making it. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { pasteIntoZsh } from '../../helpers/zsh.ts';

const wordEnd = '\u001F';
const callEnd = '\u001E';
/**
 * No program is on the PATH, so each reaches the shell's handler. Its output has two words, to show word splitting.
 * The programs of a pipeline run concurrently, so a call is recorded with one write, which a line break would split.
 */
const prelude = String.raw`PATH=/nonexistent
record() {
  local IFS=$'\037' line_break=$'\n'
  local call="$*"
  printf '%s\036' "${'$'}{call//$line_break/ }" >>"$HOME/calls"
  trap '' PIPE
  printf 'some output\n' 2>/dev/null || true
}
command_not_found_handle() { record "$@"; }
command_not_found_handler() { record "$@"; }
cd() { record cd "$@"; }
kill() { record kill "$@"; }
echo() { record echo "$@"; }
deploy/cluster.sh() { record deploy/cluster.sh "$@"; }`;

/** The files that the manual's intended patterns match. */
const matchedFiles = ['dist/parts/agent.cjs', 'portolan-1.0.0.tgz'];
const absolutePathStart = /(?<=^|[\s<>(|;&]|>\s*["'])\/(?!dev\/null)/g;
const redirectedFile = /[<>] *(?:~\/|\.\/)?(\w[\w./-]*)/g;

/** Returns the sorted calls, each with its program and arguments. The commands run in a temporary home directory. */
export function recordCalls(shell: 'bash' | 'zsh', commands: string): string[][] {
  const home = mkdtempSync(join(tmpdir(), 'portolan-shell-'));
  try {
    const confined = commands.replaceAll(absolutePathStart, './');
    for (const file of ['calls', ...matchedFiles, ...capturesOf(redirectedFile, confined)]) {
      mkdirSync(dirname(join(home, file)), { recursive: true });
      writeFileSync(join(home, file), '');
    }
    // The shell reads the prelude as its own start-up file, so it also applies after a rejected line.
    writeFileSync(join(home, 'prelude'), prelude);
    const variables = capturesOf(/\$\{?([A-Z_]+)/g, confined).map((name) => [name, `value/of.${name}`] as const);
    const env = { ...Object.fromEntries(variables), PATH: process.env['PATH'], HOME: home, BASH_ENV: './prelude' };
    const [program, ...args] =
      shell === 'zsh' ? [pasteIntoZsh, confined, './prelude'] : ['bash', '--norc', '-ec', confined];
    spawnSync(program, args, { cwd: home, env, stdio: ['ignore', 'pipe', 'pipe'] });
    const calls = readFileSync(join(home, 'calls'), 'utf8').replaceAll(home, '/home/user').split(callEnd).slice(0, -1);
    return calls.toSorted().map((call) => call.split(wordEnd));
  } finally {
    rmSync(home, { recursive: true });
  }
}

function capturesOf(pattern: RegExp, text: string): string[] {
  return [...text.matchAll(pattern)].map((match) => match[1]!);
}
