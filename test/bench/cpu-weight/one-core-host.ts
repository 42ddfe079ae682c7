/** A Docker host whose containers share one core. Its agent is that of `compose/single-host.yaml`. */
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, rmdirSync, writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import type { TestEngine } from '../../helpers/engine/dockerd.ts';
import { BuildEngine } from '../../helpers/engine/images/base-images.ts';

const run = promisify(execFile);

const core = String(cpus().length - 1);
/** The parent of the containers' cgroups. It keeps the machine's other containers from being their siblings. */
const parentGroup = 'portolan-cpu-weight';
const cpuHierarchy = existsSync('/sys/fs/cgroup/cpu/cpu.shares') ? '/sys/fs/cgroup/cpu' : '/sys/fs/cgroup';
/** The cgroup of each daemon, by a pattern of its command line. The shims belong to containerd. */
const daemonGroups = { 'docker.service': '^dockerd', 'containerd.service': '^[^ ]*containerd' };

export class OneCoreHost {
  readonly engine: TestEngine;
  readonly #build: BuildEngine;
  /** The directory of the engine, which the command lines of its processes contain. */
  readonly #directory: string;

  private constructor(build: BuildEngine) {
    this.engine = build.engine;
    this.#build = build;
    this.#directory = dirname(build.socketDir);
  }

  static async create(): Promise<OneCoreHost> {
    const args = ['--exec-opt=native.cgroupdriver=cgroupfs', `--cgroup-parent=/${parentGroup}`];
    return new OneCoreHost(await BuildEngine.start({ agentImage: 'cached', args }));
  }

  /** Starts the agent, and returns the address of its container DNS. */
  async startAgent(): Promise<string> {
    // Without this route, nothing that the agent sends can leave the machine.
    await run('nsenter', [`--net=${this.engine.netns}`, 'ip', 'route', 'delete', 'default']);
    const override = join(this.#directory, 'override.json');
    const service = { cpuset: core, volumes: [`${this.#build.socketDir}:/host/run:ro`] };
    writeFileSync(override, JSON.stringify({ services: { portolan: service } }));
    await this.#build.cli(['compose', '-f', 'compose/single-host.yaml', '-f', override, 'up', '-d', '--wait']);
    return this.engine.docker('network', 'inspect', 'bridge', '-f', '{{(index .IPAM.Config 0).Gateway}}');
  }

  async setAgentShares(shares: number): Promise<void> {
    await this.engine.docker('update', `--cpu-shares=${shares}`, 'portolan');
  }

  /** Starts a container on the core, and returns its ID. */
  run(...args: readonly string[]): Promise<string> {
    return this.engine.run(`--cpuset-cpus=${core}`, ...args);
  }

  runEndlessLoop(): Promise<string> {
    return this.run('--network=none', 'acme/plain', 'sh', '-c', 'while :; do :; done');
  }

  /** Moves Docker's daemons to the core, and makes them siblings of the containers, as the cgroup driver `systemd` does. */
  async confineDaemons(): Promise<void> {
    for (const [name, pattern] of Object.entries(daemonGroups)) {
      const group = join(cpuHierarchy, parentGroup, name);
      mkdirSync(group, { recursive: true });
      const { stdout } = await run('pgrep', ['-f', `${pattern}.*${this.#directory}/`]);
      for (const pid of stdout.trim().split('\n')) {
        writeFileSync(join(group, 'cgroup.procs'), pid);
        await run('taskset', ['--all-tasks', '--pid', '--cpu-list', core, pid]);
      }
    }
  }

  async close(): Promise<void> {
    await this.engine.close();
    for (const hierarchy of ['.', ...readdirSync('/sys/fs/cgroup')]) {
      for (const name of [...Object.keys(daemonGroups), '.']) {
        const group = join('/sys/fs/cgroup', hierarchy, parentGroup, name);
        if (existsSync(group)) rmdirSync(group);
      }
    }
  }
}
