/** Decides whether a service as a whole is available. The web UI, `top` and `ps` all show this result. */
import { nameSubject } from '../base/interfaces/index.ts';
import { type AgentProblem, mayBelongTo, type VirtualAddress } from '../base/model/index.ts';
import { isHealthy, type State } from './health-states.ts';
import { type DisplayedHealth, unusedLabel } from './instance-health.ts';

/** The name of each state of a service, with problems first. */
export const availabilityNames = {
  critical: 'unavailable',
  warning: 'degraded',
  stopping: 'maintenance',
  unchecked: 'no check',
  passing: 'available',
} as const satisfies Partial<Record<State, string>>;

export interface Availability {
  readonly state: keyof typeof availabilityNames;
  readonly label: string;
  /** A count such as `5 of 6 healthy`, or "" if it would add nothing to the label. */
  readonly detail: string;
  /** Set if all containers of a deployed service were stopped on purpose. */
  readonly isStopped?: true;
  /** Set if the port of every instance is unused. */
  readonly isUnused?: true;
}

/** The numbers of a service's instances in each state. The remaining instances are passing. */
interface InstanceCounts extends Readonly<Record<'all' | 'critical' | 'warning' | 'stopping' | 'unchecked', number>> {
  /** Those of `stopping` whose port is unused. */
  readonly unused?: number;
}

/**
 * A service is unavailable if lookups return no instance, and degraded if some instances fail. Maintenance is intended,
 * so it does not degrade a service that has other instances.
 */
function stateOfCounts({ all, critical, warning, stopping, unchecked }: InstanceCounts): Availability['state'] {
  if (critical + stopping >= all) return critical === 0 ? 'stopping' : 'critical';
  if (critical + warning > 0) return 'warning';
  return unchecked >= all ? 'unchecked' : 'passing';
}

export function availabilityOf(counts: InstanceCounts): Availability {
  const { all, critical, warning, stopping, unchecked, unused = 0 } = counts;
  if (unused > 0 && unused >= all) return { state: 'stopping', label: unusedLabel, detail: '', isUnused: true };
  const state = stateOfCounts(counts);
  const healthy = all - critical - warning - stopping;
  const withoutCheck = state === 'passing' && unchecked > 0 ? `${unchecked} of ${all} without a check` : '';
  const detail = healthy < all && all > 1 ? `${healthy} of ${all} healthy` : withoutCheck;
  return { state, label: availabilityNames[state], detail };
}

export function countHealth(
  healths: readonly Pick<DisplayedHealth, 'state' | 'isUnused'>[],
): Record<State | 'all' | 'unused', number> {
  const counts = { critical: 0, warning: 0, stopping: 0, unchecked: 0, passing: 0, none: 0, unused: 0 };
  for (const { state, isUnused } of healths) {
    counts[state]++;
    if (isUnused) counts.unused++;
  }
  return { ...counts, all: healths.length };
}

/** Returns the services to which calls from the agent's host fail, as its problems report. */
export function servicesWithFailedCalls(
  problems: readonly Pick<AgentProblem, 'code' | 'subject'>[],
  addresses: readonly VirtualAddress[],
): readonly string[] {
  const subjects = new Set(problems.filter(isAboutCalls).map(({ subject }) => subject));
  return addresses
    .filter(({ name, project, instances }) =>
      [nameSubject(name, project), ...(instances ?? []).map(({ target }) => target)].some((it) => subjects.has(it)),
    )
    .map(({ service }) => service);
}

export const isAboutCalls = ({ code }: Pick<AgentProblem, 'code'>): boolean =>
  code === 'instance_unreachable' || code === 'name_without_instance';

export const failedCallsText = 'Calls from this host fail';

/** Returns the availability that replaces a healthy one, because real calls are better evidence than checks. */
export function degradedByCalls(
  service: string,
  { state, detail }: Availability,
  failing: readonly string[],
): Availability | undefined {
  const isDegraded = isHealthy(state) && failing.some((name) => mayBelongTo(name, service));
  return isDegraded ? { state: 'warning', label: availabilityNames.warning, detail } : undefined;
}
