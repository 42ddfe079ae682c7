// Builds the agent's image from an installed package, as `portolan host setup` and `portolan host upgrade` do.
import { mkdir, mkdtemp, readFile, rm, utimes } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { BuildEngine } from '../../helpers/engine/images/base-images.ts';
import { installPackage } from '../../helpers/installed-package.ts';
import { skipReason } from './two-hosts.ts';

/** The time for packing or building on a busy machine, in ms. */
const timeout = 300_000;

describe.skipIf(skipReason !== undefined)('the image of an installed package', { timeout }, () => {
  let directory: string;
  let root: string;
  let build: BuildEngine;

  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'portolan-package-'));
    ({ root } = await installPackage(directory));
    // In a checkout, a bundle that is older than the sources would be rebuilt.
    await utimes(join(root, 'dist/portolan.js'), 0, 0);
    await mkdir(join(root, 'node_modules/example'), { recursive: true });
    build = await BuildEngine.start({ kind: 'docker-28' });
  }, timeout);

  afterAll(async () => {
    await build?.engine.close();
    await rm(directory, { recursive: true, force: true });
  }, timeout);

  const run = (...args: string[]): Promise<string> => build.cli(['run', '--rm', '--network=none', ...args]);

  async function expectOfflineBuild(DOCKER_BUILDKIT: string): Promise<void> {
    await build.cli(['build', '--network=none', '--target=build', '-t', 'context', root], { env: { DOCKER_BUILDKIT } });
    expect(await run('context', 'ls', '/build')).not.toContain('node_modules');
    await build.cli(['build', '--network=none', '-t', 'agent', root], { env: { DOCKER_BUILDKIT } });
    const bundle = await readFile(join(root, 'dist/portolan.js'), 'utf8');
    expect(await run('--entrypoint=cat', 'agent', '/usr/local/lib/portolan/portolan.cjs')).toBe(bundle.trim());
    expect(await run('agent', 'version')).toMatch(/^Portolan v/);
    await expect(run('agent', 'deploy')).rejects.toThrow('Install the package on your workstation');
  }

  test('BuildKit uses the packaged bundle, without network access or node_modules', () => expectOfflineBuild('1'));
  test('the classic builder does the same', () => expectOfflineBuild('0'));
});
