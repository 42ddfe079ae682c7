/**
 * Arranges the CPU cgroups as systemd does. The containers, dockerd and containerd (with its shims and runc) are siblings
 * in `system.slice`, and a user's commands run in `user.slice`. All hosts share one `system.slice`, so that each agent
 * competes with all busy containers.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Machine } from '../../engine/production/machine.ts';

const mount = '/sys/fs/cgroup';
const root = `portolan-saturated-${process.pid}`;
const systemSlice = join(root, 'system.slice');
/** The CPU shares of the whole benchmark. During a measurement, other programs of the machine must not affect it. */
const rootShares = { measuring: 65_536, otherwise: 1024 } as const;
/** The default weight of a cgroup. It equals `CPUWeight=100` of systemd. */
const defaultShares = 1024;
/** The weight that the manual recommends for dockerd and containerd, as a multiple of the default. */
export const daemonWeight = 10;
const pidFiles = { docker: '/run/docker.pid', containerd: '/run/docker/containerd/containerd.pid' };

const cgroupOf = (host: Machine, daemon: string): string => join('cpu', systemSlice, `${host.name}-${daemon}.service`);
const read = (...path: readonly string[]): string => readFileSync(join(mount, ...path), 'utf8').trim();

function write(path: string, file: string, value: string | number): void {
  mkdirSync(join(mount, path), { recursive: true });
  writeFileSync(join(mount, path, file), String(value));
}

export class Cgroups {
  readonly dockerdArgs = [`--cgroup-parent=/${systemSlice}`];
  readonly #formerCgroups = readFileSync('/proc/self/cgroup', 'utf8');

  /**
   * Moves this process, and thus the commands that it starts, to `user.slice`.
   * @param cpus The cores on which everything runs, in the format of `cpuset.cpus`. The default is all cores.
   */
  constructor(cpus: string | undefined) {
    if (!existsSync(join(mount, 'cpu/cpu.shares'))) throw new Error('this benchmark needs cgroup v1');
    write(join('cpuset', root), 'cpuset.cpus', cpus ?? read('cpuset/cpuset.cpus'));
    write(join('cpuset', root), 'cpuset.mems', read('cpuset/cpuset.mems'));
    write(join('cpuset', root), 'cgroup.procs', process.pid);
    write(join('cpu', root, 'user.slice'), 'cgroup.procs', process.pid);
  }

  /** Gives each daemon of a host its own cgroup with the recommended weight. No container may have started yet. */
  async moveDaemons(host: Machine): Promise<void> {
    for (const [daemon, pidFile] of Object.entries(pidFiles)) {
      await host.sh('mkdir -p "$1"; cat "$2" >"$1/cgroup.procs"', join(mount, cgroupOf(host, daemon)), pidFile);
    }
    this.#setDaemonWeight(host, daemonWeight);
  }

  /** Runs a measurement in which the daemons of a host have the default weight, like each container. */
  withDefaultDaemonWeight<T>(host: Machine, measure: () => Promise<T>): Promise<T> {
    this.#setDaemonWeight(host, 1);
    return measure().finally(() => this.#setDaemonWeight(host, daemonWeight));
  }

  /** Returns the IDs of a container's processes. It makes no request to Docker, which is slow during a measurement. */
  processesOf(containerId: string): readonly number[] {
    return read('cpu', systemSlice, containerId, 'cgroup.procs').split('\n').map(Number);
  }

  setMeasuring(isMeasuring: boolean): void {
    write(join('cpu', root), 'cpu.shares', isMeasuring ? rootShares.measuring : rootShares.otherwise);
  }

  /** Removes the cgroups. All other processes in them must have ended. */
  remove(): void {
    for (const [, controllers, path] of this.#formerCgroups.matchAll(/^\d+:(cpu|cpu,cpuacct|cpuset):(.*)$/gm)) {
      write(join(controllers!, path!), 'cgroup.procs', process.pid);
    }
    for (const controller of readdirSync(mount)) {
      const directory = join(mount, controller, root);
      if (existsSync(directory)) execFileSync('find', [directory, '-depth', '-type', 'd', '-delete']);
    }
  }

  #setDaemonWeight(host: Machine, factor: number): void {
    for (const daemon of Object.keys(pidFiles)) write(cgroupOf(host, daemon), 'cpu.shares', factor * defaultShares);
  }
}
