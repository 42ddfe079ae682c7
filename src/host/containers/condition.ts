/** Decides whether a container works. The functions are pure. */
import {
  awaitsResult,
  type ContainerVerdict,
  type DeployedFault,
  type DetailedCheck,
  hasFailed,
  isDeliberate,
  isStarting,
  portWaitOf,
  serviceMaintenanceIn,
  withoutUnusedPorts,
} from '../../base/model/index.ts';
import type { Inspection } from './inputs.ts';
import type { RunHistory } from './ledger.ts';
import { causeOfExit, endedRunOf, isCompletedBatch, isFailedStart, settlingMs, stableRunMs } from './runs.ts';

interface Observation extends RunHistory {
  readonly container: Inspection;
  /** The checks of all its services, without those that report its state. */
  readonly checks: readonly DetailedCheck[];
  readonly isAtProcessLimit: boolean;
  readonly hasNeverPassed: boolean;
  readonly hasNeverWorked: boolean;
  readonly previous: ContainerVerdict | undefined;
  readonly nowMs: number;
}

/** Why Docker restarts a container, or has just done so. `crash` is not yet known to be part of a loop. */
type Restart = 'batch' | 'crash' | 'loop';

export function assess(observation: Observation): ContainerVerdict {
  const { container, hasNeverPassed, memoryKills } = observation;
  const checks = withoutUnusedPorts(observation.checks);
  const { exitCode = 0, health } = container.run ?? {};
  const status = isRestartDue(observation) ? 'restarting' : container.state;
  const restart = restartOf(observation, status);
  const fault = faultOf({ ...observation, checks }, status, restart);
  const maintenance = serviceMaintenanceIn(checks)?.kind;
  const isPending = fault === undefined && (isOpeningPort(checks) || checks.some(awaitsResult));
  const state = containerStateOf({
    status: fault === 'restart-loop' ? 'restarting' : status,
    exitCode,
    isJob: fault === undefined && container.deployment !== undefined,
    health: isPending ? 'starting' : health,
    isDrained: maintenance === 'drain',
    isInMaintenance: maintenance === 'service',
    isServing: fault === undefined,
  });
  return {
    state,
    ...(fault !== undefined && isReported(fault, container) && { fault }),
    ...(health !== undefined && { health }),
    ...(restart === 'batch' && { isBatchWorker: true }),
    ...(fault === 'restart-loop' && mayRecycleItself(observation) && { isRecycling: true }),
    ...(restart === 'crash' && { hasJustRestarted: true }),
    ...(hasNeverPassed && { hasNeverPassed }),
    ...(memoryKills && status === 'running' && { memoryKills }),
    ...(status === 'exited' && exitOf(observation)),
  };
}

function exitOf({ container, lastCause: cause, ending, hadMemoryKill }: Observation): Pick<ContainerVerdict, 'exit'> {
  const { run } = container;
  const code = run?.exitCode ?? container.exitCode;
  if (code === undefined) return {};
  const wasOutOfMemory = run?.wasOutOfMemory === true || hadMemoryKill;
  const likelyCause = ending === 'stopped' && code !== 0 ? ending : causeOfExit({ ...run, exitCode: code });
  const causes = cause ? { cause } : { likelyCause };
  return { exit: { code, ...causes, ...(wasOutOfMemory && { wasOutOfMemory }) } };
}

/** A container that has never worked is excluded, because its deployment has failed and the retry must fail too. */
function mayRecycleItself({ lastRun, hasNeverWorked, isAtProcessLimit }: Observation): boolean {
  return lastRun !== undefined && !isFailedStart(lastRun) && !hasNeverWorked && !isAtProcessLimit;
}

/** An exit is known before Docker's restart is, and long before it if Docker is slow. */
function isRestartDue({ container: { state, run }, ending, keepsCrashing, nowMs }: Observation): boolean {
  if (state !== 'exited' || run === undefined) return false;
  if (run.isExitUnconfirmed !== true)
    return ending === 'finished' && run.restartsAlways && nowMs - run.exitedMs < settlingMs;
  const hasEndedByItself = ending === 'finished' || ending === 'crashed' || ending === 'out-of-memory';
  return (hasEndedByItself && run.restartsAlways) || (keepsCrashing && run.restarts > 0);
}

function restartOf(observation: Observation, status: string): Restart | undefined {
  const { container, keepsCrashing, lastRun, previous, nowMs } = observation;
  const { run, reportedState } = container;
  if (run === undefined || (status !== 'running' && status !== 'restarting')) return undefined;
  // A loop that has reached the threshold of traffic raises an alert too, even if the agent has missed its exits.
  if (keepsCrashing || reportedState === 'restart-loop') return 'loop';
  if (status === 'restarting') {
    // The time of an unconfirmed exit includes the delay of its event.
    const ended = (run.isExitUnconfirmed && lastRun) || endedRunOf(run);
    if (isFailedStart(ended)) return 'loop';
    return isCompletedBatch(ended) ? 'batch' : 'crash';
  }
  if (run.restarts === 0 || nowMs - run.startedMs >= stableRunMs) return undefined;
  if (lastRun === undefined ? previous?.isBatchWorker : isCompletedBatch(lastRun)) return 'batch';
  return previous?.fault === 'restart-loop' ? 'loop' : 'crash';
}

function faultOf(observation: Observation, status: string, restart: Restart | undefined): DeployedFault | undefined {
  const { container, checks, ending } = observation;
  const { startError, run, deployment } = container;
  if (startError !== undefined) return 'start-failed';
  if (restart === 'loop') return 'restart-loop';
  // A server that moves to the background also exits with code 0, but never passes its checks.
  if (status === 'restarting') return restart === 'batch' && observation.hasNeverPassed ? 'restart-loop' : undefined;
  if (ending === 'finished') return deployment?.mayComplete === false ? 'exited' : undefined;
  if (ending !== undefined) return ending;
  if (status === 'created') return 'not-started';
  if (status === 'paused') return 'paused';
  if (status !== 'running' || run?.health === 'starting' || serviceMaintenanceIn(checks)) return undefined;
  if (container.reportedState === 'stopping') return 'stopped';
  if (observation.isAtProcessLimit) return 'process-limit';
  if (checks.some(hasFailed) && !isOpeningPort(checks)) return 'check-failing';
  return run?.health === 'unhealthy' ? 'unhealthy' : undefined;
}

/** Nothing says that a container that was not deployed should run, so only an unintended state counts. */
function isReported(fault: DeployedFault, { deployment, skipped }: Inspection): boolean {
  if (deployment !== undefined) return true;
  return fault === 'start-failed' ? skipped.some(({ meant }) => !meant) : !isDeliberate(fault);
}

const isOpeningPort = (checks: readonly DetailedCheck[]): boolean =>
  checks.some((check) => portWaitOf(check) === 'starting') && isStarting(checks);

interface StateFacts {
  readonly status: string;
  readonly exitCode: number;
  readonly isJob: boolean;
  readonly health: string | undefined;
  readonly isInMaintenance: boolean;
  readonly isDrained: boolean;
  readonly isServing: boolean;
}

/** Returns the state that `portolan app ps` prints. */
export function containerStateOf(facts: StateFacts): string {
  const { status, exitCode, isJob, health } = facts;
  if (status !== 'running') return isJob && status === 'exited' && exitCode === 0 ? 'completed' : status;
  if (facts.isInMaintenance) return 'maintenance';
  if (facts.isDrained) return 'drained';
  if (health === 'starting') return health;
  return facts.isServing ? (health ?? status) : 'unhealthy';
}
