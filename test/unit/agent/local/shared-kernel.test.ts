import { expect, test } from 'vitest';
import { runsOnThisKernel } from '../../../../src/agent/local/shared-kernel.ts';

const Id = 'ab'.repeat(32);

function examine(files: Record<string, string>): Promise<boolean> {
  return runsOnThisKernel(
    { readFile: async (path) => files[path], fileExists: async (path) => path in files },
    { Id, State: { Pid: 40 } },
  );
}

test.each([
  ['its process is visible', { '/proc/40/cgroup': `0::/custom/${Id}\n` }, true],
  ['only its systemd scope is visible', { [`/sys/fs/cgroup/system.slice/docker-${Id}.scope`]: '' }, true],
  ['only its cgroup v1 is visible', { [`/sys/fs/cgroup/pids/docker/${Id}`]: '' }, true],
  ['another process has its process ID', { '/proc/40/cgroup': '0::/system.slice/cron.service\n' }, false],
  ['only the containers of another daemon are visible', { [`/sys/fs/cgroup/docker/${'c'.repeat(64)}`]: '' }, false],
  ['nothing is visible, as behind a forwarded socket', {}, false],
])('the evidence for a container if %s', async (_title, files, expected) => {
  expect(await examine(files)).toBe(expected);
});
