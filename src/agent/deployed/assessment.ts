/** Decides whether a deployed container runs as expected. The functions are pure. */
import { type DeployedContainer, type DeployedFault, isDeliberate, stateNotePrefixes } from '../../base/lib/index.ts';
import type { HealthCheck } from '../../base/model/index.ts';
import { type ContainerExplanation, isStateCheckId } from '../../host/registrator/index.ts';
import { containerStateOf, hasNoResult, serviceMaintenanceIn } from '../../views/index.ts';
import { type Ending, settlingMs } from './endings.ts';

/** Docker takes a shorter run for a failed start, and delays the next one, in ms. */
const stableRunMs = 10_000;
/** A program that ends sooner with exit code 0 has probably detached or printed its usage, in ms. */
const batchMsMin = 3_000;
/** How long a new container may fail its checks or restart while its deployment waits for it, in ms. */
const startupMs = 120_000;

export type DeployedExplanation = ContainerExplanation & Required<Pick<ContainerExplanation, 'compose' | 'deployment'>>;

interface Observation {
  readonly container: DeployedExplanation;
  /** The checks of all its services. */
  readonly checks: readonly HealthCheck[];
  /** Undefined unless the container has exited. */
  readonly ending: Ending | undefined;
  /** Whether it has crashed several times, and has not yet run for longer than between those crashes. */
  readonly keepsCrashing: boolean;
  readonly isAtProcessLimit: boolean;
  readonly previous: DeployedContainer | undefined;
  readonly nowMs: number;
}

export function assess(observation: Observation): DeployedContainer {
  const { container, checks } = observation;
  const { id, name, image, compose, deployment, services } = container;
  const { imageId, startedMs, exitedMs, exitCode, restarts, health } = deployment;
  const fault = faultOf(observation);
  const maintenance = serviceMaintenanceIn(checks)?.kind;
  const isPending = fault === undefined && checks.some(({ Status, Output }) => hasNoResult(Status, Output));
  const state = containerStateOf({
    status: fault === 'restart-loop' ? 'restarting' : container.state,
    exitCode,
    isJob: fault === undefined,
    health: isPending ? 'starting' : health,
    isDrained: maintenance === 'drain',
    isInMaintenance: maintenance === 'service',
    isServing: fault === undefined,
  });
  const registeredAs = [...new Set(services.map((service) => service.name))];
  return {
    id,
    name,
    ...compose,
    image,
    imageId,
    state,
    startedMs,
    exitedMs,
    exitCode,
    restarts,
    registeredAs,
    ...(fault && { fault }),
  };
}

function faultOf(observation: Observation): DeployedFault | undefined {
  const { container, checks, ending, previous, nowMs } = observation;
  const { state, startError, deployment } = container;
  if (startError !== undefined) return 'start-failed';
  // The exit is known a moment before Docker's restart is.
  if (ending === 'finished' && deployment.restartsAlways && nowMs - deployment.exitedMs < settlingMs)
    return previous?.fault;
  if (ending === 'finished') return deployment.mayComplete ? undefined : 'exited';
  if (ending !== undefined) return ending;
  if (state === 'created') return 'not-started';
  if (state === 'paused') return 'paused';
  if (isInRestartLoop(observation)) return 'restart-loop';
  if (state !== 'running' || deployment.health === 'starting' || serviceMaintenanceIn(checks)) return undefined;
  if (checks.some(isStopCheck)) return 'stopped';
  if (observation.isAtProcessLimit) return 'process-limit';
  if (checks.some(isFailing)) return 'check-failing';
  return deployment.health === 'unhealthy' ? 'unhealthy' : undefined;
}

const isStopCheck = ({ CheckID, ServiceID, Output }: HealthCheck): boolean =>
  isStateCheckId(CheckID, ServiceID) && Output.startsWith(stateNotePrefixes.stopping);

const isFailing = ({ Status, Output }: HealthCheck): boolean => Status === 'critical' && !hasNoResult(Status, Output);

/** A worker may end after each batch of work and rely on its restart policy, so a restart alone is not a fault. */
function isInRestartLoop({ container: { state, deployment }, keepsCrashing, previous, nowMs }: Observation): boolean {
  if (keepsCrashing) return true;
  const { startedMs, exitedMs, exitCode, restarts } = deployment;
  if (state === 'restarting') return exitedMs - startedMs < (exitCode === 0 ? batchMsMin : stableRunMs);
  return previous?.fault === 'restart-loop' && restarts > 0 && nowMs - startedMs < stableRunMs;
}

/** Returns whether a deployment in progress would explain the container's state. It does not excuse an older failure. */
export function mayBeReleasing({ fault, state }: DeployedContainer, createdMs: number, nowMs: number): boolean {
  if (fault === undefined) return state === 'starting' || state === 'drained';
  return isDeliberate(fault) || nowMs - createdMs < startupMs;
}
