/** Selects the exits that the host report lists. */
import { type ContainerExit, type ExitCause, isFailedExit } from '../../base/model/index.ts';
import type { Entry } from './entry.ts';
import { countCrashes } from './loops.ts';
import { correctionMs } from './runs.ts';
import type { Exit } from './series.ts';

/** The maximum number of listed exits. */
const exitsMax = 100;
/** How long an exit is listed after its container was restarted or removed, in ms. */
export const retentionMs = 3_600_000;

/** Returns the last exit of each container that is expected to run, oldest first, and when that list next changes by itself. */
export function listExits(entries: Iterable<Entry>, nowMs: number): { exits: ContainerExit[]; nextChangeMs: number } {
  const exits: ContainerExit[] = [];
  let nextChangeMs = Infinity;
  for (const { id, identity, services, series } of entries) {
    const { lastExit: exit } = series;
    const cause = exit && reportedCause(exit);
    if (exit?.exitCode === undefined || cause === undefined || services.length === 0) continue;
    const [fromMs, untilMs] = listingPeriodOf(exit);
    if (nowMs >= untilMs) continue;
    nextChangeMs = Math.min(nextChangeMs, nowMs < fromMs ? fromMs : untilMs);
    if (nowMs < fromMs) continue;
    const { name: container, image, workload } = identity;
    const { at, exitCode, restartedMs, removedMs } = exit;
    const crashes = countCrashes(series, workload);
    const subject = { id, container, image, services, ...workload };
    const states = { hasRestarted: restartedMs !== undefined, isRemoved: removedMs !== undefined };
    const causeBeforeRemoval = reportedCause({ ...exit, ending: exit.endingBeforeRemoval ?? exit.ending }) ?? cause;
    const details = { ...(crashes > 1 && { crashes }), ...(causeBeforeRemoval !== cause && { causeBeforeRemoval }) };
    exits.push({ ...subject, at, exitCode, cause, ...states, ...details });
  }
  // Orderly exits must not displace a failure that lasts.
  const isOver = ({ cause, hasRestarted }: ContainerExit): number => Number(hasRestarted || !isFailedExit(cause));
  const kept = exits.sort((a, b) => isOver(b) - isOver(a) || a.at - b.at).slice(-exitsMax);
  return { exits: kept.sort((a, b) => a.at - b.at), nextChangeMs };
}

/** An inspection cannot tell an orderly stop from a finished job or a reboot, so only its failures are reported. */
export function reportedCause({ ending, seenMs }: Exit): ExitCause | undefined {
  return ending !== 'interrupted' && (seenMs !== undefined || isFailedExit(ending)) ? ending : undefined;
}

/** A killed container is listed late, because its removal may follow. */
export function listingPeriodOf(exit: Exit): readonly [fromMs: number, untilMs: number] {
  const { ending, seenMs = -Infinity, restartedMs = Infinity, removedMs = Infinity } = exit;
  const endMs = Math.min(restartedMs, removedMs);
  return [ending === 'killed' ? Math.min(seenMs + correctionMs, endMs) : -Infinity, endMs + retentionMs];
}
