// Tests the conditions without which the workflows would fail, or would test something else than they state.
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { soakFiles } from '../../runner/soak-files.ts';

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

test("the search with the marker test's new seeds is not part of the nightly run", { tags: 'ci' }, () => {
  expect(jobOf('marker-search.yml', 'search').steps.at(-1)).toEqual({
    run: 'node test/simulation/deployment/marker-search.ts',
    env: { PORTOLAN_SOAK: 'true' },
  });
  expect(soakFiles()).not.toContain('simulation/deployment/markers.test.ts');
});

test('each job names a version of its runner image, so that a new image cannot fail an unchanged commit', () => {
  const folder = join(root, '.github/workflows');
  const text = readdirSync(folder)
    .map((file) => readFileSync(join(folder, file), 'utf8'))
    .join('');
  const images = text.match(/(?<=runs-on: ).*/g)!;
  expect(images.filter((image) => !/^(?:ubuntu|macos)-[\d.]+$/.test(image))).toEqual([]);
});

/** Runs the last step of a release with a stub of `gh`, and returns the calls that follow the lookup of the release. */
function attachPackage(tag: string, releaseExists: boolean): string[] {
  const cwd = mkdtempSync(join(tmpdir(), 'portolan-workflow-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  mkdirSync(join(cwd, 'release'));
  for (const name of ['a.json', 'b.tgz']) writeFileSync(join(cwd, 'release', name), '');
  const stub = `gh() { if [[ $2 == view ]]; then ${releaseExists}; else echo "$*"; fi; }`;
  const script = `${stub}\n${jobOf('release.yml', 'publish').steps.at(-1)!.run}`;
  const env = { PATH: process.env['PATH'], GITHUB_REF_NAME: tag };
  const { status, stdout } = spawnSync('bash', ['--norc', '-ec', script], { cwd, env, encoding: 'utf8' });
  expect(status).toBe(0);
  return stdout.trim().split('\n');
}

test('a release gets its files when it is created, because an immutable release accepts none later', () => {
  expect(attachPackage('v1.0.0', false)).toEqual([
    expect.stringMatching(/^release create v1\.0\.0 release\/a\.json release\/b\.tgz (?!.*--prerelease)/),
  ]);
  expect(attachPackage('v1.0.0-rc.1', false)).toEqual([expect.stringMatching(/ --prerelease$/)]);
});

test('the first job fails for a tag without release notes, and the release gets those notes', () => {
  const commandsOf = (job: string): string[] => jobOf('release.yml', job).steps.map(({ run = '' }) => run);
  const printNotes = commandsOf('package').find((command) => command.includes('release-notes.mjs'))!;
  const env = { PATH: process.env['PATH'], GITHUB_SERVER_URL: 'https://example.com', GITHUB_REPOSITORY: 'a/b' };
  const statusFor = (tag: string): number | null =>
    spawnSync('bash', ['--norc', '-ec', printNotes], { cwd: root, env: { ...env, GITHUB_REF_NAME: tag } }).status;
  expect(['v0.10.0', 'v0.0.1'].map(statusFor)).toEqual([0, 1]);
  for (const job of ['ci', 'release']) expect(jobOf('release.yml', job)).toMatchObject({ needs: 'package' });

  expect(commandsOf('publish')).toContain(`${printNotes} >release-notes.md`);
  expect(attachPackage('v1.0.0', false)).toEqual([expect.stringContaining(' --notes-file release-notes.md')]);
});

test('a repeated job completes and publishes the draft of an interrupted one', () => {
  expect(attachPackage('v1.0.0', true)).toEqual([
    'release upload v1.0.0 release/a.json release/b.tgz --clobber',
    'release edit v1.0.0 --notes-file release-notes.md --draft=false',
  ]);
});
