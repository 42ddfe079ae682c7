// Packs and installs the last commit with each supported version of npm, as docs/installation.md describes it. It needs
// the npm registry.
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { commandBlocks } from '../helpers/manual-blocks.mjs';

const run = promisify(execFile);
const timeout = 400_000;
const [newestMajor, ...olderMajors] = [12, 11, 10] as const;
const repository = resolve(import.meta.dirname, '../..');
const blocks = commandBlocks(readFileSync(join(repository, 'docs/installation.md'), 'utf8'));
const documented = (text: string): string => blocks.find(({ code }) => code.includes(text))!.code;

let directory: string;
let globalConfig: string;

/** Runs a script with one version of npm, in an empty directory that is also the global prefix. Returns its output. */
async function withNpm(major: number, script: string): Promise<string> {
  const cwd = mkdtempSync(join(directory, 'prefix-'));
  const npm = join(directory, `npm-${major}/node_modules/.bin`);
  const env = {
    ...process.env,
    PATH: [join(cwd, 'bin'), npm, dirname(process.execPath), process.env['PATH']].join(':'),
    NODE_EXTRA_CA_CERTS: process.env['PORTOLAN_TEST_CA_CERTS'],
    npm_config_prefer_offline: 'true',
    npm_config_update_notifier: 'false',
    npm_config_loglevel: 'error',
    npm_config_prefix: cwd,
    // npm would otherwise look for its global configuration, which holds the registry settings, below the new prefix.
    npm_config_globalconfig: globalConfig,
  };
  return (await run('sh', ['-ec', script], { cwd, env })).stdout;
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'portolan-npm-'));
  globalConfig = (await run('npm', ['config', 'get', 'globalconfig'])).stdout.trim();
  for (const clone of ['fresh', 'built']) {
    await run('git', ['clone', '--quiet', repository, join(directory, clone)]);
  }
}, timeout);

afterAll(() => rmSync(directory, { recursive: true, force: true }), timeout);

describe.each([newestMajor])('npm %i', { timeout }, describeInstallations);
describe.each(olderMajors)('npm %i', { timeout, tags: 'nightly' }, describeInstallations);

function describeInstallations(major: number): void {
  beforeAll(async () => {
    await withNpm(major, `npm install --no-audit --prefix=../npm-${major} npm@${major}`);
    expect(Number.parseInt(await withNpm(major, 'npm --version'))).toBe(major);
  }, timeout);

  // The versions share the built clone, so only the first one runs the setup of `npm start` and `npm test`.
  test('the package of a built clone installs, runs and provides the bundle of the image without a registry', async () => {
    const output = await withNpm(
      major,
      `(cd ../built\n${documented('npm pack')}\n)
      mv ../built/portolan-*.tgz .
      export npm_config_cache="$PWD/empty-cache" npm_config_offline=true
      ${documented('--offline')}
      node lib/node_modules/portolan/deploy/build/setup.mjs --bundle
      cd lib/node_modules/portolan && npm start -- -h 2>&1`,
    );
    expect(output).toContain('Usage: portolan agent');
    expect(output).toMatch(/^Portolan v\d/m);
  });

  // This package is not built here, because its first run is the same as that of an installation from git.
  test('the package of a fresh clone installs with its sources', async () => {
    const output = await withNpm(
      major,
      'npm pack ../fresh && npm install -g ./portolan-*.tgz && ls -L bin/portolan lib/node_modules/portolan/src',
    );
    expect(output).toMatch(/^main\.ts$/m);
  });

  test('an installation from a git URL builds itself at its first run', async () => {
    const script = documented('--allow-git').replace(/git\+\S+/, `git+file://${directory}/fresh`);
    expect(await withNpm(major, script)).toMatch(/^Portolan v\d/m);
  });
}
