/** Reconstructs the health of each of a host's service instances over time, from the events and the current checks. */
import type { HealthCheck, TimelineEvent } from '../../../base/model/index.ts';
import {
  bySeverity,
  checksByService,
  isHealthy,
  type State,
  stateOf,
  worstOf,
  hasNoResult,
  maintenanceOf,
} from '../../../views/index.ts';
import type { TimeRange } from './time-range.ts';

interface Segment extends TimeRange {
  /** `unchecked` means that no check result is known for this time, and `stopping` means maintenance mode. */
  readonly state: State;
}

export interface Lane {
  /** The service ID. */
  readonly id: string;
  readonly service: string;
  /** The container's name, or else the service ID. */
  readonly instance: string;
  readonly segments: readonly Segment[];
}

/** Returns a lane (the health of one instance over time) for each service instance that has an event. */
export function lanesOf(events: readonly TimelineEvent[], checks: readonly HealthCheck[]): readonly Lane[] {
  // The events of each service are split into registrations, because an ID can be registered several times.
  const registrations = new Map<string, TimelineEvent[][]>();
  for (const event of events) {
    if (event.serviceId === '') continue;
    const all = registrations.get(event.serviceId) ?? [];
    registrations.set(event.serviceId, all);
    if (all.length === 0 || event.kind === 'registered') all.push([]);
    all.at(-1)!.push(event);
  }
  const checksOf = checksByService(checks.filter((check) => maintenanceOf(check) === undefined));
  const nodeMaintenance = maintenancePeriods(events.filter(({ serviceId }) => serviceId === ''));
  return [...registrations].map(([id, all]) => {
    const { service, container } = all.at(-1)!.at(-1)!;
    const segments = all.flatMap((own) => {
      const health = segmentsOf(own, own.at(-1)!.kind === 'gone' ? [] : checksOf(id), events[0]!.at);
      return [...nodeMaintenance, ...maintenancePeriods(own)].reduce(withMaintenance, health);
    });
    return { id, service, instance: container || id, segments };
  });
}

/**
 * Returns the periods of constant health during one registration of a service.
 * @param events The events of that registration.
 * @param checks The current checks of the registration, if it still exists.
 * @param oldestMs The time of the oldest stored event. It is used as the start if the `registered` event is no longer
 * stored.
 */
function segmentsOf(
  events: readonly TimelineEvent[],
  checks: readonly HealthCheck[],
  oldestMs: number,
): readonly Segment[] {
  // This finds the initial state of each check. A check without an event has always had its current status. A check
  // with events started in the `from` state of its first event.
  const states = new Map(checks.map(({ Name, Status, Output }) => [Name, initialState(Status, Output)]));
  for (const { kind, check = '', from = '', previousOutput = '' } of [...events].reverse()) {
    if (kind === 'turned') states.set(check, initialState(from, previousOutput));
  }
  const segments: Segment[] = [];
  let from = events[0]!.kind === 'registered' ? events[0]!.at : oldestMs;
  const endSegment = (to: number): void => {
    const results = [...states.values()].filter((state) => state !== 'unchecked');
    segments.push({ state: results.length === 0 ? 'unchecked' : worstOf(results), from, to });
    from = to;
  };
  for (const { kind, at, check = '', to = '' } of events) {
    if (kind === 'gone' || kind === 'turned') endSegment(at);
    if (kind === 'gone') return segments;
    if (kind === 'turned') states.set(check, stateOf(to));
  }
  endSegment(Number.MAX_SAFE_INTEGER);
  return segments;
}

/** @param events The events of one registration, or of the node. */
function maintenancePeriods(events: readonly TimelineEvent[]): readonly TimeRange[] {
  const periods: TimeRange[] = [];
  for (const { kind, at } of events) {
    if (kind === 'maintenance-started') periods.push({ from: at, to: Number.MAX_SAFE_INTEGER });
    // If the `maintenance-started` event is no longer stored, the period starts at time 0.
    if (kind === 'maintenance-ended') periods.push({ from: periods.pop()?.from ?? 0, to: at });
  }
  return periods;
}

/** Marks the period as maintenance mode, except where a check was failing. */
function withMaintenance(segments: readonly Segment[], period: TimeRange): readonly Segment[] {
  return segments.flatMap((segment) => {
    const from = Math.max(segment.from, period.from);
    const to = Math.min(segment.to, period.to);
    if (from >= to || !isHealthy(segment.state)) return [segment];
    const parts: Segment[] = [
      { ...segment, to: from },
      { state: 'stopping', from, to },
      { ...segment, from: to },
    ];
    return parts.filter((part) => part.from < part.to);
  });
}

/**
 * Returns the state to draw for a check. A new check has the status critical until its first result arrives, so it is
 * drawn as `unchecked` during that time.
 */
function initialState(status: string, output: string): State {
  return hasNoResult(status, output) ? 'unchecked' : stateOf(status);
}

/**
 * Clips the lanes to a time range and sorts them by their worst state in that range. Each lane also gets that state as
 * `worst`, for the counts in the page's summary.
 */
export function lanesInRange(lanes: readonly Lane[], range: TimeRange): readonly (Lane & { readonly worst: State })[] {
  return lanes
    .map((lane) => {
      const segments = lane.segments
        .filter(({ from, to }) => to > range.from && from <= range.to)
        .map(({ state, from, to }) => ({ state, from: Math.max(from, range.from), to: Math.min(to, range.to) }));
      return { ...lane, segments, worst: worstOf(segments.map(({ state }) => state)) };
    })
    .filter(({ segments }) => segments.length > 0)
    .sort((a, b) => bySeverity(a.worst, b.worst) || a.service.localeCompare(b.service) || a.id.localeCompare(b.id));
}
