/** Decides in which order the services are deployed to their hosts and removed from others. */
import { formatList } from '../../views/index.ts';
import { canReturnTo, inRemovalOrder, isWorker, predecessorsOf } from '../decisions/actions/removal.ts';
import type { Call } from '../decisions/calls/calls.ts';
import type { Placement } from '../decisions/placement/placement.ts';
import { isStateful, type Site } from '../decisions/placement/sites.ts';
import type { Service } from '../input/project.ts';
import type { Situation } from '../input/situation.ts';
import { type Action, removal, succession } from './action.ts';
import { portChecks, replacementProbes, returnProbes } from './connections.ts';
import { converge } from './convergence.ts';
import { checkStartHook } from './hooks.ts';

export function schedule(
  situation: Situation,
  placements: readonly Placement[],
  calls: readonly Call[],
): readonly Action[] {
  const actions: Action[] = [];
  const deferred: Action[] = [];
  const confirmations: Action[] = [];
  const pending = new Set(placements.flatMap(({ leaving }) => leaving));
  const take = (sites: readonly Site[]): readonly Site[] => sites.filter((site) => pending.delete(site));
  // A service that only a variable names can come later in the order. It must respond already if it does not change.
  const isReady = (sites: readonly Site[]): boolean =>
    actions.some(({ site }) => site.service === sites[0]!.service) ||
    sites.every(
      ({ containers }) => containers.length > 0 && containers.every((each) => each.isServing && !each.isOutdated),
    );

  function deployTo(site: Site, leaving: readonly Site[]): Action {
    const { service, containers } = site;
    const ports = portChecks(situation, placements, calls, site);
    const probes = [...ports, ...replacementProbes(situation, calls, site, isReady)];
    const predecessors = take(predecessorsOf(site, [...pending]));
    const isRenamed = containers.length === 0 && predecessors.every((each) => canReturnTo(each, site));
    if (predecessors.length > 0 && isRenamed) {
      const names = formatList(predecessors.map((each) => each.service.name));
      return succession(predecessors, site, `stop and replace ${names}`, probes);
    }
    actions.push(...predecessors.map(removal));
    // A worker may be a scheduler that must not run twice, so it stops before it starts on its new host.
    const isMovable = (each: Site): boolean => pending.has(each) && isWorker(each);
    const from = containers.length === 0 && !service.isJob ? leaving.find(isMovable) : undefined;
    if (from !== undefined) return succession(take([from]), site, `move from ${from.host.name}`, probes);
    checkStartHook(situation, calls, site);
    return converge(situation, site, actions, {
      beforeCommit: probes,
      afterStart: ports,
      afterReturn: returnProbes(situation, calls, site),
    });
  }

  for (const { service, targets, leaving } of placements.filter((each) => each.targets.length > 0)) {
    // Two stores must never have one name, so the former one is removed first. Others serve until their callers are updated.
    actions.push(...take(leaving.filter(isStateful)).map(removal));
    // Hosts without a working instance come first, so that the working ones can be drained to them.
    const isServing = ({ containers }: Site): number => Number(containers.some((each) => each.isServing));
    for (const site of targets.toSorted((a, b) => isServing(a) - isServing(b))) {
      const action = deployTo(site, leaving);
      // An unchanged service that fails must not prevent the deployment of its fix, which may be in another service.
      const isOnlyVerified = action.effect === 'wait' && !isAwaitedHealthy(service, placements);
      if (action.effect === 'confirm') confirmations.push(action);
      else (isOnlyVerified ? deferred : actions).push(action);
    }
  }
  // A container in doubt may be left from a failed move or rename, so its predecessors stay until it is confirmed.
  const mayBePredecessor = ({ site: { service } }: Action): boolean =>
    confirmations.some(({ site }) => site.service.name === service.name || service.replicas === 0);
  const removals = inRemovalOrder([...pending]).map(removal);
  return [
    ...actions,
    ...deferred,
    ...removals.filter((each) => !mayBePredecessor(each)),
    ...confirmations,
    ...removals.filter(mayBePredecessor),
  ];
}

function isAwaitedHealthy({ name }: Service, placements: readonly Placement[]): boolean {
  return placements.some(({ service }) =>
    service.dependencies.some((each) => each.name === name && each.condition === 'service_healthy'),
  );
}
