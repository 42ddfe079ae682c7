/** Runs the real functions of deploy/cluster.sh against the hosts of fake-host.sh. */
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { localeVariables } from '../../../helpers/locale.ts';
import { createInterface, type Interface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { beforeAll, expect, onTestFinished } from 'vitest';

/**
 * Maps a call, such as `a stop db-1`, to the shell code that responds to it. `*` matches any text, and the first match
 * applies. A call that neither this table nor the fake host knows fails the test.
 */
export type Responses = Readonly<Record<string, string>>;

export interface Result {
  readonly status: number;
  /** The standard output, followed by the standard error. */
  readonly output: string;
  readonly calls: readonly string[];
  /** The name, state and restart policy of each remaining container, by its ID. */
  readonly containers: Readonly<Record<string, string>>;
}

// A script runs in the background, because `set -e` would have no effect on the left of `||`.
const runScripts = `while read -r test_directory; do
    cd "$test_directory"
    (source ./script) </dev/null >stdout 2>stderr &
    wait $! && echo 0 || echo $?
  done`;

const entryPoint = join(import.meta.dirname, '../../../../deploy/cluster.sh');
// The script's only top-level `case` selects the command. The text before it has the shell's options and the functions.
const [definitions] = readFileSync(entryPoint, 'utf8').split(/^case /m);
const fakeHost = readFileSync(join(import.meta.dirname, 'fake-host.sh'), 'utf8');

function respondFunction(responses: Responses): string {
  const cases = Object.entries(responses).map(([call, code]) => `'${call.replaceAll('*', "'*'")}') ${code} ;;`);
  return `respond() { case $* in ${cases.join('\n')} *) simulate "$@" ;; esac; }`;
}

/**
 * Returns a function that runs a script in an empty directory. Bash takes longer to read the functions than to run a
 * test, so the scripts of a test file are subshells of one process.
 */
export function useFakeHost(): (script: string, responses?: Responses) => Promise<Result> {
  let shell: ChildProcessByStdio<Writable, Readable, null>;
  let exitCodes: Interface;
  beforeAll(() => {
    shell = spawn('bash', ['-c', `${definitions}\n${runScripts}`, entryPoint], {
      env: {
        ...localeVariables,
        PATH: process.env['PATH'],
        HOME: '/nonexistent',
        DOCKER_HOST: process.env['DOCKER_HOST'],
      },
      stdio: ['pipe', 'pipe', 'inherit'],
      detached: true,
    });
    exitCodes = createInterface(shell.stdout);
    // The process group includes a script that has not ended.
    return async () => {
      process.kill(-shell.pid!, 'SIGKILL');
      await once(shell, 'exit');
    };
  });
  return async (script, responses = {}) => {
    const cwd = mkdtempSync(join(tmpdir(), 'portolan-steps-'));
    onTestFinished(() => rmSync(cwd, { recursive: true, force: true }));
    mkdirSync(join(cwd, 'scratch'));
    writeFileSync(join(cwd, 'script'), [fakeHost, respondFunction(responses), script].join('\n'));
    shell.stdin.write(`${cwd}\n`);
    const [status] = (await once(exitCodes, 'line')) as [string];
    return readResult(cwd, Number(status));
  };
}

function readResult(cwd: string, status: number): Result {
  const read = (name: string): string => (existsSync(join(cwd, name)) ? readFileSync(join(cwd, name), 'utf8') : '');
  const output = (read('stdout') + read('stderr')).trim();
  expect(read('unexpected'), 'the calls without a response').toBe('');
  // A mistake in the script must not count as the failure that a test expects.
  expect(output).not.toMatch(/unbound variable|command not found|syntax error/);
  const containers = readdirSync(cwd)
    .filter((name) => name.startsWith('container-') && read(name) !== '')
    .map((name) => [name.replace('container-', ''), read(name).split(' ', 3).join(' ')] as const);
  return {
    status,
    output,
    calls: read('calls').split('\0').slice(0, -1),
    containers: Object.fromEntries(containers),
  };
}

/** Returns the command that runs the lines of a plan, with the recovery after a failure. */
export const protectedSteps = (...steps: readonly string[]): string => `run_protected '${steps.join('\n')}'`;

export const callsWith = ({ calls }: Result, text: string): readonly string[] =>
  calls.filter((call) => call.includes(text));

export function expectExit(result: Result, status: number, text: string): void {
  expect(result.output).toContain(text);
  expect(result.status, result.output).toBe(status);
}
