// Tests the health check of compose/host. Scripts replace `portolan` and `sleep`.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { parse } from 'yaml';

const compose = readFileSync(join(import.meta.dirname, '../../../compose/host/compose.yaml'), 'utf8');
const script: string = parse(compose).services.portolan.healthcheck.test[1];
const passed = { status: 0, output: 'The agent is running\n' };
let dir: string;

function startDocker(atMs: number): void {
  writeFileSync(join(dir, 'docker.pid'), '1');
  utimesSync(join(dir, 'docker.pid'), new Date(atMs), new Date(atMs));
}

/** Runs one check. From its probe number `failsFrom` on, `portolan health` runs the commands in `failure`. */
function check({ failsFrom = 100, failure = 'echo Connection refused >&2; exit 1' } = {}) {
  const probe = `echo >>probes; [ "$(wc -l <probes)" -lt ${failsFrom} ] || { ${failure}; }; echo The agent is running`;
  writeFileSync(join(dir, 'portolan'), `#!/bin/sh\n${probe}\n`, { mode: 0o755 });
  writeFileSync(join(dir, 'probes'), '');
  const command = script
    .replaceAll('$$', () => '$')
    .replaceAll(/\/dev\/shm|\/host\/run/g, dir)
    .replace('timeout 30', failure.includes('/bin/sleep') ? 'timeout 0.1' : '$&');
  const env = { PATH: `${dir}:/usr/bin:/bin` };
  const { status, stdout } = spawnSync('/bin/sh', ['-c', command], { cwd: dir, env, encoding: 'utf8' });
  return { status, output: stdout, probes: readFileSync(join(dir, 'probes'), 'utf8').length };
}

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'portolan-health-'));
  writeFileSync(join(dir, 'sleep'), '#!/bin/sh\n', { mode: 0o755 });
  startDocker(0);
});

afterEach(() => rmSync(dir, { recursive: true, force: true }));

test('checks probe once until one has passed, and ten times afterwards', () => {
  expect(check({ failsFrom: 1 })).toEqual({ status: 1, output: 'Connection refused\n', probes: 1 });
  expect([check(), check(), check()]).toEqual([1, 10, 10].map((probes) => ({ ...passed, probes })));
});

test('a check ends at the first failure, and the next one reports a recovery at once', () => {
  check();
  expect(check({ failsFrom: 4 })).toEqual({ status: 1, output: 'Connection refused\n', probes: 4 });
  expect(check()).toEqual({ ...passed, probes: 1 });
});

test('a check fails if the agent does not respond', () => {
  expect(check({ failsFrom: 1, failure: '/bin/sleep 600' })).toMatchObject({
    status: 1,
    output: 'The agent did not respond within 30 seconds\n',
  });
});

test('a check probes once after a restart of Docker, which resets the status of a running container', () => {
  check();
  startDocker(Date.now() + 5_000);
  expect(check()).toEqual({ ...passed, probes: 1 });
});

test('checks always probe once on Podman, which has no daemon', () => {
  rmSync(join(dir, 'docker.pid'));
  expect([check().probes, check().probes]).toEqual([1, 1]);
});
