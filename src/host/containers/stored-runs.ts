/**
 * The part of the ledger that survives a restart of the agent: which containers should run, and why the others have ended.
 * Docker does not tell, because a finished job, `docker stop` and a reboot can all leave the exit code 0.
 */
import { fieldsOf } from '../../base/lib/index.ts';
import { type Ending, endings } from './runs.ts';

/** Times are on the engine's clock, in ms. Only `services` is set until the container ends or is asked to stop. */
export interface StoredRun {
  readonly ending?: Ending;
  readonly startedMs?: number;
  readonly exitedMs?: number;
  readonly services?: readonly string[];
}

/** The last run of each container by its short ID, and under {@link firstStartKey}, the first start of an agent on this host. */
export type StoredRuns = Readonly<Record<string, StoredRun>>;

export const firstStartKey = 'agent';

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
