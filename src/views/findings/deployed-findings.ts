/** Explains why a container of a deployed application does not do its work. */
import { commandLine } from '../../base/lib/index.ts';
import {
  type ContainerExit,
  type DeployedContainer,
  type DeployedFault,
  deployedNameOf,
  isDeliberate,
} from '../../base/model/index.ts';
import { ago, type ContainerFinding, describeLastExit, factsOfLastExit, subjectOf } from './finding.ts';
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

/**
 * Returns undefined if the container works, or if the finding of its instance has the output of the failing check.
 * @param exit The last exit, if the agent has seen it. Docker discards the exit code when it restarts a container.
 */
export function deployedFinding(
  node: string,
  container: DeployedContainer,
  exit: ContainerExit | undefined,
  nowMs: number,
): ContainerFinding | undefined {
  const { name, fault, registeredAs } = container;
  if (fault === undefined || fault === 'check-failing') return undefined;
  const services = registeredAs.length > 0 ? registeredAs : (exit?.services ?? [deployedNameOf(container)]);
  const hasEndedSuccessfully = fault === 'exited' || (fault === 'restart-loop' && (exit ?? container).exitCode === 0);
  return {
    ...findingAbout(node, name, [deployedNameOf(container)], fault, detailsOf(container, exit, nowMs)),
    severity: isDeliberate(fault) ? 'warning' : 'critical',
    services,
    ...(fault === 'restart-loop' && factsOfLastExit(exit)),
    ...remedyOfFault(node, name, fault === 'restart-loop' && exit?.cause === 'out-of-memory' ? exit.cause : fault),
    ...(hasEndedSuccessfully && earlyExitGuess),
  };
}

function detailsOf(container: DeployedContainer, exit: ContainerExit | undefined, nowMs: number): string {
  const { fault, state, exitedMs: at, exitCode } = container;
  if (fault === 'restart-loop') return `. ${describeLastExit(exit ?? { cause: 'crashed', at, exitCode }, nowMs)}`;
  if (state !== 'exited' || fault === 'interrupted' || fault === 'start-failed') return '.';
  return ` ${ago(at, nowMs)}${fault === 'stopped' ? '' : `, with exit code ${exitCode}`}.`;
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
        step: { intro: `To start it now, run this on ${node}`, command: docker('start') },
      };
    case 'stopped':
      return {
        step: {
          intro: `Remove the service if it is no longer needed, or start it on ${node}`,
          command: docker('start'),
        },
      };
    case 'paused':
      return { step: { intro: `Resume it on ${node}`, command: docker('unpause') } };
    case 'not-started':
      return { remedy: 'A deployment may have been interrupted. Run it again.' };
    default:
      return { step: logStep(`Read its logs on ${node}`, name) };
  }
}
