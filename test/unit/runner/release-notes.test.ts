// Runs the script that turns a section of the changelog into the notes of a GitHub release.
import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ownVersion } from '../../helpers/releases.ts';

const root = join(import.meta.dirname, '../../..');
const script = '.ci/release-notes.mjs';
const repositoryUrl = 'https://example.com/team/portolan';

const runIn = (folder: string, ...args: readonly string[]) =>
  spawnSync(process.execPath, [join(folder, script), ...args], { encoding: 'utf8' });

function notesOf(changelog: string, tag: string): ReturnType<typeof runIn> {
  const folder = mkdtempSync(join(tmpdir(), 'portolan-release-notes-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  cpSync(join(root, script), join(folder, script));
  writeFileSync(join(folder, 'CHANGELOG.md'), changelog);
  return runIn(folder, tag, repositoryUrl);
}

const changelog = '# Changelog\n\n## 2.0.0\n\n## 1.0.10\n\n### Topic\n\n- New\n\n## 1.0.1\n\n- Old\n';

test.each([
  ['v1.0.10', '### Topic\n\n- New\n'],
  ['v1.0.10-rc.1', '### Topic\n\n- New\n'],
  ['v1.0.1', '- Old\n'],
])('the notes of %s are the section of its version', (tag, stdout) => {
  expect(notesOf(changelog, tag)).toMatchObject({ status: 0, stdout });
  expect(notesOf(changelog.replaceAll('\n', '\r\n'), tag)).toMatchObject({ status: 0, stdout });
});

test.each(['3.0.0', '2.0.0'])('the script fails for %s, whose section is missing or empty', (version) => {
  expect(notesOf(changelog, `v${version}`)).toMatchObject({
    status: 1,
    stdout: '',
    stderr: expect.stringContaining(`"## ${version}"`),
  });
});

test('links lead to the files of the tag, and code stays unchanged', () => {
  const files = `${repositoryUrl}/blob/v1.0.0-rc.1`;
  const unchanged = '[c](https://example.org/c) `[d](e)`\n```sh\nlist[0](f) `g`\n```\n';
  expect(notesOf(`## 1.0.0\n[\`a\`](docs/a.md#x)\n${unchanged}[b](#090)`, 'v1.0.0-rc.1').stdout).toBe(
    `[\`a\`](${files}/docs/a.md#x)\n${unchanged}[b](${files}/CHANGELOG.md#090)\n`,
  );
});

test('the script asks for the URL of the repository', () => {
  expect(runIn(root, `v${ownVersion}`)).toMatchObject({ status: 1, stderr: expect.stringContaining('Usage:') });
});

test('the version in package.json has release notes without a relative link', () => {
  const { status, stdout } = runIn(root, `v${ownVersion}`, repositoryUrl);
  expect(status).toBe(0);
  expect(stdout).not.toMatch(/\]\((?!https?:)/);
});
