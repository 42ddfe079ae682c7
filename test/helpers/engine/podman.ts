/** Configures a Podman API service that keeps all its state in one directory. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { podmanBinDir } from './engine-programs.ts';

/** A controller belongs to one hierarchy, so a machine with cgroup v1 has a v2 hierarchy without the CPU controller. */
export const hasCgroupV1 = (): boolean => /^cgroup \/sys\/fs\/cgroup\/cpu /m.test(readFileSync('/proc/mounts', 'utf8'));
/** Replaces cgroup v1 with the v2 hierarchy. It must run in a separate mount namespace. */
export const mountCgroupV2 = 'umount -R /sys/fs/cgroup && mount -t cgroup2 none /sys/fs/cgroup';

/** Later versions require cgroup v2, and isolate every network from all others by default. */
export function isPodman5(): boolean {
  return execFileSync(join(podmanBinDir, 'podman'), ['--version'], { encoding: 'utf8' }).includes(' version 5.');
}

/** Returns the command of the API service. It gets a mount namespace with cgroup v2 if it cannot use the machine's cgroups. */
export function podmanServiceCommand(host: string): readonly string[] {
  const service = ['podman', 'system', 'service', '--time=0', host];
  if (!hasCgroupV1() || isPodman5()) return service;
  return ['unshare', '--mount', '--propagation=slave', 'sh', '-c', `${mountCgroupV2} && exec "$@"`, 'sh', ...service];
}

/** Writes the configuration files into `dir` and returns the environment variables that select them. */
export async function configurePodman(dir: string, subnet: string): Promise<Record<string, string>> {
  const configDir = join(dir, '.config/containers');
  await mkdir(configDir, { recursive: true });
  const files = {
    'containers.conf': `
      [containers]
      default_ulimits = []
      # The cgroup v2 hierarchy of a machine with cgroup v1 lacks the controller for the default limit.
      pids_limit = 0
      log_driver = "k8s-file"
      [engine]
      cgroup_manager = "cgroupfs"
      conmon_path = ["${podmanBinDir}/conmon"]
      events_logger = "file"
      helper_binaries_dir = ["${podmanBinDir}"]
      lock_type = "file"
      runtime = "${podmanBinDir}/runc"
      tmp_dir = "${dir}/tmp"
      [network]
      default_subnet = "${subnet}"
      network_config_dir = "${dir}/networks"
    `,
    'storage.conf': `
      [storage]
      driver = "vfs"
      graphroot = "${dir}/data"
      runroot = "${dir}/run"
    `,
    'registries.conf': '',
    // The policy accepts any image, because the tests import unsigned images from local archives.
    'policy.json': JSON.stringify({ default: [{ type: 'insecureAcceptAnything' }] }),
  };
  for (const [name, text] of Object.entries(files)) await writeFile(join(configDir, name), text);
  if (!isPodman5()) await defineDefaultNetwork(join(dir, 'networks'), subnet);
  return {
    HOME: dir,
    CONTAINERS_CONF: join(configDir, 'containers.conf'),
    CONTAINERS_STORAGE_CONF: join(configDir, 'storage.conf'),
    CONTAINERS_REGISTRIES_CONF: join(configDir, 'registries.conf'),
  };
}

/** Returns the IDs of the monitor processes (conmon) of the service that has its state in `dir`. */
export async function monitorsOf(dir: string): Promise<number[]> {
  const pids = (await readdir('/proc')).map(Number).filter(Number.isInteger);
  const monitors: number[] = [];
  for (const pid of pids) {
    const [program, ...args] = (await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '')).split('\0');
    if (program?.endsWith('/conmon') === true && args.some((arg) => arg.startsWith(`${dir}/`))) monitors.push(pid);
  }
  return monitors;
}

/**
 * Kills the monitors of a stopped service, and the containers that they still have. The monitor of each exec waits for five
 * minutes after its command has ended, even if the container is removed, and then starts Podman, which recreates `dir`.
 */
export async function endMonitors(dir: string): Promise<void> {
  for (const monitor of await monitorsOf(dir)) {
    const children = await readFile(`/proc/${monitor}/task/${monitor}/children`, 'utf8').catch(() => '');
    for (const pid of [monitor, ...(children.match(/\d+/g) ?? []).map(Number)]) {
      try {
        process.kill(pid, 'SIGKILL');
      } catch {
        // The process has ended by itself.
      }
    }
  }
}

/** Defines the default network without isolation, as Podman 5 has it. Its options can be set only in a file. */
async function defineDefaultNetwork(networksDir: string, subnet: string): Promise<void> {
  const network = {
    name: 'podman',
    id: '1'.repeat(64),
    driver: 'bridge',
    network_interface: 'podman0',
    subnets: [{ subnet }],
    options: { isolate: 'false' },
    ipam_options: { driver: 'host-local' },
  };
  await mkdir(networksDir, { recursive: true });
  await writeFile(join(networksDir, 'podman.json'), JSON.stringify(network));
}
