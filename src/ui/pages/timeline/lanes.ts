/** Arranges the health and the crashes that the agent has recorded in one lane for each of a host's instances. */
import {
  type ContainerExit,
  marksFailure,
  type RecordedHealth,
  type TimelineEvent,
} from '../../../base/model/index.ts';
import { bySeverity, groupBy, type State, worstOf } from '../../../views/index.ts';
import type { TimeRange } from './time-range.ts';

interface Segment extends TimeRange {
  readonly state: RecordedHealth;
}

const openEnd = Number.MAX_SAFE_INTEGER;
const isFailing = (state: RecordedHealth): state is 'critical' | 'warning' =>
  state === 'critical' || state === 'warning';

export interface Lane {
  /** The service ID. The lane of a container without a service has the container's name with a prefix. */
  readonly id: string;
  /** It is "" for a container without a service. */
  readonly service: string;
  /** The container's name, or else the service ID. */
  readonly instance: string;
  readonly segments: readonly Segment[];
  readonly loops: readonly TimeRange[];
  /** The failed exits outside of restart loops. */
  readonly crashes: readonly TimelineEvent[];
}

/**
 * Returns a lane (the health of one instance over time) for each service instance that has an event, and for each other
 * container that has failed.
 * @param events They must include those of added and removed checks, and the causes of exits.
 * @param exits They name the services of a container that has crashed before the first event.
 */
export function lanesOf(events: readonly TimelineEvent[], exits: readonly ContainerExit[] = []): readonly Lane[] {
  const byContainer = groupBy(
    events.filter(({ container }) => container !== ''),
    ({ container }) => container,
  );
  const ofContainers = [...byContainer]
    .filter(([, own]) => own.some(marksFailure) && own.every(({ serviceId }) => serviceId === ''))
    .map(([name, own]) => ({
      id: `container ${name}`,
      service: exits.findLast(({ container }) => container === name)?.services.join(', ') ?? '',
      instance: name,
      segments: segmentsAfter(own.filter(isStartOrExit), ({ kind }) => kind === 'started' && 'unchecked'),
      ...failuresOf(own),
    }));
  return [...serviceLanes(events, byContainer), ...ofContainers];
}

const isStartOrExit = ({ kind }: TimelineEvent): boolean => kind === 'started' || kind === 'ended';

/** @param events The events of a lane's containers. */
function failuresOf(events: readonly TimelineEvent[]): Pick<Lane, 'loops' | 'crashes'> {
  const lastExitOfLoop = new Map(
    events.flatMap(({ restartLoop, at }) => (restartLoop ? [[restartLoop.since, at] as const] : [])),
  );
  const loops = [...lastExitOfLoop].map(([from, to]) => ({ from, to }));
  // The last exit keeps its mark, so that a loop that is short on the axis stays visible.
  const isInLoop = ({ at }: TimelineEvent): boolean => loops.some(({ from, to }) => from <= at && at < to);
  return { loops, crashes: events.filter((event) => marksFailure(event) && !isInLoop(event)) };
}

/** Returns a segment from each event that has a state to the next event. */
function segmentsAfter(
  events: readonly TimelineEvent[],
  stateOf: (event: TimelineEvent) => RecordedHealth | false | undefined,
): readonly Segment[] {
  return events.flatMap((event, index) => {
    const state = stateOf(event);
    return state ? { state, from: event.at, to: events[index + 1]?.at ?? openEnd } : [];
  });
}

function serviceLanes(
  events: readonly TimelineEvent[],
  byContainer: ReadonlyMap<string, readonly TimelineEvent[]>,
): readonly Lane[] {
  const byService = groupBy(
    events.filter(({ health }) => health !== undefined),
    ({ serviceId }) => serviceId,
  );
  // An exit that the agent has missed can be older than its start.
  const oldestMs = events.find(({ isRecovered }) => !isRecovered)?.at ?? 0;
  const ofNode = healthSegments(byService.get('') ?? [], oldestMs).filter(
    ({ state }) => isFailing(state) || state === 'maintenance',
  );
  return [...byService]
    .filter(([id]) => id !== '')
    .map(([id, own]) => {
      const { service, container } = own.at(-1)!;
      const ofContainers = [...new Set(own.map((event) => event.container))].map((name) => byContainer.get(name) ?? []);
      const segments = [...ofContainers.flatMap(interruptionsOf), ...ofNode].reduce(
        overlay,
        healthSegments(own, oldestMs),
      );
      return { id, service, instance: container || id, segments, ...failuresOf(ofContainers.flat()) };
    });
}

