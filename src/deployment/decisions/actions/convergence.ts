/** Decides what one service needs on one host. */
import type { Container } from '../../input/hosts.ts';
import type { Situation } from '../../input/situation.ts';
import { hasUnassessedRestarts, isInDoubt, isWorkingBatchWorker } from '../../input/verdicts.ts';
import { type Site, sitesOf } from '../placement/sites.ts';
import { hasChangedPortOrigin } from '../ports/port-labels.ts';
import type { Convergence } from './action.ts';
import { changesContainers, recover, type Recovery } from './leftovers.ts';
import { hasLostNetwork, mayComplete, methodOf } from './method.ts';
import { readinessOf } from './readiness.ts';

/** The sites that earlier actions give new containers, by the name of their service. */
type Updates = ReadonlyMap<string, readonly Site[]>;

const isCompleted = ({ status, exitCode }: Container): boolean => status === 'exited' && exitCode === 0;

export function converge(situation: Situation, found: Site, earlier: Updates): Omit<Convergence, 'readyCalls'> {
  const recovery = recover(found);
  const site = { ...found, containers: recovery.containers };
  const { service, containers } = site;
  const common = { found, site, recovery };
  if (containers.length === 0) return { ...common, kind: service.isJob ? 'run' : 'create', mustRecreate: false };

  const isForced =
    containers.some((each) => each.hasChangedFile) ||
    hasChangedPortOrigin(site) ||
    isReplacedAnyway(situation, site, earlier);
  const mustRecreate = isForced || hasLostNetwork(site);
  // If there were too many containers, Compose has compared only some of them.
  const isChanged =
    isForced || found.containers.length > service.replicas || containers.some((each) => each.isOutdated);
  if (service.isJob) return { ...common, kind: isChanged ? 'run' : kindForUnchangedJob(site), mustRecreate };
  const kind = isChanged || mustRecreate ? methodOf(situation, site) : kindForUnchangedService(site, recovery);
  return { ...common, kind, mustRecreate };
}

function kindForUnchangedJob({ containers }: Site): Convergence['kind'] {
  if (containers.every(isCompleted)) return 'completed';
  return containers.every(({ status }) => status === 'running') ? 'await-completion' : 'run';
}

function kindForUnchangedService(site: Site, recovery: Recovery): Convergence['kind'] {
  const { service, containers } = site;
  if (containers.length < service.replicas) return 'add-replicas';
  if (containers.some(({ status }) => status !== 'running' && status !== 'restarting'))
    return mayComplete(site) && containers.every(isCompleted) ? 'run-again' : 'start';
  if (containers.some((each) => each.isInMaintenance)) return 'in-maintenance';
  if (changesContainers(recovery)) return 'resume';
  const mustRegister = readinessOf(site).condition === 'registered';
  const isInService = (each: Container): boolean =>
    each.isServing && !hasUnassessedRestarts(each) && (each.isRegistered || !mustRegister);
  if (!containers.every((each) => isInService(each) || isWorkingBatchWorker(each))) return 'wait';
  return containers.some(isInDoubt) ? 'confirm' : 'unchanged';
}

/** The reasons to replace unchanged containers still hold afterwards, so the verification ignores them. */
function isReplacedAnyway(situation: Situation, site: Site, earlier: Updates): boolean {
  const { request, phase } = situation;
  if (phase === 'verification') return false;
  // A user who names a service may have changed the files that it mounts.
  const mayHaveNewFiles =
    request.service !== undefined && site.service.mounts.some(({ type, isCopied }) => type === 'bind' && !isCopied);
  return request.forcesRecreation || mayHaveNewFiles || hasNewerDependency(situation, site, earlier);
}

/**
 * A job runs again after its dependency has been updated, and so does a service with `restart: true` in `depends_on`.
 * The times of the containers show an update that an interrupted deployment has made.
 */
function hasNewerDependency(situation: Situation, { service, host, containers }: Site, earlier: Updates): boolean {
  const startedMs = Math.max(...containers.map((each) => Math.max(each.startedMs, each.createdMs)));
  return service.dependencies
    .filter(({ restarts, isAttached }) => service.isJob || restarts || isAttached)
    .some(({ name, isAttached }) => {
      const matters = (site: Site): boolean => !isAttached || site.host === host;
      const existing = sitesOf(situation, situation.project.services.get(name)!).filter(matters);
      return (
        (earlier.get(name) ?? []).some(matters) ||
        existing.some((site) => site.containers.some(({ createdMs }) => createdMs > startedMs))
      );
    });
}
