/** Computes the timeline lanes, which show the states of each of a host's services over the last hour. */
import type { HealthCheck, TimelineEvent } from '../../model/index.ts';
import { bySeverity, checksByService, type State, stateOf, worstOf } from '../../views/index.ts';

interface Segment {
  readonly state: string;
  readonly from: number;
  readonly to: number;
}

export interface Lane {
  /** The service ID. */
  readonly id: string;
  /** The service name, or the container name if several services share the name. */
  readonly label: string;
  readonly segments: readonly Segment[];
}

/**
 * Returns each service's sequence of states, with the worst current state first. The time before a service's first
 * event is omitted, because its state is unknown.
 */
export function lanesOf(events: readonly TimelineEvent[], checks: readonly HealthCheck[]): readonly Lane[] {
  const lanes = new Map<
    string,
    { id: string; name: string; container: string; hasChanged: boolean; segments: Segment[] }
  >();
  for (const { kind, serviceId, service, container, at, to: newState } of events) {
    if (serviceId === '') continue;
    const lane = lanes.get(serviceId) ?? { id: serviceId, name: service, container, hasChanged: false, segments: [] };
    lanes.set(serviceId, lane);
    const open = lane.segments.at(-1);
    if (open !== undefined) lane.segments[lane.segments.length - 1] = { ...open, to: Math.min(open.to, at) };
    if (kind === 'turned') lane.hasChanged = true;
    const state = kind === 'turned' ? (newState ?? '') : (open?.state ?? 'passing');
    if (kind !== 'gone') lane.segments.push({ state, from: at, to: Number.MAX_SAFE_INTEGER });
  }
  const checksOf = checksByService(checks);
  for (const [id, lane] of lanes) {
    // If the timeline has no state change for a service, its whole lane shows the current state of its checks.
    if (lane.hasChanged) continue;
    const state = worstOf(checksOf(id).map(({ Status }) => stateOf(Status)));
    lane.segments = lane.segments.map((segment) => ({ ...segment, state }));
  }
  const nameCounts = new Map<string, number>();
  for (const { name } of lanes.values()) nameCounts.set(name, (nameCounts.get(name) ?? 0) + 1);
  const lastOf = ({ segments }: Lane): State => stateOf(segments.at(-1)?.state ?? '');
  return [...lanes.values()]
    .filter(({ segments }) => segments.length > 0)
    .map(({ id, name, container, segments }) => ({
      id,
      label: nameCounts.get(name) === 1 ? name : container || id,
      segments,
    }))
    .sort((a, b) => bySeverity(lastOf(a), lastOf(b)));
}
