/** The hierarchy of cgroup v2, and the one of cgroup v1 that counts processes. */
const hierarchies = ['', '/pids'];

/**
 * Returns the directories in which Docker or Podman creates a container's cgroup by default. The systemd unit hides the
 * processes of other users from the agent, but not their cgroups.
 */
export function defaultCgroupsOf(containerId: string, mountPath = '/sys/fs/cgroup'): readonly string[] {
  if (!/^[0-9a-f]{64}$/.test(containerId)) return [];
  const cgroups = [
    `system.slice/docker-${containerId}.scope`,
    `docker/${containerId}`,
    `machine.slice/libpod-${containerId}.scope`,
  ];
  return hierarchies.flatMap((hierarchy) => cgroups.map((cgroup) => `${mountPath}${hierarchy}/${cgroup}`));
}
