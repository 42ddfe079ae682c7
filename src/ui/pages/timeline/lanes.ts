/** Reconstructs the health and the crashes of a host's instances over time, from the events and the current checks. */
import {
  type CheckDetails,
  type ContainerExit,
  type DetailedCheck,
  type HealthCheck,
  maintenanceOf,
  portWaitNamed,
  type TimelineEvent,
} from '../../../base/model/index.ts';
import {
  aliasedPortWaitOf,
  bySeverity,
  checksByService,
  type State,
  stateOf,
  worstOf,
  isStopNote,
  marksFailure,
  stopPeriodsOf,
  groupBy,
} from '../../../views/index.ts';
import type { TimeRange } from './time-range.ts';

/**
 * `unchecked` means that the service has no check, and `pending` that no result is known for this time. `stopping` means
 * maintenance mode, and `stopped` that the instance is out of service because of an orderly stop of its container.
 * `unused` means that it is out of DNS because its port is unused, and `paused` that its container is paused.
 */
type LaneState = State | 'pending' | 'stopped' | 'paused' | 'unused';

/** The states of single checks. Those that are no {@link LaneState} depend on each other. */
type CheckState = LaneState | 'healthcheck-starting' | 'port-starting' | 'port-failing';

interface Segment extends TimeRange {
  readonly state: LaneState;
}

const openEnd = Number.MAX_SAFE_INTEGER;
const isFailing = (state: LaneState): state is 'critical' | 'warning' => state === 'critical' || state === 'warning';
const checkKinds: ReadonlySet<TimelineEvent['kind']> = new Set(['turned', 'check-set', 'check-removed']);
/** Two checks can have the same name, and the wait for a port keeps its ID when its name changes. */
const checkKey = (id: string | undefined, name: string): string => JSON.stringify([id ?? name, name]);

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
export function lanesOf(
  events: readonly TimelineEvent[],
  checks: readonly HealthCheck[],
  exits: readonly ContainerExit[] = [],
): readonly Lane[] {
  const runs = groupBy(
    events.filter(({ kind }) => kind === 'started' || kind === 'ended'),
    ({ container }) => container,
  );
  const ofServices = serviceLanes(events, checks).map(({ containers, ...lane }) => ({
    ...lane,
    ...failuresOf(containers.flatMap((name) => runs.get(name) ?? [])),
  }));
  const withService = new Set(events.flatMap(({ serviceId, container }) => (serviceId === '' ? [] : container)));
  const ofContainers = [...runs]
    .filter(([name, own]) => !withService.has(name) && own.some(marksFailure))
    .map(([name, own]) => ({
      id: `container ${name}`,
      service: exits.findLast(({ container }) => container === name)?.services.join(', ') ?? '',
      instance: name,
      segments: periodsAfter('started', own).map((period): Segment => ({ ...period, state: 'unchecked' })),
      ...failuresOf(own),
    }));
  return [...ofServices, ...ofContainers];
}

/** @param events The starts and exits of a lane's containers. */
function failuresOf(events: readonly TimelineEvent[]): Pick<Lane, 'loops' | 'crashes'> {
  const lastExitOfLoop = new Map(
    events.flatMap(({ restartLoop, at }) => (restartLoop ? [[restartLoop.since, at] as const] : [])),
  );
  const loops = [...lastExitOfLoop].map(([from, to]) => ({ from, to }));
  // The last exit keeps its mark, so that a loop that is short on the axis stays visible.
  const isInLoop = ({ at }: TimelineEvent): boolean => loops.some(({ from, to }) => from <= at && at < to);
  return { loops, crashes: events.filter((event) => marksFailure(event) && !isInLoop(event)) };
}

/** Returns the time from each event of this kind to the next event of any kind. */
function periodsAfter(wanted: TimelineEvent['kind'], events: readonly TimelineEvent[] = []): readonly TimeRange[] {
  return events.flatMap(({ kind, at }, index) =>
    kind === wanted ? { from: at, to: events[index + 1]?.at ?? openEnd } : [],
  );
}

