/** Decides what the containers of a service must show before they count as working. */
import type { Condition } from '../../script/step.ts';
import type { ServiceOnHost } from '../placement/service-on-host.ts';
import { settingsOf } from '../placement/variables.ts';
import { derivedPortsOf } from '../ports/port-labels.ts';
import { mayComplete } from './method.ts';

/** How long a container without a health check must run before it counts as working, in seconds. It detects a crash at the start. */
export const uncheckedSeconds = 5;

export function readinessOf(serviceOnHost: ServiceOnHost): {
  readonly condition: Condition;
  readonly stableSeconds: number;
} {
  if (serviceOnHost.service.isJob) return { condition: 'completed', stableSeconds: 0 };
  const settings = settingsOf(serviceOnHost);
  const hasCheck = [...settings.keys()].some((key) => key.startsWith('check_'));
  const staysRegistered =
    serviceOnHost.containers.some((each) => each.isRegistered) && (hasCheck || settings.has('name'));
  const { test = ['NONE'], disable = false } = serviceOnHost.service.definition.healthcheck ?? {};
  const hasHealthcheck = test[0] !== 'NONE' && !disable;
  // A task may have a derived port, and end before it is registered.
  const hasDerivedPort =
    derivedPortsOf(serviceOnHost).listed.length > 0 && (hasCheck || hasHealthcheck || !mayComplete(serviceOnHost));
  const mustRegister = !settings.has('ignore') && (settings.has('cluster_ports') || hasDerivedPort || staysRegistered);
  // The successor of a running container must keep running too.
  const isRunning = serviceOnHost.containers.some(
    ({ status, mayHaveExited }) => status === 'running' && !mayHaveExited,
  );
  const isTask = mayComplete(serviceOnHost) && !isRunning;
  const condition: Condition = mustRegister ? 'registered' : isTask ? 'running-or-completed' : 'running';
  // The time also lets the agent register a container whose labels do not show that it has a service.
  const isChecked = mustRegister && (hasCheck || hasHealthcheck);
  return { condition, stableSeconds: isChecked ? 0 : uncheckedSeconds };
}
