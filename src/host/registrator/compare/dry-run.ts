/**
 * Computes the services that a registrator with the given settings would register for the running containers, without
 * writing anything.
 */
import type { Clock, ContainerInspect, DockerEngine, EcsAgent } from '../../../base/interfaces/index.ts';
import { readServiceMeta } from '../../../base/model/index.ts';
import type { RegisteredService } from '../backend-interface.ts';
import { isRunning } from '../container/container-facts.ts';
import { EngineInspector } from '../engine/inspector.ts';
import { mapContainer, type Mapping } from '../mapping/map-container.ts';
import type { RegistratorOptions } from '../options/options.ts';
import { type Settings, settingsOf } from '../mapping/option-validation.ts';

/** A running container and the services that it maps to. */
export interface MappedContainer {
  readonly inspect: ContainerInspect;
  readonly mapping: Mapping;
}

export interface DryRun {
  readonly settings: Settings;
  readonly containers: readonly MappedContainer[];
}

export interface DryRunDeps {
  readonly engine: DockerEngine;
  readonly options: RegistratorOptions;
  readonly clock: Clock;
  readonly ecsAgent?: EcsAgent;
}

/**
 * Creates a function that reads the engine's containers on each call. That function rejects if the engine does not
 * respond. It takes the agent's services, whose cluster ports the containers would keep.
 * @param stopping Aborts a call that is in progress.
 */
export function createDryRunner(
  deps: DryRunDeps,
  stopping: AbortSignal,
): (registered?: Iterable<RegisteredService>) => Promise<DryRun> {
  const reader = new EngineInspector(deps, stopping);
  return async (registered = []) => {
    const assigned = clusterPortsOf(registered);
    // Only an agent with virtual addresses has assigned any.
    const clusterPortAccess = assigned.size > 0 ? 'members' : deps.options.clusterPortAccess;
    const settings = settingsOf({ ...deps.options, clusterPortAccess }, await reader.identify());
    const containers: MappedContainer[] = [];
    for (const { Id: id } of await reader.list({ all: false })) {
      const inspect = await reader.inspect(id);
      // The container may have exited since it was listed.
      if (inspect === undefined || !isRunning(inspect)) continue;
      const facts = { ...(await reader.factsOf(inspect, undefined)), clusterPorts: assigned.get(id) ?? new Map() };
      containers.push({ inspect, mapping: mapContainer(facts, settings) });
    }
    return { settings, containers };
  };
}

/** Returns the cluster ports of the services, by the container's ID and then by its port, such as `80/tcp`. */
function clusterPortsOf(services: Iterable<RegisteredService>): Map<string, Map<string, { readonly port: number }>> {
  const byContainer = new Map<string, Map<string, { readonly port: number }>>();
  for (const { meta } of services) {
    const { container, containerPort, protocol, clusterPort } = readServiceMeta(meta);
    if (container === undefined || clusterPort === undefined) continue;
    const ports = byContainer.get(container) ?? new Map<string, { readonly port: number }>();
    byContainer.set(container, ports.set(`${containerPort}/${protocol}`, { port: clusterPort }));
  }
  return byContainer;
}