function serviceLanes(
  events: readonly TimelineEvent[],
  checks: readonly HealthCheck[],
): readonly (Omit<Lane, 'loops' | 'crashes'> & { readonly containers: readonly string[] })[] {
  // The events of each service are split into registrations, because an ID can be registered several times.
  const registrations = new Map<string, TimelineEvent[][]>();
  for (const event of events) {
    if (event.serviceId === '') continue;
    const all = registrations.get(event.serviceId) ?? [];
    registrations.set(event.serviceId, all);
    // The agent drops the repetitions of a restart loop, which can include a registration or its end.
    const hasEnded = all.at(-1)?.at(-1)!.kind === 'gone' && event.kind !== 'check-removed';
    if (all.length === 0 || event.kind === 'registered' || hasEnded) all.push([]);
    all.at(-1)!.push(event);
  }
  const stops = stopPeriodsOf(events);
  const ofContainers = events.filter(({ kind }) => ['paused', 'resumed', 'started', 'ended'].includes(kind));
  const byContainer = groupBy(ofContainers, ({ container }) => container);
  const checksOf = checksByService(checks.filter((check) => maintenanceOf(check) === undefined));
  const ofNode = events.filter(({ serviceId }) => serviceId === '');
  const nodeMaintenance = maintenancePeriods(ofNode);
  // An exit that the agent has missed can be older than its start.
  const oldestMs = events.find(({ isRecovered }) => !isRecovered)?.at ?? 0;
  const nodeFailures = segmentsOf(ofNode, checksOf(''), oldestMs, []).filter(({ state }) => isFailing(state));
  return [...registrations].map(([id, all]) => {
    const { service, container } = all.at(-1)!.at(-1)!;
    const segments = all.flatMap((own, index) => {
      const next = all[index + 1]?.[0];
      const isCurrent = next === undefined && !own.some(({ kind }) => kind === 'gone');
      // The first events lack the container's name if the agent has not seen its start.
      const owner = own.find((event) => event.container !== '')?.container ?? '';
      const ownPauses = periodsAfter('paused', byContainer.get(owner));
      const health = segmentsOf(own, isCurrent ? checksOf(id) : [], index === 0 ? oldestMs : own[0]!.at, ownPauses).map(
        // A registration whose end was dropped is drawn up to its last event.
        (segment) => (next !== undefined && segment.to === openEnd ? { ...segment, to: own.at(-1)!.at } : segment),
      );
      const maintenance = [...nodeMaintenance, ...maintenancePeriods(own)];
      const periods = [
        ...ownPauses.map((period): Segment => ({ ...period, state: 'paused' })),
        ...(stops.get(owner) ?? []).map((period): Segment => ({ ...period, state: 'stopped' })),
        ...nodeFailures,
        ...maintenance.map((period): Segment => ({ ...period, state: 'stopping' })),
      ];
      return periods.reduce(overlay, health);
    });
    const containers = [...new Set(all.flat().map((event) => event.container))];
    return { id, service, instance: container || id, segments, containers };
  });
}

/**
 * Returns the periods of constant health during one registration of a service, or those of the node's checks.
 * @param events The events of that registration, or of the node.
 * @param checks The current checks of the registration, if it still exists.
 * @param oldestMs The time of the oldest stored event. It is used as the start if the `registered` event is no longer
 * stored.
 */
