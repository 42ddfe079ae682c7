/** Derives the displayed health of an instance from its checks. */
import type { HealthCheck } from '../base/model/index.ts';
import { checkTypeName, reportsStart, summarizeOutput } from './check-text.ts';
import { bySeverity, type State, stateName, stateOf } from './health-states.ts';
import { nodeMaintenanceIn, serviceMaintenanceIn } from './maintenance-notes.ts';

export interface DisplayedHealth {
  /** `stopping` stands for a drain or maintenance mode, which is intended and therefore not shown as a failure. */
  readonly state: State;
  readonly label: string;
  /** The cause in one line, or "". */
  readonly line: string;
  /** Set if the instance is critical only because its container is starting, which is not shown as a failure. */
  readonly isStarting?: true;
}

/** Returns the state that decides the colour and the symbol. A start is intended, as maintenance is. */
export const shownStateOf = (health: Pick<DisplayedHealth, 'state' | 'isStarting'>): State =>
  health.isStarting ? 'stopping' : health.state;

/** The ID of the service that the leader registers for each server. */
export const serverServiceId = 'consul';

/** Returns whether this is the check that the servers maintain for each agent. */
export const isAgentCheck = ({ CheckID }: HealthCheck): boolean => CheckID === 'serfHealth';

/**
 * Returns whether a check looks like a new one, which is critical and has no output until its first result. A failed
 * check looks the same with `discard_check_output`, and after a silent command on Consul.
 */
export const hasNoResult = (status: string | undefined, output: string | undefined): boolean =>
  status === 'critical' && output === '';

export const isNodeDown = (checks: readonly HealthCheck[]): boolean =>
  checks.some((check) => isAgentCheck(check) && check.Status === 'critical');

/** Sorts by severity, with the checks of the service before those of its node. */
export function sortChecks(checks: readonly HealthCheck[]): readonly HealthCheck[] {
  const isNodeCheck = ({ ServiceID }: HealthCheck): number => Number(ServiceID === '');
  return [...checks].sort(
    (a, b) => bySeverity(stateOf(a.Status), stateOf(b.Status)) || isNodeCheck(a) - isNodeCheck(b),
  );
}

/** @param checks The checks of the instance and of its node. */
export function healthOf(checks: readonly HealthCheck[], serviceId = ''): DisplayedHealth {
  // If the node's agent is down, the results of its checks are outdated, so they are not shown.
  if (isNodeDown(checks)) return { state: 'critical', label: 'node down', line: 'The agent does not respond' };
  const maintenance = serviceMaintenanceIn(checks) ?? nodeMaintenanceIn(checks);
  if (maintenance !== undefined) {
    const label = { drain: 'drained', service: 'maintenance', node: 'node maintenance' }[maintenance.kind];
    return { state: 'stopping', label, line: maintenance.reason };
  }
  const [worst] = sortChecks(checks);
  // An instance whose only checks are passing node checks is shown as unchecked, because those checks do not test the
  // service. The `consul` service is an exception, because it represents the server itself.
  const isUnchecked = worst?.ServiceID === '' && stateOf(worst.Status) === 'passing' && serviceId !== serverServiceId;
  if (worst === undefined || isUnchecked) {
    return { state: 'unchecked', label: stateName('unchecked'), line: '' };
  }
  const state = stateOf(worst.Status);
  const isOfNode = worst.ServiceID === '' && state !== 'passing';
  const line = `${isOfNode ? `node check "${worst.Name}": ` : ''}${summarizeOutput(worst)}`;
  if (state === 'critical' && isStarting(checks)) return { state, label: 'starting', line, isStarting: true };
  return { state, label: stateName(state), line };
}

/** Docker also reports `starting` in a restart loop, so a failed check of the container's state or its node prevails. */
export function isStarting(checks: readonly HealthCheck[]): boolean {
  const hasOtherCause = checks.some(
    (check) => check.Status === 'critical' && !reportsStart(check) && (!check.ServiceID || checkTypeName(check) === ''),
  );
  return !hasOtherCause && checks.some(reportsStart);
}

/** Returns whether DNS responses and `?passing` queries can include an instance in this state. */
export const isDiscoverable = (state: State): boolean => state !== 'critical' && state !== 'stopping';
