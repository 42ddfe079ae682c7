/** Finds the events of the timeline that have changed the state of a service. */
import type { HealthCheck, ServiceChange, TimelineEvent } from '../base/model/index.ts';
import { maintenanceOf } from './maintenance-notes.ts';

export type StatusEvent = Pick<TimelineEvent, 'kind' | 'serviceId' | 'at' | 'check' | 'from' | 'to'>;

/** Returns whether a check was added, replaced or removed. */
export const isCheckEvent = ({ kind }: Pick<TimelineEvent, 'kind'>): boolean =>
  kind === 'check-set' || kind === 'check-removed';

/**
 * Returns the time of the last change for each service that has its status because a check was added, replaced or
 * removed. A container that stops or is paused becomes critical in this way, although no check changes its result.
 * @param checks The current checks. The events are undone from them, because a check's first status has no event.
 */
export function checkChangeTimes(
  events: readonly StatusEvent[],
  checks: readonly HealthCheck[],
): ReadonlyMap<string, number> {
  const services = new Map<string, StatusCounts>();
  const countsOf = (serviceId: string): StatusCounts => {
    const counts = services.get(serviceId) ?? new StatusCounts();
    services.set(serviceId, counts);
    return counts;
  };
  for (const check of checks) {
    if (maintenanceOf(check) === undefined) countsOf(check.ServiceID).replace(undefined, check.Status);
  }
  const times = new Map<string, number>();
  // The node is no service.
  const finished = new Set(['']);
  for (const event of events.toReversed()) {
    const { kind, serviceId, at, from, to } = event;
    if (kind === 'registered' || kind === 'turned') finished.add(serviceId);
    if (finished.has(serviceId) || !isCheckEvent(event)) continue;
    const counts = countsOf(serviceId);
    const status = counts.worst;
    counts.replace(to, from);
    if (counts.worst === status) continue;
    finished.add(serviceId);
    // Otherwise, the status comes from another check, which has the time of its own change.
    if (status === (to ?? 'passing')) times.set(serviceId, at);
  }
  return times;
}

/** Returns the last change of each registered service, without the output of its checks. */
export function lastServiceChanges(
  events: readonly TimelineEvent[],
  checks: readonly HealthCheck[],
): readonly ServiceChange[] {
  const changes = new Map<string, ServiceChange>();
  for (const { kind, service, serviceId, at, from } of events) {
    if (serviceId === '' || !['registered', 'turned', 'gone'].includes(kind)) continue;
    changes.delete(serviceId);
    if (kind !== 'gone') changes.set(serviceId, { kind, service, serviceId, at, ...(from && { from }) });
  }
  const times = checkChangeTimes(events, checks);
  // Only the time moves, because `doctor` concludes from the other fields whether the service has ever passed.
  return [...changes.values()]
    .map((change) => ({ ...change, at: times.get(change.serviceId) ?? change.at }))
    .sort((a, b) => a.at - b.at);
}

/** The number of a service's checks that have each status. */
class StatusCounts {
  readonly #counts = new Map<string | undefined, number>();

  get worst(): string {
    return ['critical', 'warning'].find((status) => (this.#counts.get(status) ?? 0) > 0) ?? 'passing';
  }

  /** Counts one check under another status. Undefined means that the check does not exist. */
  replace(before: string | undefined, after: string | undefined): void {
    this.#counts.set(before, (this.#counts.get(before) ?? 0) - 1);
    this.#counts.set(after, (this.#counts.get(after) ?? 0) + 1);
  }
}
