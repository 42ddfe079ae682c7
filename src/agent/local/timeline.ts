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
  maintenanceOf,
  type NodeService,
  type TimelineEvent,
} from '../../base/model/index.ts';
import { History, type HistoryFilter, type LedgerChange, type NewEvent } from '../../host/containers/index.ts';
import { isStateCheckId, managedCheckId, ownershipOf, shortId } from '../../host/registrator/index.ts';
import type { LocalState, LocalStateEvent } from './local-state.ts';

/** A check that is added within this time after its service belongs to that registration, in ms. */
const registrationMs = 100;

type State = Pick<LocalState, 'services' | 'detailedChecksOf'>;
type CheckEvent = Exclude<LocalStateEvent, { readonly service: NodeService }>;

/** Its index increases with every new or corrected event. */
export class Timeline extends ChangeIndex {
  readonly #clock: Clock;
  readonly #history = new History();
  #lastRegistration: Pick<TimelineEvent, 'index' | 'serviceId' | 'at'> | undefined;

  constructor(clock: Clock) {
    super();
    this.#clock = clock;
  }

  read(filter: HistoryFilter): readonly TimelineEvent[] {
    return this.#history.read(filter);
  }

  recordLedgerChange(change: LedgerChange): void {
    this.#history.apply(change, this.#clock.wallMs());
    this.increment();
  }

  /** @param state The local state after the event. */
  recordLocalEvent(event: LocalStateEvent, state: State): void {
    if ('service' in event) this.#recordServiceEvent(event.kind, event.service);
    else this.#recordCheckEvent(event, state);
    this.increment();
  }

  #recordServiceEvent(kind: TimelineEvent['kind'], service: NodeService): void {
    const at = this.#clock.wallMs();
    const subject = { kind, container: this.#containerOf(service), service: service.Service, serviceId: service.ID };
    const index = this.#history.add({ ...subject, ...(kind === 'registered' && { hasCheck: false }) }, at);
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
    if (isInitial && lacksResult(check)) return;
    if (kind === 'turned' && before?.Status === check.Status && (isRemark(check) || check.Type === 'alias')) return;
    const container = this.#containerOf(state.services.get(serviceId)?.service);
    const recorded: NewEvent = {
      ...{ kind, container, service: check.ServiceName, serviceId, check: check.Name, checkId: CheckID },
      ...(before && { from: before.Status, previousOutput: before.Output }),
      ...(after && { to: after.Status, output: after.Output }),
      ...(before && lacksResult(before) && { hadResult: false }),
      ...(after && lacksResult(after) && { hasResult: false }),
      ...(before?.isStarting === true && { wasStarting: true }),
      ...(after?.isStarting === true && { isStarting: true }),
      ...(isStateCheckId(CheckID, serviceId) && { isStateCheck: true }),
      ...(isInitial ? { isInitial } : changesStatus(event, state) && { changesStatus: true }),
    };
    this.#history.add(recorded, at);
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

const lacksResult = (check: DetailedCheck): boolean => awaitsResult(check) && !isRemark(check);

/** A container that stops or is paused becomes critical because it gets a check, although no result changes. */
function changesStatus(event: CheckEvent, state: State): boolean {
  const { CheckID, ServiceID } = event.check;
  if (event.kind === 'turned' || ServiceID === '') return false;
  const others = state.detailedChecksOf(ServiceID).filter((it) => it.CheckID !== CheckID && !maintenanceOf(it));
  const statusWith = (check: DetailedCheck | undefined): string | undefined =>
    ['critical', 'warning'].find((status) => [...others, check].some((it) => it?.Status === status));
  const [before, after] = sidesOf(event);
  return statusWith(before) !== statusWith(after);
}
