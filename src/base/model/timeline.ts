/** The events on a host, as its agent reports them at `/v1/agent/timeline`. */

/**
 * - `stopped`: A user or an orchestrator stopped or removed the container.
 * - `finished`: The program ended by itself with exit code 0.
 * - `killed`: The container received SIGKILL without a request to stop, as from `docker kill`.
 */
export type ExitCause = 'crashed' | 'out-of-memory' | 'killed' | 'stopped' | 'finished';

export const isFailedExit = (cause: string | undefined): cause is 'crashed' | 'out-of-memory' | 'killed' =>
  cause === 'crashed' || cause === 'out-of-memory' || cause === 'killed';

type TimelineKind =
  /** These kinds report that a container started, was asked to stop, or exited. */
  | 'started'
  | 'stopping'
  | 'ended'
  /** A container was paused or resumed. Only `?pauses` lists these. */
  | 'paused'
  | 'resumed'
  /** These kinds report that a service was registered, changed its name, address or port, or was deregistered. */
  | 'registered'
  | 'moved'
  | 'gone'
  /** A check changed its status, or got its first result. */
  | 'turned'
  /** A check was added to an existing service or to the node, replaced with another status, or removed. Only `?checks` lists these. */
  | 'check-set'
  | 'check-removed'
  /** A service or the node entered or left maintenance mode. Draining counts as maintenance mode. */
  | 'maintenance-started'
  | 'maintenance-ended';

/**
 * - `unchecked`: The service has no check.
 * - `pending`: A check has no result yet, or the container is starting.
 * - `unused`: The instance is out of DNS because its port is unused.
 * - `stopped` and `paused`: It is out of service because its container is stopping or paused.
 */
export type RecordedHealth =
  | 'passing'
  | 'warning'
  | 'critical'
  | 'unchecked'
  | 'pending'
  | 'unused'
  | 'maintenance'
  | 'stopped'
  | 'paused';

export interface TimelineEvent {
  /** Increases with every event, and resets when the agent restarts. */
  readonly index: number;
  /** The wall-clock time of the event, in ms since 1970. */
  readonly at: number;
  readonly kind: TimelineKind;
  /** The container's name, or "" if the service was not registered from a container. */
  readonly container: string;
  /** Name and ID of the service; "" for events of a container or of the node. */
  readonly service: string;
  readonly serviceId: string;
  /** Set for container events. */
  readonly image?: string;
  readonly exitCode?: number;
  /** Why the container has exited. */
  readonly cause?: ExitCause;
  /**
   * Set for an exit that this process has not seen, and for the restart after it. It can be older than the events before
   * it. If the container runs again, the exit can lack `exitCode` and `cause`.
   */
  readonly isRecovered?: true;
  /** Set for an exit in a restart loop: the time of the loop's first exit, and the number of its exits so far. */
  readonly restartLoop?: { readonly since: number; readonly exits: number };
  /** Set for `stopping` if the signal does not ask the container to stop, as with SIGHUP. */
  readonly isReload?: boolean;
  /** Set for `registered`: whether the service was registered with a check. */
  readonly hasCheck?: boolean;
  /** Set for check and maintenance events: the check's name. */
  readonly check?: string;
  /** Set for check events: the old and new status, and the output. */
  readonly from?: string;
  readonly to?: string;
  readonly output?: string;
  readonly previousOutput?: string;
  /** Set if the check has no result in its new state, or had none in its old one. A probe of the start period counts as none. */
  readonly hasResult?: false;
  readonly hadResult?: false;
  /** Set if the check mirrors a HEALTHCHECK that is starting. */
  readonly isStarting?: true;
  /** Set for the check that reports the container's state. */
  readonly isStateCheck?: true;
  /** Set for `check-set` if the check was registered with its service. */
  readonly isInitial?: true;
  /** The health of the service, or of the node's own checks, after and before the event. */
  readonly health?: RecordedHealth;
  readonly previousHealth?: RecordedHealth;
  /** Set if the check is flapping: its recent changes, and the time until which it counts as flapping without another one. */
  readonly flapping?: { readonly changes: number; readonly until: number };
  /** Set while the container is stopping or stopped in an orderly way, which explains the failures of its checks. */
  readonly isDuringStop?: true;
}

/** The time within which the changes of a flapping check are counted, in ms. */
export const flapWindowMs = 10 * 60_000;

/** In a restart loop, even an exit with code 0 is a failure. */
export const marksFailure = ({ cause, restartLoop }: TimelineEvent): boolean =>
  isFailedExit(cause) || restartLoop !== undefined;

/** Returns whether a check was added, replaced or removed. */
export const isCheckEvent = ({ kind }: Pick<TimelineEvent, 'kind'>): boolean =>
  kind === 'check-set' || kind === 'check-removed';

/** Returns the status that the checks have in the catalog, apart from maintenance mode. */
const statusOf = (health: RecordedHealth = 'passing'): string =>
  health === 'warning' ? health : ['passing', 'unchecked', 'maintenance'].includes(health) ? 'passing' : 'critical';

/** Returns whether an event sets the status of its service, or that of a check. A first result can leave it critical. */
function setsStatus(event: TimelineEvent): boolean {
  const { kind, from, to, health, previousHealth, isInitial } = event;
  // A container that stops or is paused becomes critical because it gets a check, although no result changes.
  if (isCheckEvent(event)) return !isInitial && statusOf(health) !== statusOf(previousHealth);
  return kind === 'registered' || (kind === 'turned' && (from === undefined || from !== to));
}

export type ServiceChange = Pick<TimelineEvent, 'kind' | 'service' | 'serviceId' | 'at' | 'from'>;

/** Returns the last change of each registered service, oldest first. */
export function lastServiceChanges(events: readonly TimelineEvent[]): readonly ServiceChange[] {
  const changes = new Map<string, ServiceChange>();
  for (const event of events) {
    const { kind, service, serviceId, at, from } = event;
    if (kind === 'gone') changes.delete(serviceId);
    if (serviceId === '' || !setsStatus(event)) continue;
    // A check's event moves only the time, because `doctor` concludes from the rest whether the service has ever passed.
    const change = isCheckEvent(event) ? changes.get(serviceId) : { kind, service, serviceId, ...(from && { from }) };
    if (change !== undefined) changes.set(serviceId, { ...change, at });
  }
  return [...changes.values()].sort((a, b) => a.at - b.at);
}
