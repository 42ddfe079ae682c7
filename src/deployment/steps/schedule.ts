/** Decides what happens to each service on each host, and in which order. */
import { warnOfRememberedAddresses } from '../checks/dependency-checks.ts';
import type { Container } from '../input/hosts.ts';
import type { Service } from '../input/project.ts';
import { isStateful, type Placement, type Site, sitesOf, type Situation } from '../placement.ts';
import { namesOf, recover } from './leftovers.ts';
import { awaitStep, drainSteps, mayComplete, methodDescriptions, methodOf, replacementSteps } from './replacement.ts';
import type { Step } from './step.ts';

/** One row of the plan. */
export interface Action {
  readonly site: Site;
  readonly description: string;
  /** Whether the service gets new containers. */
  readonly isUpdate: boolean;
  readonly steps: readonly Step[];
}

export function schedule(situation: Situation, placements: readonly Placement[]): readonly Action[] {
  const actions: Action[] = [];
  const last: Action[] = [];
  for (const { service, targets, leaving } of placements) {
    // Two stores must never have one name, so the former one is removed first. Others serve until their callers are updated.
    const isFormerStore = (site: Site): boolean => targets.length > 0 && isStateful(site);
    actions.push(...leaving.filter(isFormerStore).map(removal));
    const remaining = leaving.filter((site) => !isFormerStore(site));
    const workers = service.isJob ? [] : remaining.filter(isWorker);
    const moved: Site[] = [];
    // Hosts without a working instance come first, so that the working ones can be drained to them.
    const isServing = ({ containers }: Site): number => Number(containers.some((each) => each.isServing));
    for (const site of targets.toSorted((a, b) => isServing(a) - isServing(b))) {
      const from = site.containers.length === 0 ? workers.shift() : undefined;
      if (from !== undefined) moved.push(from);
      const action = from === undefined ? converge(situation, site, actions) : move(from, site);
      // An unchanged service that fails must not prevent the deployment of its fix, which may be in another service.
      const isOnlyVerified = action.description === verification && !isAwaitedHealthy(service, placements);
      (isOnlyVerified ? last : actions).push(action);
    }
    last.push(...remaining.filter((site) => !moved.includes(site)).map(removal));
  }
  return [...actions, ...last];
}

const verification = 'unchanged, wait until it is healthy';

const isWorker = ({ containers }: Site): boolean =>
  containers.every((each) => each.status === 'running' && !each.isRegistered);

function isAwaitedHealthy({ name }: Service, placements: readonly Placement[]): boolean {
  return placements.some(({ service }) =>
    service.dependencies.some((each) => each.name === name && each.condition === 'service_healthy'),
  );
}

function action(site: Site, description: string, isUpdate: boolean, steps: readonly Step[]): Action {
  const begin: Step = ['begin', site.host.name, site.service.project, site.service.name, description];
  return { site, description, isUpdate, steps: steps.length > 0 ? [begin, ...steps] : [] };
}

function removal(site: Site): Action {
  const description = isStateful(site) ? 'remove, and keep its volumes' : 'remove';
  const remove: Step = ['remove', site.host.name, ...namesOf(site.containers)];
  return action(site, description, false, [...drainSteps(site, site.containers, 1), remove]);
}

/** A worker may be a scheduler that must not run twice, so it stops before it starts on its new host. */
function move(from: Site, to: Site): Action {
  const previous = [from.host.name, ...namesOf(from.containers)] as const;
  const steps: Step[] = [
    ['keep', ...previous],
    ['stop', ...previous],
    ['up'],
    awaitStep(to),
    ['commit'],
    ['remove', ...previous],
  ];
  return action(to, `move from ${from.host.name}`, true, steps);
}

function converge(situation: Situation, found: Site, earlier: readonly Action[]): Action {
  const { project, request } = situation;
  const recovery = recover(found);
  const site = { ...found, containers: recovery.containers };
  const { service, containers } = site;
  const result = (description: string, isUpdate: boolean, ...steps: readonly Step[]): Action =>
    action(site, description, isUpdate, [...recovery.steps, ...steps]);
  const gate = awaitStep(site);
  if (containers.length === 0) {
    // A broken version is removed again, unless it may have written data.
    const isRemovable = !service.isJob && !isStateful(site);
    const steps: Step[] = isRemovable ? [['keep', site.host.name], ['up'], gate, ['commit']] : [['up'], gate];
    return result(service.isJob ? 'run' : 'create', true, ...steps);
  }

  const isForced =
    request.forcesRecreation ||
    containers.some((each) => each.hasChangedFile) ||
    hasNewerDependency(situation, site, earlier);
  // If there were too many containers, Compose has compared only some of them.
  const isChanged =
    isForced || found.containers.length > service.replicas || containers.some((each) => each.isOutdated);
  const isCompleted = (each: Container): boolean => each.status === 'exited' && each.exitCode === 0;
  if (service.isJob) {
    if (isChanged) return result('run', true, isForced ? ['up', '--force-recreate'] : ['up'], gate);
    if (containers.every(isCompleted)) return result('unchanged, has completed', false);
    return containers.every(({ status }) => status === 'running')
      ? result('wait until it completes', true, gate)
      : result('run', true, ['up'], gate);
  }
  if (isChanged) {
    const method = methodOf(project, site);
    if (method === 'overlap') warnOfRememberedAddresses(situation, site);
    if (method !== 'recreate' && service.definition.pre_stop !== undefined) {
      situation.warnings.push(
        `The pre_stop hooks of ${service.name} do not run, because Docker stops its previous containers.`,
      );
    }
    return result(methodDescriptions[method], true, ...replacementSteps(site, method, isForced));
  }
  if (containers.length < service.replicas) return result('add replicas', false, ['up'], gate);
  if (containers.some(({ status }) => status !== 'running' && status !== 'restarting')) {
    return result(mayComplete(site) && containers.every(isCompleted) ? 'run again' : 'start', false, ['up'], gate);
  }
  if (containers.some((each) => each.isInMaintenance)) {
    situation.warnings.push(
      `${service.name} is in maintenance mode on ${site.host.name}, so its health is not checked there.`,
    );
    return result('unchanged, in maintenance mode', false);
  }
  if (recovery.steps.length > 0) return result('put back into service', false, gate);
  // A container in a restart loop is running between its crashes.
  const isSteady = (each: Container): boolean => each.isServing && (each.restartCount === 0 || each.isRegistered);
  const isRegisteredIfNeeded = gate[1] !== 'registered' || containers.every((each) => each.isRegistered);
  return containers.every(isSteady) && isRegisteredIfNeeded
    ? result('unchanged', false)
    : result(verification, false, gate);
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
        earlier.some(({ site, isUpdate }) => isUpdate && matters(site)) ||
        existing.some((site) => site.containers.some(({ createdMs }) => createdMs > startedMs))
      );
    });
}
