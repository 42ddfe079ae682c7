// Installs `compose/host` manually and with the script of `portolan host`, on hosts with and without the CPU controller.
// A BusyBox container takes the agent's place, because only the runtime applies the weight.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, onTestFinished, test } from 'vitest';
import { engineSkipReason, startEngine } from '../helpers/engine/dockerd.ts';
import { composeConfigDirs, engineEnv, type EngineKind } from '../helpers/engine/engine-programs.ts';
import { repository } from '../helpers/engine/images/base-images.ts';
import { hasCgroupV1, isPodman5, mountCgroupV2 } from '../helpers/engine/podman.ts';

const run = promisify(execFile);
const timeout = 300_000;
const hostFile = readFileSync(join(repository, 'compose/host/compose.yaml'), 'utf8');
const fileWithoutWeight = hostFile.replace(/^ +cpu_shares:.*\n/m, '');

const withoutController = {
  v1: 'umount /sys/fs/cgroup/cpu',
  v2: mountCgroupV2,
};

/** @param mounts Commands that change the mounts that the engine sees. */
async function startHost(kind: EngineKind, mounts = 'true', composeVersion = '5') {
  const directory = mkdtempSync(join(tmpdir(), 'portolan-cpu-weight-'));
  const holder = spawn('unshare', ['--mount', '--propagation=slave', 'sh', '-c', `${mounts}; echo $?; exec cat`]);
  onTestFinished(() => {
    holder.kill();
    rmSync(directory, { recursive: true, force: true });
  });
  expect(String(await once(holder.stdout, 'data'))).toBe('0\n');
  const engine = await startEngine({ kind, mountNamespace: `/proc/${holder.pid}/ns/mnt` });
  onTestFinished(() => engine.close(), timeout);
  await engine.docker('tag', 'acme/plain', 'portolan:next');

  const write = (name: string, text: string): void => writeFileSync(join(directory, name), text, { mode: 0o755 });
  const override = (settings: object = {}): void => {
    const service = {
      entrypoint: ['sh', '-c', 'echo agent running!; exec sleep 1000000'],
      stop_signal: 'SIGKILL',
      healthcheck: { disable: true },
      volumes: ['./portolan:/bin/portolan:ro'],
      ...settings,
    };
    write('compose.override.yaml', JSON.stringify({ services: { portolan: service } }));
  };
  override();
  write('portolan', '#!/bin/sh\n[ "$PORTOLAN_LOCAL_CONFIG" != broken ]\n');
  const env = {
    ...engineEnv(kind),
    DOCKER_HOST: engine.host,
    DOCKER_CONFIG: composeConfigDirs[composeVersion],
    DOCKER_SOCKET: engine.host.replace('unix://', ''),
  };
  // The script prints its errors to stdout, but only stderr is part of a failure's message.
  const sh = async (...args: readonly string[]): Promise<string> =>
    (await run('sh', ['-c', 'sh "$@" >&2', 'sh', ...args], { cwd: directory, env })).stderr;
  const inspect = (format: string): Promise<string> => engine.docker('inspect', '-f', format, 'portolan');

  return {
    override,
    sh,
    isRunning: async (): Promise<boolean> => (await inspect('{{.State.Running}}')) === 'true',
    startManually(settings = ''): Promise<string> {
      write('compose.yaml', hostFile);
      write('cluster.secret', '');
      write('.env', `PORTOLAN_IMAGE=portolan:next\n${settings}\n`);
      return sh('-c', 'docker compose up -d');
    },
    /** Replaces the agent. With `seconds`, the script returns to the previous one after a failure. */
    install(file: string, settings = '', ...seconds: readonly string[]): Promise<string> {
      mkdirSync(join(directory, 'next'));
      write('next/compose.yaml', file);
      write('next/cluster.secret', '');
      write('next/.env', `${settings}\n`);
      return sh(join(repository, 'deploy/remote/replace-agent.sh'), ...seconds);
    },
    /** Returns the shares that the kernel has for the agent's cgroup. */
    async shares(): Promise<number> {
      const groups = readFileSync(`/proc/${await inspect('{{.State.Pid}}')}/cgroup`, 'utf8');
      return Number(readFileSync(`/sys/fs/cgroup/cpu${/:cpu:(.*)/.exec(groups)![1]}/cpu.shares`, 'utf8'));
    },
  };
}

const isSkipped = engineSkipReason({ kind: 'podman-5' }) !== undefined || !hasCgroupV1();
const supportsCgroupV1 = (kind: EngineKind): boolean => kind !== 'podman-5' || isPodman5();
const withoutSupport = 'this version of Podman does not support cgroup v1';

describe.skipIf(isSkipped)("the agent's CPU weight", { tags: 'release', timeout }, () => {
  test.for([
    ['docker-28', '5'],
    ['docker-28', '2.26.1'],
    ['podman-5', '5'],
  ] as const)(
    'comes with an upgrade on %s with Compose %s, unless the user sets another',
    async ([kind, version], { skip }) => {
      skip(!supportsCgroupV1(kind), withoutSupport);
      const host = await startHost(kind, 'true', version);
      await host.install(fileWithoutWeight);
      await expect(host.install(hostFile, 'PORTOLAN_LOCAL_CONFIG=broken', '1')).rejects.toThrow(
        'the previous one runs again',
      );
      expect(await host.shares()).toBe(1024);
      await host.install(hostFile, '', '60');
      expect(await host.shares()).toBe(20_480);
      await host.sh('-c', 'docker compose up -d --force-recreate');
      expect(await host.shares()).toBe(20_480);
      await expect(host.install(hostFile, 'PORTOLAN_CPU_SHARES=high', '60')).rejects.toThrow('agent keeps running');
      await host.install(hostFile, 'PORTOLAN_CPU_SHARES=0', '60');
      expect(await host.shares()).toBe(1024);
      host.override({ cpu_shares: 512 });
      await host.install(hostFile, '', '60');
      expect(await host.shares()).toBe(512);
    },
  );

  test('applies to a manual start only if the user sets it', async () => {
    const host = await startHost('docker-28');
    await host.startManually();
    expect(await host.shares()).toBe(1024);
    await host.startManually('PORTOLAN_CPU_SHARES=20480');
    expect(await host.shares()).toBe(20_480);
  });

  test.for([
    ['docker-28', 'v1', false],
    ['docker-28', 'v2', false],
    ['podman-5', 'v1', false],
    ['podman-5', 'v2', true],
  ] as const)(
    'does not prevent a start on %s with cgroup %s and no CPU controller',
    async ([kind, version, retries], { skip }) => {
      skip(version === 'v1' && !supportsCgroupV1(kind), withoutSupport);
      const host = await startHost(kind, withoutController[version]);
      await host.startManually();
      expect(await host.isRunning()).toBe(true);
      await host.install(fileWithoutWeight);
      const output = await host.install(hostFile, '', '60');
      expect(output.includes('starts without a CPU weight')).toBe(retries);
      expect(await host.isRunning()).toBe(true);
      await host.sh('-c', 'docker compose up -d --force-recreate');
      expect(await host.isRunning()).toBe(true);
    },
  );
});
