/** Finds the running containers in which the kernel has killed a process for lack of memory. */
import { belongsToEcsTask, ecsAdvice, memoryKillsMs, type ReportedContainer } from '../../base/model/index.ts';
import { count } from '../format.ts';
import { ago, type ContainerFinding, subjectOf } from './finding.ts';

/** The findings are warnings, because the program may replace the process and keep serving calls. */
export function memoryFindings(
  node: string,
  containers: readonly ReportedContainer[],
  nowMs: number,
): readonly ContainerFinding[] {
  return containers.flatMap((container): ContainerFinding[] => {
    const { name, state, verdict: { memoryKills } = {} } = container;
    if (memoryKills === undefined || state !== 'running' || nowMs - memoryKills.at > memoryKillsMs) return [];
    const services = [...new Set(container.services.map((service) => service.name))];
    const kills = `${count(memoryKills.count, 'time')} within an hour, last ${ago(memoryKills.at, nowMs)}`;
    return [
      {
        code: 'process_out_of_memory',
        severity: 'warning',
        node,
        container: name,
        services,
        label: 'has run out of memory',
        cause: `${subjectOf(node, name, services)} has run out of memory ${kills}. The kernel has killed a process, and the container still runs.`,
        remedy: belongsToEcsTask(container)
          ? `Reduce its memory use, or ${ecsAdvice.deployRevision} with a higher memory limit.`
          : `Raise its memory limit on ${node}, or reduce its memory use.`,
      },
    ];
  });
}
