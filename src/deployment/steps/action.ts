/** Builds the rows of a plan. */
import { namesOf, trialsOf } from '../decisions/actions/leftovers.ts';
import { isStateful, type Site } from '../decisions/placement/sites.ts';
import { portOriginAt } from '../decisions/ports/port-labels.ts';
import { agentImageOf } from '../input/hosts.ts';
import type { Step } from '../script/step.ts';
import { stopHookSteps } from './hooks.ts';
import { awaitStep, drainSteps, healthAfterReturn, reloadSteps } from './replacement.ts';

/**
 * - `update` gives the service new containers.
 * - `repair` starts or removes containers.
 * - `wait` only waits until unchanged containers take calls.
 * - `confirm` waits until unchanged containers that take calls also have a good verdict.
 * - `repeat` runs a completed task again, as each deployment does.
 */
export type Effect = 'update' | 'repair' | 'wait' | 'confirm' | 'repeat' | 'none';

/** One row of the plan. */
export interface Action {
  readonly site: Site;
  readonly description: string;
  readonly effect: Effect;
  readonly steps: readonly Step[];
}

export function action(site: Site, description: string, effect: Effect, steps: readonly Step[]): Action {
  const { host, service } = site;
  const start: Step[] = [['begin', host.name, service.project, service.name, description]];
  if (steps.some(([kind]) => kind === 'reload_proxies'))
    start.push(['set_networks', agentImageOf(host), ...service.networks.map(({ name }) => name)]);
  if (service.block !== undefined && steps.some(([kind]) => kind === 'up'))
    start.push(['set_port_origin', portOriginAt(site)]);
  return { site, description, effect, steps: steps.length > 0 ? [...start, ...steps] : [] };
}

/** If the service remains on other hosts, the proxies on this one learn its new address. */
export function removal(site: Site): Action {
  const description = isStateful(site) ? 'remove, and keep its volumes' : 'remove';
  const containers = [site.host.name, ...namesOf([...trialsOf(site), ...site.containers])] as const;
  const reload = site.service.replicas > 0 ? reloadSteps(site) : [];
  return action(site, description, 'repair', [
    ...drainSteps(site, site.containers, 1),
    ...stopHookSteps(site, site.containers),
    ...(reload.length > 0 ? [['stop', ...containers] as const, ...reload] : []),
    ['remove', ...containers],
  ]);
}

/**
 * Stops the containers of other sites before a service starts, and returns to them if it fails.
 * @param from Sites on one host.
 */
export function succession(from: readonly Site[], to: Site, description: string, probes: readonly Step[]): Action {
  const host = from[0]!.host.name;
  const containers = from.flatMap((site) => site.containers);
  const running = namesOf(containers.filter(({ status }) => status === 'running' || status === 'restarting'));
  return action(to, description, 'update', [
    ['keep', host, ...running],
    ...healthAfterReturn(from[0]!, containers),
    ...drainSteps(from[0]!, containers, 1),
    ...from.flatMap((site) => stopHookSteps(site, site.containers)),
    ['stop', host, ...running],
    ['up'],
    awaitStep(to),
    ...probes,
    ['commit'],
    ['remove', host, ...namesOf(containers)],
  ]);
}
