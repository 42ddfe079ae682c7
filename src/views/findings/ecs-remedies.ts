/** Words the parts of findings that differ for the containers of ECS tasks. */
import { belongsToEcsTask, type ContainerExit, ecsAdvice, type ReportedContainer } from '../../base/model/index.ts';
import { formatList } from '../format.ts';
import { logStep, type Remedy, startStep } from './remedy.ts';

export const taskStatusRemedy = `${ecsAdvice.seeStatus}.`;

export function isExitOfTask(exit: ContainerExit, containers: readonly ReportedContainer[]): boolean {
  return belongsToEcsTask(containers.find(({ id }) => id === exit.id) ?? { name: exit.container });
}

/** Recognizes the default node name of a task's sidecar, which is `ecs-TASKID`. Such a node has no Docker daemon. */
export const isSidecarNode = (node: string): boolean => /^ecs-(?:[\da-f]{32}|[\da-f-]{36})$/.test(node);

/** @param remedy The advice that precedes reading the logs. */
export function logsRemedy(node: string, container: string, remedy?: string): Remedy {
  if (isSidecarNode(node)) return { remedy: [remedy, 'Read its logs in the ECS console.'].filter(Boolean).join(' ') };
  return { remedy, step: logStep(`Read its logs on ${node}`, container) };
}

/** ECS starts the containers of a task itself. */
export function startRemedy(node: string, container: ReportedContainer): Remedy {
  if (belongsToEcsTask(container) || isSidecarNode(node)) return { remedy: taskStatusRemedy };
  return { step: startStep(`If it should run, start it on ${node}`, container.name) };
}

export function taskExitRemedy(node: string, { container, cause, isRemoved }: ContainerExit): Remedy {
  if (cause === 'out-of-memory')
    return { remedy: `Reduce its memory use, or ${ecsAdvice.deployRevision} with a higher memory limit.` };
  return isRemoved ? { remedy: taskStatusRemedy } : logsRemedy(node, container, taskStatusRemedy);
}

/** Returns a sentence with a leading space, or "" unless the container's task has services. */
export function describeServicesOfTask({ ecs }: ReportedContainer, all: readonly ReportedContainer[]): string {
  if (ecs === undefined) return '';
  const inTask = all.filter((each) => each.ecs?.task === ecs.task);
  const names = [...new Set(inTask.flatMap(({ services }) => services.map(({ name }) => name)))];
  return names.length === 0 ? '' : ` Its ECS task provides ${formatList(names)}, whose calls may depend on it.`;
}
