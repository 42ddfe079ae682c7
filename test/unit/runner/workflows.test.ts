// Tests the conditions without which the workflows would fail, or would test something else than they state.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { parts } from '../../helpers/tiers.ts';

const root = join(import.meta.dirname, '../../..');

interface Job {
  readonly strategy?: { readonly matrix: { readonly part: readonly string[] } };
  readonly steps: readonly { readonly uses?: string; readonly with?: object }[];
}

const jobOf = (file: string, name: string): Job =>
  (parse(readFileSync(join(root, '.github/workflows', file), 'utf8')) as { jobs: Record<string, Job> }).jobs[name]!;

test.each([
  ['tier.yml', 'part'],
  ['soak.yml', 'soak'],
])('in %s, the job %s checks out the history, from which earlier releases are built', (file, name) => {
  const checkout = jobOf(file, name).steps.find(({ uses }) => uses?.startsWith('actions/checkout'));
  expect(checkout?.with).toMatchObject({ 'fetch-depth': 0 });
});

test('every part of a tier has a job', () => {
  expect(jobOf('tier.yml', 'part').strategy!.matrix.part).toEqual(parts);
});

test('images are published only after all tiers have passed', () => {
  const uses = './.github/workflows/tier.yml';
  expect(jobOf('image.yml', 'publish')).toMatchObject({ needs: ['ci', 'release'] });
  expect(jobOf('image.yml', 'release')).toMatchObject({ uses, with: { tier: 'release' } });
  expect(jobOf('image.yml', 'ci')).toMatchObject({ uses: './.github/workflows/ci.yml' });
  expect(jobOf('ci.yml', 'system')).toMatchObject({ uses, with: { tier: 'ci' } });
});

test.each([
  ['Docker version 28.5.2+dfsg3, build 89c5e8f', 'podman version 5.7.0', ''],
  ['Docker version 29.0.1, build 28.1', 'podman version 5.7.0', 'expected Docker 28'],
  ['Docker version 28.5.2+dfsg3, build 89c5e8f', 'podman version 6.0.0', 'expected Podman 5'],
])('the installation of "%s" and "%s" has the error "%s"', (docker, podman, error) => {
  const folder = mkdtempSync(join(tmpdir(), 'portolan-engines-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [path, text] of Object.entries({ 'docker/bin/dockerd': docker, 'podman/bin/podman': podman, stamp: '' })) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), `#!/bin/sh\necho '${text}'\n`, { mode: 0o755 });
  }
  const script = join(root, 'test/engine/support/check-engine-versions.sh');
  const { status, stderr } = spawnSync('sh', [script, folder], { encoding: 'utf8' });
  expect(stderr).toContain(error);
  expect([status, existsSync(join(folder, 'stamp'))]).toEqual(error === '' ? [0, true] : [1, false]);
});
