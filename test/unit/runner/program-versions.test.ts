// Tests the scripts that check and print the versions of the installed programs, with stubs in place of the programs.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';

const root = join(import.meta.dirname, '../../..');

const stub = (output: string): string => `#!/bin/sh\necho '${output}'\n`;

function createFolder(files: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(join(tmpdir(), 'portolan-versions-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text, { mode: 0o755 });
  }
  return folder;
}

const runScript = (path: string, folder: string) => spawnSync('sh', [join(root, path), folder], { encoding: 'utf8' });

test.each([
  ['Docker version 28.5.2+dfsg3, build 89c5e8f', 'podman version 5.7.0', ''],
  ['Docker version 29.0.1, build 27.1', 'podman version 6.1.1', ''],
  ['Docker version 100.0.0, build 89c5e8f', 'podman version 10.0.0', ''],
  ['Docker version 27.5.1, build 28.1', 'podman version 5.7.0', 'expected Docker 28 or later'],
  ['Docker version dev, build 28.1', 'podman version 5.7.0', 'expected Docker 28 or later'],
  ['Docker version 28.5.2+dfsg3, build 89c5e8f', 'podman version 4.9.5', 'expected Podman 5 or later'],
])('the installation of "%s" and "%s" has the error "%s"', (docker, podman, error) => {
  const folder = createFolder({ 'docker/bin/dockerd': stub(docker), 'podman/bin/podman': stub(podman), stamp: '' });
  const { status, stderr } = runScript('test/engine/support/check-engine-versions.sh', folder);
  expect(stderr).toEqual(error === '' ? '' : expect.stringContaining(error));
  expect([status, existsSync(join(folder, 'stamp'))]).toEqual(error === '' ? [0, true] : [1, false]);
});

/** Returns the lines about the programs in the folder, without those about the machine's own programs. */
function printedVersions(files: Readonly<Record<string, string>>): readonly string[] {
  const { status, stdout, stderr } = runScript('test/helpers/programs/print-versions.sh', createFolder(files));
  expect([status, stderr]).toEqual([0, '']);
  expect(stdout).toMatch(/^Node\.js \(PATH\) +v\d+\./m);
  return stdout
    .split('\n')
    .filter((line) => line !== '' && !line.includes('(PATH)'))
    .map((line) => line.replace(/ {2,}/, ': '));
}

test('the version of every installed program is printed on one line', { tags: 'ci' }, () => {
  const lines = printedVersions({
    'engines/docker/bin/dockerd': stub('Docker version 29.0.1'),
    'engines/docker/bin/containerd': stub('containerd 2.2.0'),
    'engines/docker/bin/runc': stub('runc version 1.4.3\nspec: 1.3.0'),
    'engines/podman/bin/podman': stub('podman version 6.1.1'),
    'engines/docker-cli.version': '28.5.2\n',
    'engines/docker-compose.version': '5.5.1\n',
    'compose/2.26.1/cli-plugins/docker-compose': stub('dev'),
    'peer/usr/bin/consul': stub('Consul v1.8.7\nProtocol 2 spoken by default'),
  });
  expect(lines).toEqual([
    'Docker: Docker version 29.0.1',
    'containerd: containerd 2.2.0',
    'runc: runc version 1.4.3',
    'Podman: podman version 6.1.1',
    'Docker CLI: 28.5.2',
    'Compose: 5.5.1',
    'Compose: 2.26.1',
    'Consul: Consul v1.8.7',
  ]);
});

test('programs that are not installed are omitted', { tags: 'ci' }, () => {
  expect(printedVersions({})).toEqual([]);
});
