/** Selects and words the events of a host's timeline, for the web UI and `portolan top`. */
import { isCheckEvent, isFailedExit, marksFailure, portWaitNamed, type TimelineEvent } from '../base/model/index.ts';
import { faultLabelOf } from './findings/fault-findings.ts';
import { type State, stateOf } from './health-states.ts';

/** The time window before a check's status change in which other events are listed as possible causes, in ms. */
const beforeMs = 60_000;
/** The maximum number of preceding events that are listed. */
const beforeMax = 2;

/** Describes the event without its subject, such as `started from web:2.3`. */
export function describeEvent(event: TimelineEvent): string {
  switch (event.kind) {
    case 'started':
      return `started from ${event.image}`;
    case 'stopping':
      return event.isReload === true ? 'received a signal' : 'received a stop signal';
    case 'ended':
      return describeExit(event);
    case 'paused':
    case 'resumed':
      return `was ${event.kind}`;
    case 'registered':
      return 'was registered';
    case 'moved':
      return 'changed its name, address or port';
    case 'gone':
      return 'was deregistered';
    case 'turned':
      return describeResult(event);
    case 'check-set':
      return `got the check "${event.check}", which is ${event.to}`;
    case 'check-removed':
      return `no longer has the check "${event.check}"`;
    case 'maintenance-started':
      return event.service === '' ? 'was enabled' : 'entered maintenance mode';
    case 'maintenance-ended':
      return event.service === '' ? 'was disabled' : 'left maintenance mode';
  }
}

/** Returns whether the check only says that a port is starting or unused. */
const isHarmlessPortWait = ({ check = '' }: TimelineEvent): boolean =>
  (portWaitNamed(check) ?? 'failing') !== 'failing';

function describeResult(event: TimelineEvent): string {
  const { from, to, hadResult, isStarting } = event;
  if (isStarting) return 'is in the start period of its HEALTHCHECK';
  const isFirst = hadResult === false || isHarmlessPortWait(event);
  return isFirst ? `had its first check result: ${to}` : `changed from ${from} to ${to}`;
}

function describeExit({ cause, exitCode, restartLoop }: TimelineEvent): string {
  const loop = restartLoop === undefined ? '' : `, in a restart loop (${restartLoop.exits} exits)`;
  // Docker had restarted the container before the agent could read its exit code.
  if (exitCode === undefined)
    return `${isFailedExit(cause) ? faultLabelOf(cause) : 'exited'}, with an unknown exit code`;
  if (cause === 'stopped') return exitCode === 0 ? 'was stopped' : `was stopped, with exit code ${exitCode}`;
  if (isFailedExit(cause)) return `${faultLabelOf(cause)}, with exit code ${exitCode}${loop}`;
  return `${exitCode === 0 ? 'exited' : `exited with code ${exitCode}`}${loop}`;
}

/** Returns the state that decides an event's colour and symbol. */
export function stateOfEvent(event: TimelineEvent): State {
  const { kind, to, health, hasResult, isDuringStop } = event;
  if (marksFailure(event)) return 'critical';
  if (to === undefined)
    return ['stopping', 'ended', 'paused', 'gone', 'maintenance-started'].includes(kind) ? 'stopping' : 'passing';
  const isExpected = isDuringStop || health === 'stopped' || hasResult === false || isHarmlessPortWait(event);
  return to !== 'passing' && isExpected ? 'stopping' : stateOf(to);
}

/** Omits a container's events between the first and the last exit of each restart loop, which would fill a list. */
export function withoutRepetitions(events: readonly TimelineEvent[]): readonly TimelineEvent[] {
  const loopSinceMs = new Map<string, number>();
  const isKept = ({ container, at, restartLoop }: TimelineEvent): boolean => {
    if (at > (loopSinceMs.get(container) ?? Infinity)) return false;
    if (restartLoop !== undefined) loopSinceMs.set(container, restartLoop.since);
    return true;
  };
  return events.toReversed().filter(isKept).reverse();
}

/**
 * Returns whether a list of events has a row for this one. The addition or removal of a check matters only if it begins or
 * ends a failure, and the container's own events say what the check of its state repeats.
 */
export function isListedEvent(event: TimelineEvent): boolean {
  const { check = '', from, to, hasResult = true, hadResult = true, isStarting, isStateCheck } = event;
  const wait = portWaitNamed(check);
  if (wait !== undefined) return wait === 'failing';
  if (isStateCheck || (isStarting && from === to)) return false;
  const fails = (status = 'passing'): boolean => status !== 'passing';
  return !isCheckEvent(event) || (fails(to) && hasResult && !isStarting) || (fails(from) && hadResult);
}

/** Moves the exits that the agent has learned of later to their own time. */
export const inOrderOfTime = (events: readonly TimelineEvent[]): readonly TimelineEvent[] =>
  events.some(({ isRecovered }) => isRecovered) ? events.toSorted((a, b) => a.at - b.at) : events;

export interface PrecedingEvent {
  readonly event: TimelineEvent;
  /** The time between the event and the check's state change, in seconds. */
  readonly seconds: number;
}

/** Returns the host's events shortly before the service's last state change, nearest first. */
export function precedingEvents(serviceId: string, events: readonly TimelineEvent[]): readonly PrecedingEvent[] {
  const stateChange = events.findLast((event) => event.kind === 'turned' && event.serviceId === serviceId);
  // An instance that fails although its own checks pass does so because of its node.
  if (stateChange === undefined || stateChange.to === 'passing') return [];
  return events
    .filter(({ at, kind, serviceId: other }) => {
      const isNear = at <= stateChange.at && at > stateChange.at - beforeMs;
      return isNear && other !== serviceId && (kind === 'started' || kind === 'ended' || kind === 'turned');
    })
    .slice(-beforeMax)
    .reverse()
    .map((event) => ({ event, seconds: Math.round((stateChange.at - event.at) / 1000) }));
}
