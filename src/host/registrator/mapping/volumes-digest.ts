import { createHash } from 'node:crypto';
import type { ContainerInspect } from '../../../base/interfaces/index.ts';
import { isDataMount } from '../../../base/model/index.ts';
import { isInEcsTask } from '../container/container-facts.ts';

/** The number of hex digits. They only need to tell the containers of one service on one host apart. */
const digestLength = 8;

/**
 * Identifies where a container keeps its data, or returns undefined if it has no writable volume. It is a digest, because
 * everyone who may read the service would otherwise learn the paths of the host.
 */
export function volumesDigest(inspect: ContainerInspect): string | undefined {
  // ECS gives each task its own writable mounts, and decides itself how many tasks run.
  if (isInEcsTask(inspect)) return undefined;
  const sources = (inspect.Mounts ?? []).filter(isDataMount).map(({ Source = '' }) => Source);
  if (sources.length === 0) return undefined;
  return createHash('sha256').update(sources.sort().join('\0')).digest('hex').slice(0, digestLength);
}
