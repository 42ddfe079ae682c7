/**
 * Records recent events on this host, so that an operator can see what changed before an incident. The ledger reports those
 * of containers, and the local state those of services, checks and maintenance mode. The timeline is kept only in memory.
 */
import type { Clock } from '../../base/interfaces/index.ts';
import { ChangeIndex } from '../../base/lib/index.ts';
import {
  awaitsResult,
  checkTypeName,
  type DetailedCheck,
  isStarting,
  maintenanceOf,
  type NodeService,
  type RecordedHealth,
  type TimelineEvent,
  withoutUnusedPorts,
} from '../../base/model/index.ts';
import {
  History,
  type HistoryFilter,
  type LedgerChange,
  type NewEvent,
  withFlapping,
  withStops,
} from '../../host/containers/index.ts';
import { isStateCheckId, managedCheckId, ownershipOf, shortId } from '../../host/registrator/index.ts';
import type { LocalState, LocalStateEvent } from './local-state.ts';

/** A check that is added within this time after its service belongs to that registration, in ms. */
const registrationMs = 100;
/** The check of a container's state gets its first output within this time after its addition, in ms. */
const firstOutputMs = 2_000;

type State = Pick<LocalState, 'services' | 'detailedChecksOf'>;
type CheckEvent = Exclude<LocalStateEvent, { readonly service: NodeService }>;

/** Its index increases with every new or corrected event. */
export class Timeline extends ChangeIndex {
  readonly #clock: Clock;
  readonly #history = new History();
  /** The last event of each service by its ID, and that of the node's checks by "". */
  readonly #lastEvents = new Map<string, Required<Pick<TimelineEvent, 'index' | 'at' | 'health'>>>();
  #lastRegistration: Pick<TimelineEvent, 'index' | 'serviceId' | 'at'> | undefined;

  constructor(clock: Clock) {
    super();
    this.#clock = clock;
  }

