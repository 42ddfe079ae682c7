// Tests the conditions without which the workflows would fail, or would test something else than they state.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';

const root = join(import.meta.dirname, '../../..');

interface Job {
  readonly strategy?: { readonly matrix: { readonly shard: readonly number[] } };
  readonly steps: readonly { readonly uses?: string; readonly run?: string; readonly with?: object }[];
}

const jobOf = (file: string, name: string): Job =>
  (parse(readFileSync(join(root, '.github/workflows', file), 'utf8')) as { jobs: Record<string, Job> }).jobs[name]!;

const tierWorkflow = './.github/workflows/tier.yml';

test('the shards check out the history, from which earlier releases are built', () => {
  const checkout = jobOf('tier.yml', 'shard').steps.find(({ uses }) => uses?.startsWith('actions/checkout'));
  expect(checkout?.with).toMatchObject({ 'fetch-depth': 0 });
});

test('every shard has a job', () => {
  const { strategy, steps } = jobOf('tier.yml', 'shard');
  const { shard: numbers } = strategy!.matrix;
  expect(numbers).toEqual(numbers.map((_, at) => at + 1));
  expect(steps.at(-1)!.run).toContain('--shard=${{ matrix.shard }}/${{ strategy.job-total }}');
});

test('a release is published only after its tiers have passed', () => {
  expect(jobOf('release.yml', 'publish')).toMatchObject({ needs: ['ci', 'release'] });
  expect(jobOf('release.yml', 'release')).toMatchObject({ uses: tierWorkflow, with: { selection: 'release' } });
  expect(jobOf('release.yml', 'ci')).toMatchObject({ uses: './.github/workflows/ci.yml' });
  expect(jobOf('ci.yml', 'system')).toMatchObject({ uses: tierWorkflow, with: { selection: 'ci' } });
});

test('the nightly run is a soak run', () => {
  expect(jobOf('nightly.yml', 'soak')).toMatchObject({ uses: tierWorkflow, with: { selection: 'soak' } });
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
