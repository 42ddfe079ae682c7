// Checks the workstation's scripts with ShellCheck, which test/engine/support/install.sh installs.
// @schedule light
import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { engineSkipReason } from '../helpers/engine/dockerd.ts';
import { repository } from '../helpers/engine/images/base-images.ts';

test.skipIf(engineSkipReason() !== undefined)('deploy/cluster.sh passes ShellCheck', { timeout: 600_000 }, () => {
  const { status, stdout, stderr } = spawnSync('shellcheck -x deploy/*.sh deploy/application/*.sh', {
    cwd: repository,
    shell: true,
    encoding: 'utf8',
  });
  expect([status, stdout + stderr]).toEqual([0, '']);
});