  /** @param filter.since Selects the events after this wall-clock time, in ms. */
  read(filter: HistoryFilter & { readonly since: number }): readonly TimelineEvent[] {
    // A stop or the flapping of a check can have begun before the selected time.
    const events = withFlapping(withStops(this.#history.read(filter), this.#clock.wallMs()));
    return (filter.withChecks ? this.#withCurrentHealth(events) : events).filter(({ at }) => at > filter.since);
  }

  /** The history can drop a service's last event before an older one, which must then have the current health. */
  #withCurrentHealth(events: readonly TimelineEvent[]): readonly TimelineEvent[] {
    const newest = new Map(events.map((event) => [event.health && event.serviceId, event]));
    return events.map((event) => {
      const last = newest.get(event.serviceId) === event && this.#lastEvents.get(event.serviceId);
      return last ? { ...event, health: last.health } : event;
    });
  }

  recordLedgerChange(change: LedgerChange): void {
    this.#history.apply(change, this.#clock.wallMs());
    this.increment();
  }

  /** @param state The local state after the event. */
  recordLocalEvent(event: LocalStateEvent, state: State): void {
    if ('service' in event) this.#recordServiceEvent(event.kind, event.service, state);
    else this.#recordCheckEvent(event, state);
    this.increment();
  }

  #recordServiceEvent(kind: TimelineEvent['kind'], service: NodeService, state: State): void {
    const at = this.#clock.wallMs();
    const subject = { kind, container: this.#containerOf(service), service: service.Service, serviceId: service.ID };
    const index = this.#add({ ...subject, ...(kind === 'registered' && { hasCheck: false }) }, state);
    if (kind === 'gone') this.#lastEvents.delete(service.ID);
    if (kind === 'registered') this.#lastRegistration = { index, serviceId: service.ID, at };
  }

  #recordCheckEvent(event: CheckEvent, state: State): void {
    const { kind, check } = event;
    const { CheckID, ServiceID: serviceId } = check;
    const [at, last, [before, after]] = [this.#clock.wallMs(), this.#lastRegistration, sidesOf(event)];
    const isInitial =
      kind === 'check-set' && !before && last?.serviceId === serviceId && at - last.at <= registrationMs;
    if (isInitial) this.#history.amend(last.index, { hasCheck: true });
    // A new check gets its first event with its result. The first result of an alias only repeats other checks.
    const isStateCheck = isStateCheckId(CheckID, serviceId);
    const isNewState =
      isStateCheck && before?.hasResult === true && at - (this.#lastEvents.get(serviceId)?.at ?? at) > firstOutputMs;
    const isRepeated =
      kind === 'turned' &&
      before?.Status === check.Status &&
      !isNewState &&
      (isRemark(check) || check.Type === 'alias');
    if (isInitial || isRepeated) this.#amendHealth(serviceId, state);
    if (isRepeated || (isInitial && lacksResult(check))) return;
    const container = this.#containerOf(state.services.get(serviceId)?.service);
    const recorded: NewEvent = {
      ...{ kind, container, service: check.ServiceName, serviceId, check: check.Name },
      ...(before && { from: before.Status, previousOutput: before.Output }),
      ...(after && { to: after.Status, output: after.Output }),
      ...(before && (lacksResult(before) || before.isStarting) && { hadResult: false }),
      ...(after && lacksResult(after) && { hasResult: false }),
      ...(after?.isStarting === true && { isStarting: true }),
      ...(isStateCheck && { isStateCheck }),
      ...(isInitial && { isInitial }),
    };
    this.#add(recorded, state);
  }

  /** @returns The index of the event. */
  #add(event: NewEvent, state: State): number {
    const health = healthOf(state.detailedChecksOf(event.serviceId));
    const previousHealth = this.#lastEvents.get(event.serviceId)?.health ?? 'unchecked';
    const at = this.#clock.wallMs();
    const index = this.#history.add({ ...event, health, previousHealth }, at);
    this.#lastEvents.set(event.serviceId, { index, at, health });
    return index;
  }

  /** For a change that only completes the last event, such as the first output of a check that was just added. */
  #amendHealth(serviceId: string, state: State): void {
    const { index = 0, at = 0 } = this.#lastEvents.get(serviceId) ?? {};
    const health = healthOf(state.detailedChecksOf(serviceId));
    this.#history.amend(index, { health });
    this.#lastEvents.set(serviceId, { index, at, health });
  }

  /** Returns the container name of a service that the registrator created. */
  #containerOf(service: NodeService | undefined): string {
    const owner = service && ownershipOf({ meta: service.Meta ?? {} });
    if (owner === undefined) return '';
    // A container that started before the agent has no event, but the service ID has the format `host:container:port`.
    return this.#history.nameOf(shortId(owner.container)) ?? service!.ID.split(':')[1] ?? '';
  }
}

/** Returns the check before and after the event. Maintenance mode has no results. */
function sidesOf(event: CheckEvent): readonly [before?: DetailedCheck | undefined, after?: DetailedCheck] {
  if (event.kind === 'check-removed') return [event.check];
  return 'before' in event ? [event.before, event.check] : [];
}

/** The registrator's checks other than the mirror of a HEALTHCHECK state a fact by their existence. */
const isRemark = (check: DetailedCheck): boolean =>
  checkTypeName(check) === '' && check.CheckID !== managedCheckId.health(check.ServiceID);

const lacksResult = (check: DetailedCheck): boolean =>
  check.expectedCause === 'port-wait' || (awaitsResult(check) && !isRemark(check));

/** @param all The checks of one service, or those of the node. */
function healthOf(all: readonly DetailedCheck[]): RecordedHealth {
  if (all.some(({ expectedCause }) => expectedCause === 'stopping')) return 'stopped';
  if (all.some(({ expectedCause }) => expectedCause === 'paused')) return 'paused';
  // The check of the container's state says nothing about health while it passes.
  const checks = all.filter(
    (it) => !maintenanceOf(it) && !(it.Status === 'passing' && isStateCheckId(it.CheckID, it.ServiceID)),
  );
  const counted = withoutUnusedPorts(checks);
  const critical = counted.filter(({ Status }) => Status === 'critical');
  if (!critical.every(lacksResult) && !isStarting(checks)) return 'critical';
  if (counted.length < checks.length) return 'unused';
  if (critical.length === 0 && counted.some(({ Status }) => Status === 'warning')) return 'warning';
  if (all.some((check) => maintenanceOf(check))) return 'maintenance';
  return critical.length > 0 ? 'pending' : checks.length > 0 ? 'passing' : 'unchecked';
}
