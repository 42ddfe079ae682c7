/** Interprets the critical check that keeps a service out of DNS until its port listens. */
import { awaitsResult, isDowngraded, portWaitNamed, portWaitOf, type PortWaitState } from '../base/lib/index.ts';
import type { DetailedCheck, HealthCheck } from '../base/model/index.ts';
import { runsCommand } from './check-text.ts';

/** @param checks The checks of one instance. */
export function portWaitIn(checks: readonly HealthCheck[]): PortWaitState | undefined {
  return checks.map(portWaitOf).find((state) => state !== undefined);
}

/** Returns whether a check of a waiting service is critical only because of that wait. A command does not run meanwhile. */
export const followsPortWait = (check: DetailedCheck): boolean =>
  check.Status === 'critical' && (check.Type === 'alias' || (runsCommand(check) && awaitsResult(check)));

/**
 * Omits the checks that do not pass only because a port is unused, which is no failure. A command stays, because it
 * runs after the container's start period at the latest.
 * @param checks The checks of any instances of one node.
 */
export function withoutUnusedPorts(checks: readonly HealthCheck[]): readonly HealthCheck[] {
  const unusedIds = new Set(checks.flatMap((check) => (portWaitOf(check) === 'unused' ? check.ServiceID : [])));
  if (unusedIds.size === 0) return checks;
  return checks.filter(
    (check) =>
      !unusedIds.has(check.ServiceID) ||
      (portWaitOf(check) === undefined && check.Type !== 'alias' && !isDowngraded(check)),
  );
}

/** Returns the state of the wait that an alias check quotes. An event of the timeline has only the check's output. */
export const aliasedPortWaitOf = (output = ''): PortWaitState | undefined =>
  portWaitNamed(/^Aliased check "([^"]*)" failing/.exec(output)?.[1] ?? '');

/** Returns whether a critical result in the timeline only says that a port is starting or unused. */
export function isHarmlessPortWait(checkName = '', output = ''): boolean {
  const state = portWaitNamed(checkName) ?? aliasedPortWaitOf(output);
  return state === 'starting' || state === 'unused';
}

/** @param port The port inside the container. */
export function closedPortRemedy(port: number, state: 'unused' | 'failing'): string {
  const ignore =
    state === 'unused'
      ? `If it is not meant for callers, nothing needs to change; SERVICE_${port}_IGNORE=true removes its service.`
      : 'If the container is a worker, set SERVICE_IGNORE=true.';
  return `Make the program listen on 0.0.0.0:${port}, or correct the port in the labels or the published ports. If the port works without a listener, set the label SERVICE_${port}_CHECK_TCP=false. ${ignore}`;
}
