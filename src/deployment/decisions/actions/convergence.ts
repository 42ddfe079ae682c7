/** Decides what one service needs on one host. */
import type { Container } from '../../input/hosts.ts';
import type { Situation } from '../../input/situation.ts';
import { hasUnassessedRestarts, isInDoubt, isWorkingBatchWorker } from '../../input/verdicts.ts';
import { type ServiceOnHost, onEachHost } from '../placement/service-on-host.ts';
import { hasChangedPortOrigin } from '../ports/port-labels.ts';
import type { Convergence } from './action.ts';
import { changesContainers, recover, type Recovery } from './leftovers.ts';
import { hasLostNetwork, mayComplete, methodOf } from './method.ts';
import { readinessOf } from './readiness.ts';

/** Where earlier actions create new containers, by the name of their service. */
type Updates = ReadonlyMap<string, readonly ServiceOnHost[]>;

const isCompleted = ({ status, exitCode }: Container): boolean => status === 'exited' && exitCode === 0;

export function converge(
  situation: Situation,
  found: ServiceOnHost,
  earlier: Updates,
): Omit<Convergence, 'readyCalls'> {
  const recovery = recover(found);
  const serviceOnHost = { ...found, containers: recovery.containers };
  const { service, containers } = serviceOnHost;
  const common = { found, serviceOnHost, recovery };
  if (containers.length === 0) return { ...common, kind: service.isJob ? 'run' : 'create', mustRecreate: false };

  const isForced =
    containers.some((each) => each.hasChangedFile) ||
    hasChangedPortOrigin(serviceOnHost) ||
    isReplacedAnyway(situation, serviceOnHost, earlier);
  const mustRecreate = isForced || hasLostNetwork(serviceOnHost);
  // If there were too many containers, Compose has compared only some of them.
  const isChanged =
    isForced || found.containers.length > service.replicas || containers.some((each) => each.isOutdated);
  if (service.isJob) return { ...common, kind: isChanged ? 'run' : kindForUnchangedJob(serviceOnHost), mustRecreate };
  const kind =
    isChanged || mustRecreate ? methodOf(situation, serviceOnHost) : kindForUnchangedService(serviceOnHost, recovery);
  return { ...common, kind, mustRecreate };
}

function kindForUnchangedJob({ containers }: ServiceOnHost): Convergence['kind'] {
  if (containers.every(isCompleted)) return 'completed';
  return containers.every(({ status }) => status === 'running') ? 'await-completion' : 'run';
}

function kindForUnchangedService(serviceOnHost: ServiceOnHost, recovery: Recovery): Convergence['kind'] {
  const { service, containers } = serviceOnHost;
  if (containers.length < service.replicas) return 'add-replicas';
  if (containers.some(({ status }) => status !== 'running' && status !== 'restarting'))
    return mayComplete(serviceOnHost) && containers.every(isCompleted) ? 'run-again' : 'start';
  // No step waits for a service in maintenance mode, so nothing would show that its container still runs.
  if (containers.some((each) => each.isInMaintenance))
    return containers.some((each) => each.mayHaveExited) ? 'start' : 'in-maintenance';
  if (changesContainers(recovery)) return 'resume';
  const mustRegister = readinessOf(serviceOnHost).condition === 'registered';
  const isInService = (each: Container): boolean =>
    each.isServing && !hasUnassessedRestarts(each) && (each.isRegistered || !mustRegister);
  if (!containers.every((each) => isInService(each) || isWorkingBatchWorker(each))) return 'wait';
  return containers.some(isInDoubt) ? 'confirm' : 'unchanged';
}

/** The reasons to replace unchanged containers still hold afterwards, so the verification ignores them. */
function isReplacedAnyway(situation: Situation, serviceOnHost: ServiceOnHost, earlier: Updates): boolean {
  const { request, phase } = situation;
  if (phase === 'verification') return false;
  // A user who names a service may have changed the files that it mounts.
  const mayHaveNewFiles =
    request.service !== undefined &&
    serviceOnHost.service.mounts.some(({ type, isCopied }) => type === 'bind' && !isCopied);
  return request.forcesRecreation || mayHaveNewFiles || hasNewerDependency(situation, serviceOnHost, earlier);
}

/**
 * A job runs again after its dependency has been updated, and so does a service with `restart: true` in `depends_on`.
 * The times of the containers show an update that an interrupted deployment has made.
 */
function hasNewerDependency(
  situation: Situation,
  { service, host, containers }: ServiceOnHost,
  earlier: Updates,
): boolean {
  const startedMs = Math.max(...containers.map((each) => Math.max(each.startedMs, each.createdMs)));
  return service.dependencies
    .filter(({ restarts, isAttached }) => service.isJob || restarts || isAttached)
    .some(({ name, isAttached }) => {
      const matters = (serviceOnHost: ServiceOnHost): boolean => !isAttached || serviceOnHost.host === host;
      const existing = onEachHost(situation, situation.project.services.get(name)!).filter(matters);
      return (
        (earlier.get(name) ?? []).some(matters) ||
        existing.some((serviceOnHost) => serviceOnHost.containers.some(({ createdMs }) => createdMs > startedMs))
      );
    });
}
