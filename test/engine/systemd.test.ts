// Tests the shipped unit under a real systemd, in a container that mounts this machine's programs. It covers readiness,
// stop, leave, reload, crash recovery and the unit's sandbox.
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { copyFile, chmod, mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { copyProgram } from '../helpers/agents/copy-program.ts';
import { repository } from './support/images/base-images.ts';
import { engineSkipReason, startEngine, type TestEngine } from './support/dockerd.ts';
import { defaultEngineKind } from './support/engine-programs.ts';
import { pollCommand } from './support/poll-command.ts';

const run = promisify(execFile);
const systemd = '/usr/lib/systemd/systemd';
const units = '/usr/lib/systemd/system';
/**
 * The systemd targets that the Portolan unit depends on. Only these files are copied, not the units that they would
 * start.
 */
const neededUnits = ['basic.target', 'sysinit.target', 'network-online.target', 'multi-user.target', 'shutdown.target'];

function skipReason(): string | undefined {
  const missing = [systemd, '/usr/bin/systemctl', '/usr/bin/systemd-notify'].find((path) => !existsSync(path));
  if (missing === undefined) return engineSkipReason({ own: true });
  if (process.env['CI'] === 'true') throw new Error(`no ${missing} here; install systemd`);
  console.log(`systemd tests skipped: no ${missing} here`);
  return missing;
}

/** The timeout of each test and of the setup on a busy machine, in ms. */
const limitMs = 240_000;

describe.skipIf(skipReason() !== undefined)('under systemd', { timeout: limitMs }, () => {
  let engine: TestEngine;
  let dir: string;

  beforeAll(async () => {
    dir = await mkdtemp(join(tmpdir(), 'portolan-systemd-'));
    engine = await startEngine({ own: true });
    await makeRoot();
    await run('tar', ['-C', join(dir, 'root'), '-cf', join(dir, 'root.tar'), '.']);
    await engine.docker('import', join(dir, 'root.tar'), 'stand-in/systemd');
    await engine.run(
      // --privileged is avoided because it requests capabilities that the container running the tests may not have.
      ...['--name', 'host', '--cap-add', 'ALL'],
      // The test environment may lack SYS_RESOURCE, so that capability is dropped on the system's older Docker. Docker
      // 28 needs no such option, because it limits ALL to the available capabilities. It also refuses to drop an
      // unavailable one.
      ...(defaultEngineKind === 'system' ? ['--cap-drop', 'SYS_RESOURCE'] : []),
      ...['--security-opt', 'seccomp=unconfined', '--security-opt', 'apparmor=unconfined', '--cgroupns', 'private'],
      ...['--tmpfs', '/run', '--tmpfs', '/tmp', '--tmpfs', '/sys/fs/cgroup', '-t'],
      ...['-e', 'container=docker', '-v', '/usr:/usr:ro', '-v', `${dir}/local:/usr/local:ro`],
      ...['-v', `${dir}/units:${units}:ro`, 'stand-in/systemd', systemd],
    );
    let output = '';
    await pollCommand(
      () => `systemd to be up\n${output}`,
      async () => {
        output = await engine.docker('logs', 'host');
        return inside('systemctl', 'is-active', 'multi-user.target').catch(() => undefined);
      },
    );
  }, limitMs);

  afterAll(async () => {
    await engine?.close();
    await rm(dir, { recursive: true, force: true });
  });

  async function makeRoot(): Promise<void> {
    const root = join(dir, 'root');
    for (const folder of [
      'etc/systemd/system',
      'etc/portolan/config',
      'usr',
      'proc',
      'sys',
      'dev',
      'run',
      'tmp',
      'var/log',
    ]) {
      await mkdir(join(root, folder), { recursive: true });
    }
    for (const folder of ['bin', 'sbin', 'lib', 'lib64']) await symlink(`usr/${folder}`, join(root, folder));
    await symlink('../run', join(root, 'var/run'));
    const files = {
      'etc/passwd': 'root:x:0:0::/root:/bin/sh\nportolan:x:8500:8500::/var/lib/portolan:/bin/false\n',
      'etc/group': 'root:x:0:\nportolan:x:8500:\ndocker:x:999:\n',
      'etc/machine-id': `${'0123456789abcdef'.repeat(2)}\n`,
      'etc/portolan/portolan.env': 'PORTOLAN_ADVERTISE_ADDR=127.0.0.1\n',
      'etc/portolan/config/own.hcl': [
        'data_dir = "/var/lib/portolan"',
        'node_name = "quay"',
        'retry_join = ["127.0.0.1:9301"]',
        'retry_interval = "500ms"',
        'registrator { enabled = true }',
      ].join('\n'),
    };
    for (const [path, text] of Object.entries(files)) await writeFile(join(root, path), text);
    await copyFile(join(repository, 'deploy/portolan.service'), join(root, 'etc/systemd/system/portolan.service'));
    // Override the unit to log to a file, because there is no journal here, and to keep its open file limit within the
    // test's own limit.
    await mkdir(join(root, 'etc/systemd/system/portolan.service.d'));
    await writeFile(
      join(root, 'etc/systemd/system/portolan.service.d/test.conf'),
      '[Service]\nStandardOutput=append:/var/log/portolan.log\nStandardError=inherit\nLimitNOFILE=4096\n',
    );
    await mkdir(join(dir, 'local/bin'), { recursive: true });
    await mkdir(join(dir, 'local/lib/portolan'), { recursive: true });
    await copyFile(process.execPath, join(dir, 'local/bin/node'));
    await copyFile(join(repository, 'docker/portolan.sh'), join(dir, 'local/bin/portolan'));
    await chmod(join(dir, 'local/bin/portolan'), 0o755);
    copyProgram(join(repository, 'dist/portolan.js'), join(dir, 'local/lib/portolan/portolan.cjs'));
    await mkdir(join(dir, 'units'));
    for (const unit of neededUnits) await copyFile(join(units, unit), join(dir, 'units', unit));
    await symlink('multi-user.target', join(dir, 'units/default.target'));
  }

  const inside = (...command: readonly string[]): Promise<string> => engine.api.exec('host', command);
  const log = (): Promise<string> => inside('cat', '/var/log/portolan.log').catch(() => '');
  const show = async (property: string): Promise<string> =>
    inside('systemctl', 'show', '--value', '-p', property, 'portolan');

  async function waitForProperty(property: string, wanted: string): Promise<void> {
    let last = '';
    await pollCommand(
      () => `${property} to be ${wanted}, not ${last}`,
      async () => {
        last = await show(property);
        if (last !== wanted) last += `\n${(await log()).slice(-2000)}`;
        return last === wanted;
      },
    );
  }

  /** Waits until the second agent in the container reports the unit's agent with the given status. */
  async function waitForMemberStatus(status: string): Promise<void> {
    let last = '';
    await pollCommand(
      () => `the other member to report it as ${status}\n${last}`,
      async () => {
        last = await inside('portolan', 'members', '-http-addr=127.0.0.1:9500').catch(String);
        return new RegExp(`^quay .* ${status} `, 'm').test(last);
      },
    );
  }

  test('the shipped configuration and unit are valid', async () => {
    const config = join(repository, 'deploy/portolan.hcl');
    const { stdout } = await run(process.execPath, [join(repository, 'dist/portolan.js'), 'validate', config]);
    expect(stdout).toContain('Configuration is valid!');
    expect(await inside('systemd-analyze', 'verify', '/etc/systemd/system/portolan.service')).toBe('');
    expect(await show('LoadState')).toBe('loaded');
  });

  test('the unit becomes active once the agent serves local requests, and a failing join does not block other systemd jobs', async () => {
    await inside('systemctl', 'start', 'portolan');
    expect(await show('ActiveState')).toBe('active');
    expect(await inside('portolan', 'info')).toContain('agent:');
    await pollCommand('a join that fails', async () => (await log()).includes('Join cluster failed, will retry'));
    expect(await inside('systemctl', 'list-jobs')).toContain('No jobs running.');
    await engine.docker(
      ...['exec', '-d', 'host', 'portolan', 'agent', '-dev', '-node=other', '-bind=127.0.0.1'],
      ...['-serf-lan-port=9301', '-serf-wan-port=9302', '-server-port=9300', '-http-port=9500', '-dns-port=-1'],
      '-grpc-port=-1',
    );
    await waitForMemberStatus('alive');
  });

  test('the agent runs sandboxed, with a dedicated user and data folder', async () => {
    const status = await inside('cat', `/proc/${await show('MainPID')}/status`);
    expect(status).toMatch(/^Uid:\t8500\t8500\t8500\t8500$/m);
    expect(status).toMatch(/^Groups:\t999 8500 $/m);
    expect(status).toMatch(/^CapBnd:\t0+$/m);
    expect(status).toMatch(/^NoNewPrivs:\t1$/m);
    expect(status).toMatch(/^Seccomp:\t2$/m);
    expect(await inside('stat', '-c', '%U %a', '/var/lib/portolan')).toBe('portolan 750');
    expect(await inside('ls', '/var/lib/portolan')).toContain('node-id');
  });

  test('the environment file is read, and reload reads the configuration again', async () => {
    expect(await log()).toMatch(/Cluster Addr: 127\.0\.0\.1 /);
    const service = 'service { name = "tide" port = 80 }';
    await inside('sh', '-c', `echo '${service}' > /etc/portolan/config/tide.hcl`);
    await inside('systemctl', 'reload', 'portolan');
    await pollCommand('the new service', async () =>
      (await inside('portolan', 'catalog', 'services')).includes('tide'),
    );
    expect(await show('ActiveState')).toBe('active');
  });

  test('the agent is restarted after a crash', async () => {
    const pid = await show('MainPID');
    await inside('kill', '-9', pid);
    await pollCommand('another process', async () => !['0', pid].includes(await show('MainPID')));
    await waitForProperty('ActiveState', 'active');
    await waitForMemberStatus('alive');
  });

  test('stopping the unit makes the agent leave', async () => {
    await inside('systemctl', 'stop', 'portolan');
    expect([await show('ActiveState'), await show('Result')]).toEqual(['inactive', 'success']);
    expect(await log()).toContain('Graceful exit completed');
    await waitForMemberStatus('left');
  });

  test('the unit is not restarted after portolan leave', async () => {
    await inside('systemctl', 'start', 'portolan');
    await waitForMemberStatus('alive');
    await inside('portolan', 'leave');
    await waitForProperty('ActiveState', 'inactive');
    expect(await show('Result')).toBe('success');
    expect(await show('NRestarts')).toBe('0');
  });

  test('the unit of a server without join addresses starts at once, and stops successfully without a graceful leave', async () => {
    const config = 'data_dir = "/var/lib/portolan/server"\nserver = true\nbootstrap = true\n';
    await inside('sh', '-c', `echo '${config}' > /etc/portolan/config/own.hcl`);
    await inside('systemctl', 'start', 'portolan');
    expect(await show('ActiveState')).toBe('active');
    await inside('systemctl', 'stop', 'portolan');
    expect([await show('ActiveState'), await show('Result')]).toEqual(['inactive', 'success']);
    expect((await log()).trim().split('\n').at(-1)).not.toContain('Graceful exit completed');
  });

  test('virtual addresses name the missing capability, and work with the documented drop-in', async () => {
    const service = 'service { name = "tide" address = "192.0.2.9" port = 80 }';
    const config = `${service}\nvirtual_addresses { enabled = true }`;
    await inside('sh', '-c', `echo '${config}' > /etc/portolan/config/tide.hcl`);
    await inside('systemctl', 'start', 'portolan');
    await pollCommand('the problem', async () => (await log()).includes('AmbientCapabilities'));

    const capabilities = 'CAP_NET_ADMIN CAP_NET_BIND_SERVICE';
    const dropIn = `[Service]\nAmbientCapabilities=${capabilities}\nCapabilityBoundingSet=${capabilities}`;
    await inside('sh', '-c', `echo '${dropIn}' > /etc/systemd/system/portolan.service.d/capabilities.conf`);
    await inside('sh', '-c', `echo 'ports { dns = 53 }' >> /etc/portolan/config/tide.hcl`);
    await inside('systemctl', 'daemon-reload');
    await inside('systemctl', 'restart', 'portolan');
    const lookUp = (): Promise<string> => inside('dig', '+short', '@127.0.0.1', 'tide.virtual.consul');
    await expect.poll(lookUp, { timeout: 60_000 }).toMatch(/^198\.1[89]\./);
    await expect.poll(() => inside('nft', 'list', 'table', 'ip', 'portolan')).toContain('192.0.2.9:80');
  });
});
