/** Configures a Podman API service that keeps all its state in one directory. */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { podmanBinDir } from './engine-programs.ts';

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
  return {
    HOME: dir,
    CONTAINERS_CONF: join(configDir, 'containers.conf'),
    CONTAINERS_STORAGE_CONF: join(configDir, 'storage.conf'),
    CONTAINERS_REGISTRIES_CONF: join(configDir, 'registries.conf'),
  };
}
