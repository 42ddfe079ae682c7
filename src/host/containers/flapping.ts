/** Marks the changes with which a check is flapping. */
import { flapWindowMs, type TimelineEvent } from '../../base/model/index.ts';

/** The number of changes within the window from which a check is flapping. A single outage causes two. */
const changesMin = 4;

export function withFlapping(events: readonly TimelineEvent[]): readonly TimelineEvent[] {
  const timesByCheck = new Map<string, number[]>();
  return events.map((event) => {
    const { kind, at, serviceId, check, from, to, hadResult } = event;
    if (kind !== 'turned' || from === to || hadResult === false) return event;
    const key = JSON.stringify([serviceId, check]);
    const times = timesByCheck.get(key) ?? [];
    timesByCheck.set(key, times);
    times.push(at);
    while (at - times[0]! >= flapWindowMs) times.shift();
    if (times.length < changesMin) return event;
    return { ...event, flapping: { changes: times.length, until: times.at(-changesMin)! + flapWindowMs } };
  });
}
