/** Creates the component that assesses the containers of deployed applications. */
import type { Registrator } from '../../host/registrator/index.ts';
import { DeployedContainers } from '../deployed/deployed-containers.ts';
import { ProcessLimits } from '../deployed/process-limits.ts';
import { ReleaseLocks } from '../deployed/release-locks.ts';
import type { ContainerRecorder } from '../deployed/container-recorder.ts';
import type { ContainerList } from '../host-report/container-list.ts';
import type { LocalState } from '../local/local-state.ts';
import type { ClusterComponents } from './cluster.ts';
import type { AgentContext } from './context.ts';

export function assembleDeployedContainers(
  { config, clock, engines, logger, metrics }: AgentContext,
  { role, tokens }: ClusterComponents,
  local: {
    readonly registrators: readonly Registrator[];
    readonly lists: readonly ContainerList[];
    readonly exits: ContainerRecorder;
    readonly state: LocalState;
  },
): DeployedContainers {
  const { registrators, lists, exits, state } = local;
  return new DeployedContainers({
    list: async () => (await Promise.all(lists.map((list) => list.poll()))).flat(),
    tracked: () => registrators.flatMap((registrator) => registrator.trackedContainers()),
    checksOf: (serviceId) => state.detailedChecksOf(serviceId),
    exits,
    processLimits: new ProcessLimits((id) =>
      Promise.any(engines.flatMap((engine) => engine.countProcesses?.(id) ?? [])).catch(() => 0),
    ),
    locks: new ReleaseLocks({ caller: role.caller, datacenter: config.datacenter, token: () => tokens.dns, clock }),
    clock,
    logger,
    metrics,
  });
}
