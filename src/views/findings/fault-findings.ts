/** Words the faults that an agent reports in its verdicts, and their remedies. */
import { commandLine } from '../../base/lib/index.ts';
import type { ContainerExit, DeployedFault } from '../../base/model/index.ts';
import { logsRemedy } from './ecs-remedies.ts';
import { type ContainerFinding, describeLastExit, factsOfLastExit, subjectOf } from './finding.ts';
import { earlyExitGuess, logsCommand, logStep, type Remedy, startStep } from './remedy.ts';

type Kind = readonly [code: ContainerFinding['code'], label: string];

const kinds: Readonly<Record<DeployedFault, Kind>> = {
  'restart-loop': ['restart_loop', 'is in a restart loop'],
  'check-failing': ['check_failing', 'fails a check'],
  unhealthy: ['check_failing', 'fails its HEALTHCHECK'],
  'process-limit': ['container_at_process_limit', 'is at its pids_limit, and can start no process or thread'],
  'start-failed': ['container_start_failed', 'could not be started'],
  crashed: ['container_crashed', 'crashed'],
  'out-of-memory': ['container_out_of_memory', 'ran out of memory'],
  killed: ['container_killed', 'was killed'],
  exited: ['container_down', 'ended by itself'],
  interrupted: ['container_down', 'has not started since Docker or its host restarted'],
  stopped: ['container_stopped', 'was stopped'],
  paused: ['container_stopped', 'is paused'],
  'not-started': ['container_stopped', 'has never been started'],
};

/** A later version may report further faults. */
const kindOf = (fault: DeployedFault): Kind =>
  Object.hasOwn(kinds, fault) ? kinds[fault] : ['container_down', 'does not work'];

export const faultLabelOf = (fault: DeployedFault): string => kindOf(fault)[1];

/** @param details What follows the words for the fault in the cause. */
export function findingAbout(
  node: string,
  container: string,
  services: readonly string[],
  fault: DeployedFault,
  details = '.',
): ContainerFinding {
  const [code, label] = kindOf(fault);
  const cause = `${subjectOf(node, container, services)} ${label}${details}`;
  return { code, severity: 'critical', node, container, services, label, cause };
}

export function restartLoopFinding(
  node: string,
  container: string,
  services: readonly string[],
  exit: Pick<ContainerExit, 'cause' | 'at' | 'exitCode'> | undefined,
  nowMs: number,
): ContainerFinding {
  const last = exit === undefined ? '' : ` ${describeLastExit(exit, nowMs)}`;
  return {
    ...findingAbout(node, container, services, 'restart-loop', `.${last}`),
    ...factsOfLastExit(exit),
    ...logsRemedy(node, container),
    ...(exit?.cause === 'out-of-memory' && { remedy: 'Raise its memory limit, or reduce its memory use.' }),
    ...(exit?.exitCode === 0 && earlyExitGuess),
  };
}

export function remedyOfFault(node: string, name: string, fault: DeployedFault): Remedy {
  const docker = (command: string, flags = {}): string => commandLine(`docker ${command}`, flags, [name]);
  switch (fault) {
    case 'unhealthy':
      return {
        step: {
          intro: `Read its logs and the output of the check on ${node}`,
          command: `${logsCommand(name)}; ${docker('inspect', { '--format': '{{json .State.Health.Log}}' })}`,
          shows: 'log',
        },
      };
    case 'killed':
      return { step: startStep(`If it should run, start it on ${node}`, name) };
    case 'process-limit':
      return {
        remedy:
          'Raise the limit, or set "init: true" if it collects zombie processes. If it has fewer processes than the limit, the rest are threads or zombies.',
        step: { intro: `List them on ${node}`, command: docker('top') },
      };
    case 'out-of-memory':
      return { remedy: 'Raise its memory limit or reduce its memory use, and deploy it again.' };
    case 'interrupted':
      return {
        remedy: 'A service needs "restart: unless-stopped" to start with its host.',
        step: startStep(`To start it now, run this on ${node}`, name),
      };
    case 'stopped':
      return { step: startStep(`Remove the service if it is no longer needed, or start it on ${node}`, name) };
    case 'paused':
      return { step: { intro: `Resume it on ${node}`, command: docker('unpause') } };
    case 'not-started':
      return { remedy: 'A deployment may have been interrupted. Run it again.' };
    default:
      return { step: logStep(`Read its logs on ${node}`, name) };
  }
}
