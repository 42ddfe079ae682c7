/**
 * The part of the ledger that survives a restart of the agent: which containers should run, and why the others have ended.
 * Docker does not tell, because a finished job, `docker stop` and a reboot can all leave the exit code 0.
 */
import { fieldsOf } from '../../base/lib/index.ts';
import type { Entry, StoredRun } from './entry.ts';
import { endings, type Instant, settlingMs, signalCauseMs } from './runs.ts';
import type { FailedExit } from './series.ts';

/** The last run of each container by its short ID, and under {@link firstStartKey}, the first start of an agent on this host. */
export type StoredRuns = Readonly<Record<string, StoredRun>>;

export const firstStartKey = 'agent';

/** The number of stored failures of a container. It exceeds the threshold of alerts. */
const failuresMax = 10;

/** Returns undefined if a later process need not know the container. */
export function storedRunOf(entry: Entry, nowMs: number): StoredRun | undefined {
  const { failures, lastExit } = entry.series;
  if (lastExit?.removedMs !== undefined || (entry.services.length === 0 && !entry.stored)) return undefined;
  const { failedAt: _earlier, ...run } = lastRunOf(entry, nowMs);
  const count = Math.min(failures.at(-1)?.failure.exits ?? 0, failuresMax);
  return count === 0 ? run : { ...run, failedAt: failures.slice(-count).map(({ at }) => at) };
}

/** Returns the stored failures as exits that precede every run which the engine shows. */
export function restoredFailures({ failedAt = [] }: StoredRun, now: Instant): readonly FailedExit[] {
  return failedAt.map((at, index) => {
    const seenMs = now.monotonicMs - Math.max(0, now.wallMs - at);
    const failure = { since: failedAt[0]!, exits: index + 1, workload: {} };
    return { exitCode: undefined, ending: 'crashed', at, engineMs: 0, seenMs, restartedMs: seenMs, failure };
  });
}

function lastRunOf(entry: Entry, nowMs: number): StoredRun {
  const { services, series, stored, current, deployedStartMs: startedMs } = entry;
  const { lastExit: exit } = series;
  // The same command may stop the agent, which then misses the exit.
  if (startedMs === undefined && current.engineStopMs !== undefined && nowMs - current.stopMs! < signalCauseMs)
    return { services, ending: 'stopped', exitedMs: current.engineStopMs };
  if (exit === undefined || exit.restartedMs !== undefined) return stored ?? { services };
  // A shutdown sends the events of `docker stop` too, and a deployed container must run again after it.
  if (startedMs !== undefined && nowMs - (exit.seenMs ?? -Infinity) < settlingMs) return { services };
  return { services, ending: exit.ending, exitedMs: exit.engineMs, ...(startedMs !== undefined && { startedMs }) };
}

/** Reads the document of any release. It skips the fields that are damaged. */
export function decodeStoredRuns(document: unknown): StoredRuns | undefined {
  const fields = fieldsOf(document);
  return fields && Object.fromEntries(Object.entries(fields).map(([id, value]) => [id, decodeRun(value)]));
}

function decodeRun(value: unknown): StoredRun {
  const { startedMs, exitedMs, ending: name, services, failedAt } = fieldsOf(value) ?? {};
  const ending = endings.find((each) => each === name);
  return {
    ...(ending !== undefined && { ending }),
    ...(typeof startedMs === 'number' && { startedMs }),
    ...(typeof exitedMs === 'number' && { exitedMs }),
    ...(Array.isArray(services) && { services: services.filter((each) => typeof each === 'string') }),
    ...(Array.isArray(failedAt) && { failedAt: failedAt.filter((each) => typeof each === 'number') }),
  };
}
