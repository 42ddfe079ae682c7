// Tests the conditions without which the workflows would fail, or would test something else than they state.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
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
