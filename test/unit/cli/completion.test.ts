// Tests the completion scripts and their installation. The bash script is run in a real shell.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { run } from '../../helpers/components/cli.ts';

let dir: string;
beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'portolan-completion-'));
});
afterAll(() => rmSync(dir, { recursive: true }));

describe('bash completion', () => {
  test.each([
    [['k'], ['keygen', 'keyring', 'kv']],
    [
      ['kv', ''],
      ['delete', 'export', 'get', 'import', 'put'],
    ],
    [
      ['kv', 'get', '-s'],
      ['-separator', '-stale'],
    ],
    [['acl', 'token', 'cr'], ['create']],
    [['kv', 'get', '-stale', 'key', '-det'], ['-detailed']],
    [['registrator', 'expl'], ['explain']],
    [['dep'], ['deploy']],
    [
      ['app', 'logs', '--f'],
      ['--file', '--follow'],
    ],
    [['app', 'exec', '-T'], ['-T']],
    [['host', 'cli', '-'], ['-host']],
    [['nothing', 'of', 'the', 'kind', 'zz'], []],
  ])('bash completion completes %j to %j', async (words, expected) => {
    const { stdout } = await run(['completion', 'bash']);
    const script = join(dir, 'completion.bash');
    writeFileSync(script, stdout);
    const offered = execFileSync(
      'bash',
      [
        '-c',
        'source "$1"; shift; COMP_WORDS=(portolan "$@"); COMP_CWORD=$#; _portolan; printf "%s\\n" "${COMPREPLY[@]}"',
        'bash',
        script,
        ...words,
      ],
      { encoding: 'utf8' },
    )
      .split('\n')
      .filter((line) => line !== '');
    expect(offered).toEqual(expected);
  });
});

test.each(['zsh', 'fish'])('the %s script contains the commands and flags with balanced quotes', async (shell) => {
  const { exit, stdout } = await run(['completion', shell]);
  expect(exit).toBe(0);
  for (const word of ['kv get', 'acl auth-method create', 'datacenter', 'leave']) expect(stdout).toContain(word);
  // The quotes are balanced if the number of unescaped quotes is even.
  expect((stdout.replaceAll(`'\\''`, '').match(/'/g) ?? []).length % 2).toBe(0);
});

test.each([
  ['zsh', "'--follow:"],
  ['fish', " -l 'follow' "],
])('the %s script declares options with two dashes', async (shell, declaration) => {
  expect((await run(['completion', shell])).stdout).toContain(declaration);
});

test('an unsupported shell is rejected', async () => {
  expect(await run(['completion', 'csh'])).toMatchObject({ exit: 1, stderr: 'Specify one shell: bash, zsh, fish\n' });
});

describe('installation', () => {
  const home = (): string => join(dir, 'home');
  test('installation adds one line to existing startup files, and uninstalling removes it', async () => {
    mkdirSync(join(home(), '.config/fish'), { recursive: true });
    writeFileSync(join(home(), '.bashrc'), 'alias x=y');
    const install = (): Promise<unknown> => run(['-autocomplete-install'], { env: { HOME: home() } });
    await install();
    const once = readFileSync(join(home(), '.bashrc'), 'utf8');
    expect(once).toMatch(/^alias x=y\n.*portolan completion bash.*\n$/);
    await install();
    expect(readFileSync(join(home(), '.bashrc'), 'utf8')).toBe(once);
    const fish = join(home(), '.config/fish/completions/portolan.fish');
    expect(readFileSync(fish, 'utf8')).toContain('complete -c portolan');
    expect(existsSync(join(home(), '.zshrc'))).toBe(false);

    await run(['-autocomplete-uninstall'], { env: { HOME: home() } });
    expect(readFileSync(join(home(), '.bashrc'), 'utf8')).toBe('alias x=y\n');
    expect(existsSync(fish)).toBe(false);
    expect((await run(['-autocomplete-uninstall'], { env: { HOME: home() } })).stdout).toContain('Nothing to do');
  });
});