function segmentsOf(
  events: readonly TimelineEvent[],
  checks: readonly DetailedCheck[],
  oldestMs: number,
  pauses: readonly TimeRange[],
): readonly Segment[] {
  // This finds the initial state of each check. A check without an event has always had its current status. A check
  // with events started in the `from` state of its first event, and did not exist before an event without one.
  const states = new Map(
    checks.map((it) => [checkKey(it.CheckID, it.Name), drawnState(it.Name, it.Status, it.Output, it)]),
  );
  // The check of the container's state gets its output after its addition, so that state is taken from what follows it.
  const stateAfter = new Map<TimelineEvent, CheckState | undefined>();
  for (const event of events.filter(({ kind }) => checkKinds.has(kind)).reverse()) {
    const { check = '', from, to = '', output = '', previousOutput = '', isStateCheck } = event;
    const key = checkKey(event.checkId, check);
    const before = { hasResult: event.hadResult ?? true, isStarting: event.wasStarting ?? false };
    stateAfter.set(event, states.get(key));
    if (event.isInitial && !isStateCheck) states.set(key, drawnState(check, to, output, event));
    else if (from === undefined || (isStateCheck && from === 'passing')) states.delete(key);
    else states.set(key, drawnState(check, from, previousOutput, before));
  }
  // A check that has never had a result leaves no trace once its service is gone.
  const mayHaveCheck = events[0]?.hasCheck ?? events.some(({ kind }) => kind === 'gone');
  const withoutKnownCheck = states.size === 0 && mayHaveCheck ? 'pending' : 'unchecked';
  const segments: Segment[] = [];
  let from = events[0]?.kind === 'registered' ? events[0].at : oldestMs;
  const endSegment = (to: number): void => {
    segments.push({ state: states.size === 0 ? withoutKnownCheck : combinedState([...states.values()]), from, to });
    from = to;
  };
  for (const event of events) {
    const { kind, at, check = '', to = '', output = '' } = event;
    if (kind === 'gone' || checkKinds.has(kind)) endSegment(at);
    if (kind === 'gone') return segments;
    if (!checkKinds.has(kind)) continue;
    const key = checkKey(event.checkId, check);
    // The check of the container's state says nothing about health while it passes.
    if (kind === 'check-removed' || (event.isStateCheck && to === 'passing')) states.delete(key);
    else if (!event.isStateCheck) states.set(key, drawnState(check, to, output, event));
    else if (pauses.some((pause) => pause.from <= at && at <= pause.to)) states.set(key, 'paused');
    else states.set(key, stateAfter.get(event) ?? stateOfResult(to, output));
  }
  endSegment(openEnd);
  return segments;
}

/** Checks fail as a matter of course while their container is stopping, so that state prevails. */
function combinedState(states: readonly CheckState[]): LaneState {
  const firstOf = (...wanted: LaneState[]): LaneState | undefined => wanted.find((state) => states.includes(state));
  const prevailing = firstOf('stopped', 'paused', 'critical', 'unused');
  if (prevailing !== undefined) return prevailing;
  if (states.includes('port-failing')) return states.includes('healthcheck-starting') ? 'pending' : 'critical';
  return states.includes('port-starting') ? 'pending' : (firstOf('warning', 'pending', 'passing') ?? 'pending');
}

/** @param events The events of one registration, or of the node. */
function maintenancePeriods(events: readonly TimelineEvent[]): readonly TimeRange[] {
  const periods: TimeRange[] = [];
  for (const { kind, at } of events) {
    if (kind === 'maintenance-started') periods.push({ from: at, to: openEnd });
    // If the `maintenance-started` event is no longer stored, the period starts at time 0.
    if (kind === 'maintenance-ended') periods.push({ from: periods.pop()?.from ?? 0, to: at });
  }
  return periods;
}

/** An orderly stop or a pause explains the failures during it. Any other period applies unless a check was failing at least as severely. */
function prevails(period: LaneState, state: LaneState): boolean {
  if (period === 'paused') return true;
  if (period === 'stopped') return isFailing(state);
  if (state === 'warning') return period === 'critical';
  return state === 'passing' || state === 'unchecked' || state === 'pending';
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
 * Returns the state to draw for a check. It has the status critical until its first result arrives, and in the start
 * period of a HEALTHCHECK or a port. That is no failure, so it is drawn as `pending`.
 */
function drawnState(name: string, status: string, output: string, details: Partial<CheckDetails>): CheckState {
  const wait = portWaitNamed(name);
  if (wait !== undefined) return wait === 'unused' ? wait : `port-${wait}`;
  if (status === 'critical' && details.isStarting) return 'healthcheck-starting';
  return status === 'critical' && details.hasResult === false ? 'pending' : stateOfResult(status, output);
}

function stateOfResult(status: string, output: string): LaneState {
  // An alias has the check of the wait too, and only that check has events for the changes of its state.
  if (aliasedPortWaitOf(output) !== undefined) return 'pending';
  return isStopNote(status, output) ? 'stopped' : stateOf(status);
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
          state === 'pending' || state === 'stopped' || state === 'paused' || state === 'unused' ? 'unchecked' : state,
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
