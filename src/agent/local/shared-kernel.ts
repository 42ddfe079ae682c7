/**
 * Looks for evidence that an engine's containers run on the agent's kernel, so that they end when it reboots. A Unix
 * socket is no evidence, because it can be forwarded from another host or from a virtual machine.
 */
import { type ContainerInspect, defaultCgroupsOf } from '../../base/interfaces/index.ts';

export interface KernelFiles {
  /** Returns undefined if the file cannot be read. */
  readFile(path: string): Promise<string | undefined>;
  fileExists(path: string): Promise<boolean>;
}

/** A result of false means that it is unknown. */
export async function runsOnThisKernel(files: KernelFiles, { Id: id, State }: ContainerInspect): Promise<boolean> {
  if (!/^[0-9a-f]{64}$/.test(id)) return false;
  const pid = State?.Pid ?? 0;
  if (pid > 0 && (await files.readFile(`/proc/${pid}/cgroup`))?.includes(id) === true) return true;
  return (await Promise.all(defaultCgroupsOf(id).map((path) => files.fileExists(path)))).includes(true);
}
