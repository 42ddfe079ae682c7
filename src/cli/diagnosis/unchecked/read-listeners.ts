/** Reads a container's listeners, unless that could harm the container or give a misleading result. */
import type { ContainerInspect, DockerEngine } from '../../../base/interfaces/index.ts';
import { type Listener, listenersIn, socketTablePaths } from '../../../base/lib/index.ts';
import { findTableObstacle, readOwnSocketTables } from '../../../host/registrator/index.ts';
import type { ProbeSystem } from '../probe/system.ts';
import type { UnjudgedReason } from './judge-listeners.ts';

export interface ListenerSource {
  readonly engine: DockerEngine;
  readonly system: Pick<ProbeSystem, 'readFile'>;
  readonly signal: AbortSignal;
}

/** @throws EngineError */
export async function readListeners(
  inspect: ContainerInspect,
  source: ListenerSource,
): Promise<readonly Listener[] | UnjudgedReason> {
  const { engine, system, signal } = source;
  if (engine.ecsTask !== undefined) {
    // All containers of the task share this command's network namespace.
    const tables = (await Promise.all(socketTablePaths.map((path) => system.readFile(path)))).join('\n');
    return tables.includes('local_address') ? listenersIn(tables) : 'unreadable';
  }
  const obstacle = await findTableObstacle(engine, inspect, signal);
  if (obstacle !== undefined) return obstacle;
  signal.throwIfAborted();
  const { tables, isTruncated } = await readOwnSocketTables(engine, inspect.Id, signal, { skipsShellProbe: true });
  return tables === undefined || isTruncated ? 'unreadable' : listenersIn(tables);
}
