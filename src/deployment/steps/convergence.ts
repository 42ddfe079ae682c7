/** Decides what one service needs on one host. */
import { formatFullList } from '../../views/index.ts';
import { recover } from '../decisions/actions/leftovers.ts';
import {
  checkUpdateConfig,
  hasAvoidableDowntime,
  hasLostNetwork,
  mayComplete,
  methodDescriptions,
  methodOf,
} from '../decisions/actions/method.ts';
import { isStateful, type Site, sitesOf } from '../decisions/placement/sites.ts';
import { hasChangedPortOrigin } from '../decisions/ports/port-labels.ts';
import type { Container } from '../input/hosts.ts';
import type { Situation } from '../input/situation.ts';
import { hasUnassessedRestarts, isInDoubt, isWorkingBatchWorker } from '../input/verdicts.ts';
import type { Step, Tolerance } from '../script/step.ts';
import { type Action, action, type Effect } from './action.ts';
import { canRunStopHooks } from './hooks.ts';
import { awaitStep, type Probes, reloadSteps, replacementSteps } from './replacement.ts';

const verification = 'unchanged, wait until it is healthy';

export function converge(situation: Situation, found: Site, earlier: readonly Action[], probes: Probes): Action {
  const recovery = recover(found);
  const site = { ...found, containers: recovery.containers };
  const { service, containers } = site;
  const result = (description: string, effect: Effect, ...steps: readonly Step[]): Action =>
    action(site, description, effect, [...recovery.steps, ...steps]);
  const gate = awaitStep(site);
  const start: Step[] = [['up'], ...reloadSteps(site), gate];
  if (containers.length === 0) {
    // A broken version is removed again, unless it may have written data.
    const isRemovable = !service.isJob && !isStateful(site);
    const steps: Step[] = isRemovable ? [['keep', site.host.name], ...start, ['commit']] : start;
    return result(service.isJob ? 'run' : 'create', 'update', ...steps, ...probes.afterStart);
  }

  const isForced =
    containers.some((each) => each.hasChangedFile) ||
    hasChangedPortOrigin(site) ||
    isReplacedAnyway(situation, site, earlier);
  const mustRecreate = isForced || hasLostNetwork(site);
  // If there were too many containers, Compose has compared only some of them.
  const isChanged =
    isForced || found.containers.length > service.replicas || containers.some((each) => each.isOutdated);
  const isCompleted = (each: Container): boolean => each.status === 'exited' && each.exitCode === 0;
  if (service.isJob) {
    if (!isChanged && containers.every(isCompleted)) return result('unchanged, has completed', 'none');
    if (!isChanged && containers.every(({ status }) => status === 'running'))
      return result('wait until it completes', 'update', gate);
    return result('run', 'update', mustRecreate ? ['up', '--force-recreate'] : ['up'], gate);
  }
  if (isChanged || mustRecreate) {
    const method = methodOf(situation, site);
    checkUpdateConfig(situation, site, method);
    if (method !== 'recreate' && service.definition.pre_stop !== undefined && !situation.workstation.hasCurrentScript) {
      situation.warnings.push(
        `The pre_stop hooks of ${service.name} do not run, because Docker stops its previous containers.`,
      );
    }
    if (!canRunStopHooks(service))
      situation.warnings.push(
        `The pre_stop hooks of ${service.name} may not run, because one has a variable of several lines.`,
      );
    const steps = replacementSteps(situation, site, method, mustRecreate, probes);
    return result(methodDescriptions[method], 'update', ...steps);
  }
  // A verdict on an unchanged container must not stop the later rows. The verification reads it after all changes.
  const tolerate = (tolerance: Tolerance): Step[] =>
    containers.some(({ verdict }) => verdict !== undefined) ? [['tolerate', tolerance]] : [];
  if (containers.length < service.replicas) return result('add replicas', 'repair', ...tolerate('faults'), ...start);
  if (containers.some(({ status }) => status !== 'running' && status !== 'restarting')) {
    return mayComplete(site) && containers.every(isCompleted)
      ? result('run again', 'repeat', ['up'], gate)
      : result('start', 'repair', ...tolerate('faults'), ...start);
  }
  if (containers.some((each) => each.isInMaintenance)) {
    situation.warnings.push(
      `${service.name} is in maintenance mode on ${site.host.name}, so its health is not checked there.`,
    );
    return result('unchanged, in maintenance mode', 'none');
  }
  warnOfWarningChecks(situation, site);
  if (recovery.steps.length > 0) return result('put back into service', 'repair', ...tolerate('faults'), gate);
  const isInService = (each: Container): boolean =>
    each.isServing && !hasUnassessedRestarts(each) && (each.isRegistered || gate[1] !== 'registered');
  if (!containers.every((each) => isInService(each) || isWorkingBatchWorker(each)))
    return result(verification, 'wait', ...tolerate(situation.phase === 'verification' ? 'warnings' : 'faults'), gate);
  return containers.some(isInDoubt)
    ? result(verification, 'confirm', ...tolerate('warnings'), gate)
    : result('unchanged', 'none');
}

function warnOfWarningChecks({ warnings, workstation }: Situation, { service, host, containers }: Site): void {
  const container = containers.find(({ hasWarning }) => hasWarning);
  if (container === undefined) return;
  const history = container.verdict?.hasNeverPassed === true ? ', and has never passed' : '';
  warnings.push(
    `${service.name} on ${host.name} has a check in the state "warning"${history}. For its output, run:\n  ${workstation.hostCommand} cli -host=${host.name} ps ${container.name}`,
  );
}

export function warnOfAvoidableDowntime({ project, warnings }: Situation, actions: readonly Action[]): void {
  const stopped = actions.filter(({ description }) =>
    [methodDescriptions.swap, methodDescriptions.trial].includes(description),
  );
  const [first, ...others] = new Set(
    stopped.flatMap(({ site }) => (hasAvoidableDowntime(project, site) ? site.service.name : [])),
  );
  if (first === undefined) return;
  const also = others.length === 0 ? '' : ` The same applies to ${formatFullList(others)}.`;
  warnings.push(
    `${first} stops before its new version starts, because it may be a worker that must not run twice.${also} If it is a server, this label replaces it without downtime:\n  SERVICE_CHECK_TCP: "true"`,
  );
}

/** The reasons to replace unchanged containers still hold afterwards, so the verification ignores them. */
function isReplacedAnyway(situation: Situation, site: Site, earlier: readonly Action[]): boolean {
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
function hasNewerDependency(
  situation: Situation,
  { service, host, containers }: Site,
  earlier: readonly Action[],
): boolean {
  const startedMs = Math.max(...containers.map((each) => Math.max(each.startedMs, each.createdMs)));
  return service.dependencies
    .filter(({ restarts, isAttached }) => service.isJob || restarts || isAttached)
    .some(({ name, isAttached }) => {
      const matters = (site: Site): boolean => site.service.name === name && (!isAttached || site.host === host);
      const existing = sitesOf(situation, situation.project.services.get(name)!).filter(matters);
      return (
        earlier.some(({ site, effect }) => effect === 'update' && matters(site)) ||
        existing.some((site) => site.containers.some(({ createdMs }) => createdMs > startedMs))
      );
    });
}
