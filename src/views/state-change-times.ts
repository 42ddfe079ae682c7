/** Finds out since when an instance has had its state, which also depends on the checks of its node. */
import { type HealthCheck, setsStatus, type StatusEvent } from '../base/model/index.ts';
import { sortChecks } from './instance-health.ts';

/**
 * Returns the wall-clock time in ms, or undefined if it is unknown.
 * @param checks The checks of the instance, and those of its node that are not passing.
 * @param startedMs The start of its container. It counts if the instance has no event.
 */
type ChangeTime = (serviceId: string, checks: readonly HealthCheck[], startedMs?: number) => number | undefined;

export function stateChangeTimes(events: readonly StatusEvent[]): ChangeTime {
  const registeredAt = new Map<string, number>();
  const changedAt = new Map<string, number>();
  const nodeCheckChangedAt = new Map<string | undefined, number>();
  for (const { kind, serviceId, at, check } of events.filter(setsStatus)) {
    if (kind === 'registered') registeredAt.set(serviceId, at);
    if (serviceId === '') nodeCheckChangedAt.set(check, at);
    changedAt.set(serviceId, at);
  }
  return (serviceId, checks, startedMs) => {
    const [worst] = sortChecks(checks);
    const ownMs = changedAt.get(serviceId) ?? startedMs;
    if (worst === undefined || worst.Status === 'passing')
      return changedAt.has('') ? Math.max(ownMs ?? 0, changedAt.get('')!) : ownMs;
    if (worst.ServiceID !== '') return ownMs;
    const nodeMs = nodeCheckChangedAt.get(worst.Name);
    return nodeMs === undefined ? undefined : Math.max(nodeMs, registeredAt.get(serviceId) ?? 0);
  };
}
