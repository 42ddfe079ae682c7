// Packs and installs the last commit with each supported version of npm, as docs/installation.md describes it. It needs
// the npm registry and Chromium.
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { TestAgent } from '../helpers/agents/test-agent.ts';
import { browserSkipReason, openBrowser, readServiceRow } from '../helpers/browser.ts';
import { commandBlocks } from '../helpers/manual-blocks.mjs';

const run = promisify(execFile);
/** Detects a hang, in ms. A case installs and builds the whole project, which can take over 400 s on two busy cores. */
const timeout = 1_200_000;
const isSkipped = browserSkipReason() !== undefined;
const [newestMajor, ...olderMajors] = [12, 11] as const;
const repository = resolve(import.meta.dirname, '../..');
const blocks = commandBlocks(readFileSync(join(repository, 'docs/installation.md'), 'utf8'));
const documented = (text: string): string => blocks.find(({ code }) => code.includes(text))!.code;

let directory: string;
let globalConfig: string;

const newPrefix = (): string => mkdtempSync(join(directory, 'my präfix-'));

/** Runs a script with one version of npm, in a directory that is also the global prefix. Returns its output. */
async function withNpm(major: number, script: string, cwd = newPrefix()): Promise<string> {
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

/** Adds the files of another project to a folder above an installation. None of them may affect the build. */
function addForeignProject(folder: string): void {
  const compilerOptions = { jsx: 'react', useDefineForClassFields: false, paths: { preact: ['./missing'] } };
  const files = {
    'tsconfig.json': JSON.stringify({ compilerOptions }),
    'package.json': JSON.stringify({ name: 'foreign', workspaces: ['lib/node_modules/portolan/.build-*'] }),
    'node_modules/supports-color/index.js': 'exports.isForeign = true;',
    'node_modules/kerberos/index.js': 'exports.isForeign = true;',
  };
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
}

async function expectServiceInWebUi(prefix: string): Promise<void> {
  const agent = await TestAgent.create({ mode: 'dev', config: { service: { name: 'blog', port: 8080 } } });
  onTestFinished(() => agent.close());
  agent.program = join(prefix, 'bin/portolan');
  await agent.start();
  const browser = await openBrowser();
  onTestFinished(() => browser.close());
  expect(await readServiceRow(browser, agent.ports.http, 'blog')).toContain('blog');
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'portolan-npm-'));
  globalConfig = (await run('npm', ['config', 'get', 'globalconfig'])).stdout.trim();
  for (const clone of ['fresh', 'built']) {
    await run('git', ['clone', '--quiet', repository, join(directory, clone)]);
  }
  // The bundle of a git checkout also contains its commit, which a package does not know.
  rmSync(join(directory, 'built/.git'), { recursive: true });
}, timeout);

afterAll(() => rmSync(directory, { recursive: true, force: true }), timeout);

describe.skipIf(isSkipped).each([newestMajor])('npm %i', { timeout }, describeInstallations);
describe.skipIf(isSkipped).each(olderMajors)('npm %i', { timeout, tags: 'nightly' }, describeInstallations);

function describeInstallations(major: number): void {
  beforeAll(async () => {
    await withNpm(major, `npm install --no-audit --prefix=../npm-${major} npm@${major}`);
    expect(Number.parseInt(await withNpm(major, 'npm --version'))).toBe(major);
  }, timeout);

  // The versions share the built clone, so only the first one runs the setup of `npm start` and `npm test`.
  test('the package of a built clone installs, runs and provides the bundle of the image without a registry', async () => {
    const prefix = newPrefix();
    const output = await withNpm(
      major,
      `(cd ../built\n${documented('npm pack')}\n)
      mv ../built/portolan-*.tgz .
      export npm_config_cache="$PWD/empty-cache" npm_config_offline=true
      ${documented('--offline')}
      node lib/node_modules/portolan/deploy/build/setup.mjs --bundle
      cd lib/node_modules/portolan && npm start -- -h 2>&1`,
      prefix,
    );
    expect(output).toContain('Usage: portolan agent');
    expect(output).toMatch(/^Portolan v\d/m);
    await expectServiceInWebUi(prefix);
  });

  // This package is not built here, because its first run is the same as that of an installation from git.
  test('the package of a fresh clone installs with its sources', async () => {
    const output = await withNpm(
      major,
      'npm pack ../fresh && npm install -g ./portolan-*.tgz && ls -L bin/portolan lib/node_modules/portolan/src',
    );
    expect(output).toMatch(/^main\.ts$/m);
  });

  test('an installation from a git URL builds the same files as a clone at its first run', async () => {
    const prefix = newPrefix();
    addForeignProject(prefix);
    const script = documented('--allow-git').replace(/git\+\S+/, `git+file://${directory}/fresh`);
    expect(await withNpm(major, script, prefix)).toMatch(/^Portolan v\d/m);
    await expectServiceInWebUi(prefix);
    // Each program writes its own code cache.
    const compare = 'diff -rq --exclude=cache ../built/dist lib/node_modules/portolan/dist 2>&1 || true';
    expect(await withNpm(major, `(cd ../built && npm run build) >&2\n${compare}`, prefix)).toBe('');
  });
}
