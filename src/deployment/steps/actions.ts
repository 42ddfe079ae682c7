/** Turns an action into the steps of the script. */
import { type Action, describeAction, type Succession } from '../decisions/actions/action.ts';
import { namesOf, trialsOf } from '../decisions/actions/leftovers.ts';
import type { Layout } from '../decisions/layout.ts';
import type { ServiceOnHost } from '../decisions/placement/service-on-host.ts';
import { portOriginAt } from '../decisions/ports/port-labels.ts';
import { agentImageOf } from '../input/hosts.ts';
import type { Step } from '../script/step.ts';
import { portChecks, replacementProbes } from './connections.ts';
import { convergenceSteps, recoverySteps } from './convergence.ts';
import { stopHookSteps } from './hooks.ts';
import { awaitStep, drainSteps, healthAfterReturn, reloadSteps } from './replacement.ts';

export function actionSteps(layout: Layout, action: Action): readonly Step[] {
  const steps = ownStepsOf(layout, action);
  if (steps.length === 0) return [];
  const { host, service } = action.serviceOnHost;
  const start: Step[] = [['begin', host.name, service.project, service.name, describeAction(action)]];
  if (steps.some(([kind]) => kind === 'reload_proxies'))
    start.push(['set_networks', agentImageOf(host), ...service.networks.map(({ name }) => name)]);
  if (service.block !== undefined && steps.some(([kind]) => kind === 'up'))
    start.push(['set_port_origin', portOriginAt(action.serviceOnHost)]);
  return [...start, ...steps];
}

function ownStepsOf(layout: Layout, action: Action): readonly Step[] {
  switch (action.kind) {
    case 'remove':
      return removalSteps(action.serviceOnHost);
    case 'supersede':
    case 'move':
      return successionSteps(layout, action);
    default:
      return [...recoverySteps(action), ...convergenceSteps(layout, action)];
  }
}

/** If the service remains on other hosts, the proxies on this one learn its new address. */
function removalSteps(serviceOnHost: ServiceOnHost): readonly Step[] {
  const containers = [
    serviceOnHost.host.name,
    ...namesOf([...trialsOf(serviceOnHost), ...serviceOnHost.containers]),
  ] as const;
  const reload = serviceOnHost.service.replicas > 0 ? reloadSteps(serviceOnHost) : [];
  return [
    ...drainSteps(serviceOnHost, serviceOnHost.containers, 1),
    ...stopHookSteps(serviceOnHost, serviceOnHost.containers),
    ...(reload.length > 0 ? [['stop', ...containers] as const, ...reload] : []),
    ['remove', ...containers],
  ];
}

/** Stops the containers of other services or hosts before a service starts, and returns to them if it fails. */
function successionSteps(
  layout: Layout,
  { predecessors: from, serviceOnHost: to, readyCalls }: Succession,
): readonly Step[] {
  const host = from[0]!.host.name;
  const containers = from.flatMap((serviceOnHost) => serviceOnHost.containers);
  const running = namesOf(containers.filter(({ status }) => status === 'running' || status === 'restarting'));
  return [
    ['keep', host, ...running],
    ...healthAfterReturn(from[0]!, containers),
    ...drainSteps(from[0]!, containers, 1),
    ...from.flatMap((serviceOnHost) => stopHookSteps(serviceOnHost, serviceOnHost.containers)),
    ['stop', host, ...running],
    ['up'],
    awaitStep(to),
    ...portChecks(layout, to),
    ...replacementProbes(layout, to, readyCalls),
    ['commit'],
    ['remove', host, ...namesOf(containers)],
  ];
}