/**
 * @param events The events of one service ID, which can be registered several times, or those of the node's checks.
 * @param oldestMs The time of the oldest stored event. It is the start if the `registered` event is no longer stored.
 */
function healthSegments(events: readonly TimelineEvent[], oldestMs: number): readonly Segment[] {
  const { kind, at = oldestMs, previousHealth = 'unchecked' } = events[0] ?? {};
  const earlier = kind === 'registered' ? [] : [{ state: previousHealth, from: oldestMs, to: at }];
  // The agent drops the repetitions of a restart loop, which can include the end of a registration.
  const dropped = new Set(events.filter((_, index) => events[index + 1]?.kind === 'registered'));
  const later = segmentsAfter(events, (event) => event.kind !== 'gone' && !dropped.has(event) && event.health);
  return [...earlier, ...later].filter(({ from, to }) => from < to);
}

/** Returns the pauses and the orderly stops of a container. A service without a check of its state does not report them. */
function interruptionsOf(events: readonly TimelineEvent[]): readonly Segment[] {
  const ofContainer = events.filter(({ kind }) => ['paused', 'resumed', 'started', 'ended'].includes(kind));
  return [
    ...segmentsAfter(ofContainer, ({ kind }) => kind === 'paused' && kind),
    ...segmentsAfter(events, ({ isDuringStop }) => isDuringStop && 'stopped'),
  ];
}

/** An orderly stop or a pause explains the failures during it. Any other period applies unless a check was failing at least as severely. */
function prevails(period: RecordedHealth, state: RecordedHealth): boolean {
  if (period === 'paused') return true;
  if (period === 'stopped') return isFailing(state);
  if (state === 'warning') return period === 'critical';
  return state === 'passing' || state === 'unchecked' || state === 'pending' || state === 'maintenance';
}

function overlay(segments: readonly Segment[], period: Segment): readonly Segment[] {
  return segments.flatMap((segment) => {
    const from = Math.max(segment.from, period.from);
    const to = Math.min(segment.to, period.to);
    if (from >= to || !prevails(period.state, segment.state)) return [segment];
    const parts: Segment[] = [
      { ...segment, to: from },
      { state: period.state, from, to },
      { ...segment, from: to },
    ];
    return parts.filter((part) => part.from < part.to);
  });
}

/**
 * Clips the lanes to a time range, and sorts those with a crash first and the others by their worst state in that range.
 * Each lane also gets that state as `worst`, for the counts in the page's summary.
 */
export function lanesInRange(lanes: readonly Lane[], range: TimeRange): readonly (Lane & { readonly worst: State })[] {
  const clip = <Period extends TimeRange>(periods: readonly Period[]): Period[] =>
    periods
      .filter(({ from, to }) => to > range.from && from <= range.to)
      .map((period) => ({ ...period, from: Math.max(period.from, range.from), to: Math.min(period.to, range.to) }));
  const hasFailed = ({ loops, crashes }: Lane): boolean => loops.length + crashes.length > 0;
  return lanes
    .map((lane) => {
      const segments = clip(lane.segments);
      const crashes = lane.crashes.filter(({ at }) => at >= range.from && at <= range.to);
      const worst = worstOf(
        segments.map(({ state }) =>
          isFailing(state) || state === 'passing' ? state : state === 'maintenance' ? 'stopping' : 'unchecked',
        ),
      );
      return { ...lane, segments, loops: clip(lane.loops), crashes, worst };
    })
    .filter((lane) => hasFailed(lane) || (lane.service !== '' && lane.segments.length > 0))
    .sort(
      (a, b) =>
        Number(hasFailed(b)) - Number(hasFailed(a)) ||
        bySeverity(a.worst, b.worst) ||
        (a.service || a.instance).localeCompare(b.service || b.instance) ||
        a.id.localeCompare(b.id),
    );
}
