/** Finds the containers that share a network namespace. */
import {
  type ContainerInspect,
  type ContainerSummary,
  type DockerEngine,
  isUnknownContainer,
} from '../../../base/interfaces/index.ts';
import { BoundedMap } from '../../../base/lib/index.ts';
import { networkOwnerOf } from '../container/container-facts.ts';
import { findJoinedContainers } from '../container/joined-containers.ts';

/** The number of containers whose network mode is kept. */
const modesMax = 8_192;

interface EngineState {
  readonly modes: BoundedMap<string>;
  /** The request in progress, which concurrent callers share, and the signal of the one that has started it. */
  listing?: { readonly containers: Promise<readonly ContainerSummary[]>; readonly signal: AbortSignal } | undefined;
}

const engineStates = new WeakMap<DockerEngine, EngineState>();

/**
 * Returns all containers of a container's network namespace, including itself and those that have exited.
 * @throws EngineError
 */
export async function findNetworkMembers(
  engine: DockerEngine,
  inspect: ContainerInspect,
  signal: AbortSignal,
): Promise<readonly ContainerInspect[]> {
  const state = engineStates.get(engine) ?? { modes: new BoundedMap<string>({ entriesMax: modesMax }) };
  engineStates.set(engine, state);
  const listed = await listShared(engine, state, signal);
  if (engine.ecsTask !== undefined)
    return await Promise.all(listed.map(({ Id }) => engine.inspectContainer(Id, signal)));

  const inspectIfPresent = (id: string): Promise<ContainerInspect | undefined> =>
    engine.inspectContainer(id, signal).catch((error: unknown) => {
      if (isUnknownContainer(error)) return undefined;
      throw error;
    });
  const ownerRef = networkOwnerOf(inspect);
  const owner = ownerRef === undefined ? inspect : await engine.inspectContainer(ownerRef, signal);
  const joined = await findJoinedContainers(owner, listed, inspectIfPresent, state.modes);
  return [inspect, ...[owner, ...joined].filter(({ Id }) => Id !== inspect.Id)];
}

async function listShared(
  engine: DockerEngine,
  state: EngineState,
  signal: AbortSignal,
): Promise<readonly ContainerSummary[]> {
  const listing = (state.listing ??= {
    containers: engine.listContainers({ all: true }, signal).finally(() => (state.listing = undefined)),
    signal,
  });
  try {
    return await listing.containers;
  } catch (error) {
    if (signal.aborted || !listing.signal.aborted) throw error;
    return await listShared(engine, state, signal);
  }
}
