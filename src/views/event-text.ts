/** What happened on this host, in words. */
import type { TimelineEvent } from '../model/index.ts';

/** What happened this long before a check turned may have to do with it, ms. */
const beforeMs = 60_000;
/** Of the changes before, so many are named. */
const beforeMax = 2;

/** The event without who it happened to: `started from web:2.3`. */
export function happened(event: TimelineEvent): string {
  switch (event.kind) {
    case 'started':
      return `started from ${event.image}`;
    case 'stopping':
      return 'was told to stop';
    case 'ended':
      return event.exitCode === 0 ? 'ended' : `ended with exit code ${event.exitCode}`;
    case 'registered':
      return 'was registered';
    case 'moved':
      return 'got another address';
    case 'gone':
      return 'was deregistered';
    case 'turned':
      return `went from ${event.from} to ${event.to}`;
  }
}

export interface Earlier {
  readonly event: TimelineEvent;
  /** Before the check turned, s. */
  readonly seconds: number;
}

/** Changes on this host shortly before a check of the service turned last, nearest first. */
export function justBefore(serviceId: string, events: readonly TimelineEvent[]): readonly Earlier[] {
  const turn = events.findLast((event) => event.kind === 'turned' && event.serviceId === serviceId);
  if (turn === undefined) return [];
  return events
    .filter(({ at, kind, serviceId: other }) => {
      const isNear = at <= turn.at && at > turn.at - beforeMs;
      return isNear && other !== serviceId && (kind === 'started' || kind === 'ended' || kind === 'turned');
    })
    .slice(-beforeMax)
    .reverse()
    .map((event) => ({ event, seconds: Math.round((turn.at - event.at) / 1000) }));
}
