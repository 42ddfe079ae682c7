// Runs .ci/release.mjs in a small repository, whose build fails while the variable FAIL is set.
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';

function createRepository() {
  const root = mkdtempSync(join(tmpdir(), 'portolan-release-test-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const files = {
    '.ci/release.mjs': readFileSync('.ci/release.mjs', 'utf8'),
    '.gitignore': readFileSync('.gitignore', 'utf8'),
    'package.json': JSON.stringify({ name: 'portolan', version: '9.0.0', files: ['dist'] }),
    'deploy/build/setup.mjs': `import { mkdirSync, writeFileSync } from 'node:fs';
      mkdirSync('dist', { recursive: true });
      if (process.env.FAIL) process.exit(1);
      writeFileSync('dist/contents.cdx.json', '{}');`,
  };
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  const settings = ['-c', 'user.name=test', '-c', 'user.email=test@example.test', '-c', 'commit.gpgsign=false'];
  const git = (...args: string[]) => execFileSync('git', [...settings, ...args], { cwd: root, stdio: 'pipe' });
  git('init');
  git('add', '.');
  git('commit', '--message=change');
  const release = (args: readonly string[], variables = {}) => {
    const env = { ...process.env, npm_config_update_notifier: 'false', ...variables };
    return spawnSync(process.execPath, ['.ci/release.mjs', ...args], { cwd: root, encoding: 'utf8', env });
  };
  return { root, git, release };
}

describe('the release script', { tags: 'ci' }, () => {
  test('can be repeated after a failure and on the tag, and changes no tracked file', () => {
    const { root, git, release } = createRepository();
    expect(release([], { FAIL: '1' })).toMatchObject({ status: 1, stderr: expect.stringContaining('setup.mjs') });
    expect(release([]).status).toBe(0);
    git('tag', '--no-sign', 'v9.0.0');
    expect(release(['9.0.0']).status).toBe(0);

    expect(git('status', '--porcelain').toString()).toBe('');
    const names = ['portolan-9.0.0.cdx.json', 'portolan-9.0.0.tgz'];
    const read = (name: string): Buffer => readFileSync(join(root, 'release', name));
    expect(readdirSync(join(root, 'release')).toSorted()).toEqual(['SHA256SUMS', ...names]);
    const lines = names.map((name) => `${createHash('sha256').update(read(name)).digest('hex')}  ${name}\n`);
    expect(read('SHA256SUMS').toString()).toBe(lines.join(''));
  });

  test('refuses another version than that of package.json, and uncommitted changes', () => {
    const { root, release } = createRepository();
    expect(release(['9.0.1'])).toMatchObject({ status: 1, stderr: expect.stringContaining('the version 9.0.0') });
    writeFileSync(join(root, 'changed'), '');
    expect(release([])).toMatchObject({ status: 1, stderr: expect.stringContaining('not committed') });
  });
});
