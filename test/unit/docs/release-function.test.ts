// Runs the release function of the reverse proxy guide with stand-ins for `docker` and `portolan`.
// test/engine/bridge-proxies runs it on real Docker.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { commandBlocks } from '../../helpers/manual-blocks.mjs';
import { pasteIntoZsh, shouldTestZsh } from '../../helpers/zsh.ts';

const guide = readFileSync(join(import.meta.dirname, '../../../docs/guides/reverse-proxy.md'), 'utf8');
const recipe = commandBlocks(guide).find(({ code }) => code.includes('release()'))!.code;

/** As in Compose, `ps` lists a stopped container only with `-a`. */
const standIns = `docker() {
  case "$*" in
    'compose ps -a '*) cat running stopped ;;
    'compose ps '*) cat running ;;
    inspect*) [ $# -gt 3 ] && sh inspect ;;
    'compose up '*) echo "docker $*" >>changes; echo new-1 >>running ;;
    *) echo "docker $*" >>changes ;;
  esac
}
portolan() { echo "portolan $*" >>changes; }`;

const healthyFiles = { running: 'old-1\n', stopped: '', inspect: 'echo', changes: '' };
const writableVolume = { inspect: 'echo /volumes/data' };
const replacement = [
  'docker compose up -d --no-deps --no-recreate --scale web=2 web',
  'portolan wait new-1',
  'portolan drain -min-healthy=1 old-1',
  'docker stop old-1',
  'docker rm old-1',
];

describe.for([
  { name: 'Bash', program: 'bash', options: ['-c'] },
  { name: 'zsh', program: pasteIntoZsh, options: [] },
])('the release function in $name', { tags: 'ci' }, ({ name, program, options }) => {
  const skip = name === 'zsh' && !shouldTestZsh();

  function release(files: Partial<typeof healthyFiles>, flag = ''): { output: string; changes: string[] } {
    const cwd = mkdtempSync(join(tmpdir(), 'portolan-release-'));
    onTestFinished(() => rmSync(cwd, { recursive: true, force: true }));
    for (const [file, text] of Object.entries({ ...healthyFiles, ...files })) writeFileSync(join(cwd, file), text);
    // On the left of `&&`, the shell's option to exit at an error has no effect, as in a user's shell.
    const script = `${standIns}\n${recipe}\nrelease web 1 ${flag} 2>&1 && echo released || echo failed`;
    const { stdout } = spawnSync(program, [...options, script], { cwd, encoding: 'utf8' });
    return { output: stdout.trim(), changes: readFileSync(join(cwd, 'changes'), 'utf8').split('\n').slice(0, -1) };
  }

  test.skipIf(skip).each([
    ['a running container', {}, ''],
    ['a stopped container', { running: '', stopped: 'old-1\n' }, ''],
    ['a container whose volumes are allowed', writableVolume, '--allow-volumes'],
  ])('replaces %s', (_name, files, flag) => {
    expect(release(files, flag)).toEqual({ output: 'released', changes: replacement });
  });

  test.skipIf(skip).each([
    ['the inspection fails', { inspect: 'echo no response >&2; exit 1' }, /^no response\nfailed$/],
    ['a running container has a writable volume', writableVolume, /can write to these volumes.\nfailed$/],
    [
      'a stopped container has a writable volume',
      { ...writableVolume, running: '', stopped: 'old-1\n' },
      /can write to these volumes.\nfailed$/,
    ],
    ['the service has no container', { running: '' }, /^Refused, because web has no container.*\nfailed$/],
  ])('changes nothing if %s', (_name, files, output) => {
    expect(release(files)).toEqual({ output: expect.stringMatching(output), changes: [] });
  });
});
