/**
 * The part of the ledger that survives a restart of the agent: which containers should run, and why the others have ended.
 * Docker does not tell, because a finished job, `docker stop` and a reboot can all leave the exit code 0.
 */
import { fieldsOf } from '../../base/lib/index.ts';
import type { Entry, StoredRun } from './entry.ts';
import { endings, settlingMs, signalCauseMs } from './runs.ts';

/** The last run of each container by its short ID, and under {@link firstStartKey}, the first start of an agent on this host. */
export type StoredRuns = Readonly<Record<string, StoredRun>>;

export const firstStartKey = 'agent';

/** Returns undefined if a later process need not know the container. */
export function storedRunOf(entry: Entry, nowMs: number): StoredRun | undefined {
  const { services, series, stored, current, deployedStartMs: startedMs } = entry;
  const { lastExit: exit } = series;
  if (exit?.removedMs !== undefined || (services.length === 0 && stored === undefined)) return undefined;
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
  const { startedMs, exitedMs, ending: name, services } = fieldsOf(value) ?? {};
  const ending = endings.find((each) => each === name);
  return {
    ...(ending !== undefined && { ending }),
    ...(typeof startedMs === 'number' && { startedMs }),
    ...(typeof exitedMs === 'number' && { exitedMs }),
    ...(Array.isArray(services) && { services: services.filter((each) => typeof each === 'string') }),
  };
}
