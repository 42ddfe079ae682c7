/** Marks the events that an orderly stop explains. Checks fail as a matter of course while their container stops. */
import { groupBy } from '../../base/lib/index.ts';
import { marksFailure, type TimelineEvent } from '../../base/model/index.ts';
import { signalCauseMs } from './runs.ts';

/** A check can notice that a program has ended this long before Docker reports the exit, in ms. */
const exitDelayMs = 2_000;

/** The marks are not stored, because they depend on a later exit, whose cause the ledger can still correct. */
export function withStops(events: readonly TimelineEvent[], wallMs: number): readonly TimelineEvent[] {
  const byContainer = groupBy(events, ({ container }) => container);
  const marked = new Set([...byContainer.values()].flatMap((own) => eventsOfStops(own, wallMs)));
  return events.map((event) => (marked.has(event) ? { ...event, isDuringStop: true } : event));
}

/** A stop lasts from its signal or from the exit to the next start. */
function eventsOfStops(events: readonly TimelineEvent[], wallMs: number): readonly TimelineEvent[] {
  const found: TimelineEvent[] = [];
  let run: TimelineEvent[] = [];
  let isStopped = false;
  const endRun = (endMs: number, fallbackMs: number): void => {
    const signal = run.find(({ kind, isReload, at }) => kind === 'stopping' && !isReload && endMs - at < signalCauseMs);
    found.push(...run.filter(({ at }) => at >= (signal?.at ?? fallbackMs)));
  };
  for (const event of events) {
    const { kind, at, to } = event;
    // The agent misses a start while it is not connected to Docker, so any sign of a new run ends the stop.
    if (kind === 'started' || kind === 'registered' || to === 'passing') isStopped = false;
    if (kind === 'ended') isStopped = !marksFailure(event);
    if (kind === 'ended' && isStopped) endRun(at, at - exitDelayMs);
    if (kind === 'started' || kind === 'ended') run = [];
    (isStopped ? found : run).push(event);
  }
  // The container has not exited yet.
  endRun(wallMs, Infinity);
  return found;
}
