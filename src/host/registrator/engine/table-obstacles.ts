/** Finds the reasons not to run the command that prints a container's socket tables. */
import type { ContainerInspect, DockerEngine } from '../../../base/interfaces/index.ts';

/** The processes that must be free below a container's limit. The runtime needs several threads to start a command. */
const spareProcessesMin = 32;
/** The memory that must be free below a container's limit, in bytes. The runtime's own memory counts toward that limit. */
const spareMemoryBytesMin = 16 * 1024 * 1024;
/** These runtimes have their own kernel, whose socket tables may be incomplete. */
const sandboxRuntimes = /runsc|gvisor|kata|krun/i;
/** The parent cgroups that the engines choose by themselves. Rootless Podman reports its default. */
const defaultParents = /^\/?(?:docker|libpod_parent|(?:system|machine|user)\.slice)?$/;

export function isSandboxed(inspect: ContainerInspect): boolean {
  return sandboxRuntimes.test(inspect.OCIRuntime ?? inspect.HostConfig?.Runtime ?? '');
}

/**
 * Whether a command could exceed a limit of memory or processes. No engine reports the limits and usage of a parent
 * cgroup, such as that of an ECS task or a pod, so those may always be near.
 * @throws EngineError
 */
export async function isNearLimit(
  engine: DockerEngine,
  { Id, HostConfig }: ContainerInspect,
  signal: AbortSignal,
): Promise<boolean> {
  if (!defaultParents.test(HostConfig?.CgroupParent ?? '')) return true;
  const userLimits = (HostConfig?.Ulimits ?? []).filter(({ Name = '' }) => /nproc$/i.test(Name));
  const processesMax = lowestLimit([HostConfig?.PidsLimit, ...userLimits.map(({ Soft }) => Soft)]);
  const memoryBytesMax = lowestLimit([HostConfig?.Memory]);
  if (processesMax === Infinity && memoryBytesMax === Infinity) return false;
  const { processes, memoryBytes } = (await engine.readUsage?.(Id, signal)) ?? {};
  const lacksRoom = (limit: number, used: number | undefined, spare: number): boolean =>
    limit !== Infinity && (used === undefined || used + spare > limit);
  return (
    lacksRoom(processesMax, processes, spareProcessesMin) || lacksRoom(memoryBytesMax, memoryBytes, spareMemoryBytesMin)
  );
}

/** Docker reports the absence of a limit as null, 0 or -1. */
const lowestLimit = (limits: readonly (number | null | undefined)[]): number =>
  Math.min(...limits.map((limit) => (limit && limit > 0 ? limit : Infinity)));
