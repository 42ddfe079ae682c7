/**
 * Recovers the Raft state at startup from the newest usable snapshot and the log entries after it. A gap between the
 * snapshot and the log is an error.
 */
import type { Logger } from '../../base/interfaces/index.ts';
import type { IndexedConfiguration } from './core/configuration-history.ts';
import { type LogEntry, type LogPosition, logStart } from './log-entry.ts';
import type { StateMachine } from './state-machine.ts';
import {
  type HardState,
  type LogStore,
  type RaftStores,
  recoveryAdvice,
  type SnapshotMeta,
  type SnapshotStore,
} from './storage/store-interfaces.ts';

/** The size of one read from the log, in bytes. */
const readBytes = 4 * 1024 * 1024;

export interface Recovered {
  readonly hard: HardState;
  readonly snapshot: (LogPosition & { readonly configuration: IndexedConfiguration }) | undefined;
  readonly logBase: LogPosition;
  readonly log: readonly Pick<LogEntry, 'Index' | 'Term' | 'Type' | 'Data'>[];
}

/** @throws Error if snapshots exist but none can be restored, or if there is a gap between the snapshot and the log. */
export async function recover(
  stores: RaftStores & { readonly stateMachine: StateMachine; readonly logger: Logger },
): Promise<Recovered> {
  const { log, monitor } = stores;
  const hard = await stores.stable.read();
  const meta = await restoreNewest(stores);
  const position = meta === undefined ? logStart : { index: meta.Index, term: meta.Term };
  if (log.firstIndex > position.index + 1) {
    throw new Error(
      `the raft log starts at entry ${log.firstIndex}, but the newest snapshot ends at entry ${position.index}; ${recoveryAdvice}`,
    );
  }
  if (position.index > 0 && !(await continues(log, position))) {
    const reset = log.reset(position.index + 1);
    await (monitor?.unlessFailed(reset) ?? reset);
  }
  // The Raft core needs the index and term of the entry just before its first log entry. After compaction, that term is
  // no longer stored. The first stored entry therefore serves as this base position, and the core's log starts after
  // it.
  const first = log.firstIndex > 1 ? (await log.read(log.firstIndex, log.firstIndex, 0))[0] : undefined;
  const logBase = first !== undefined && first.Index <= position.index ? positionOf(first) : position;
  return {
    hard,
    snapshot:
      meta === undefined
        ? undefined
        : { ...position, configuration: { index: meta.ConfigurationIndex, configuration: meta.Configuration } },
    logBase: log.firstIndex === 1 ? logStart : logBase,
    log: await readAll(log, log.firstIndex === 1 ? 1 : logBase.index + 1),
  };
}

function positionOf(entry: LogEntry): LogPosition {
  return { index: entry.Index, term: entry.Term };
}

/**
 * Returns whether the log starts right after the snapshot or contains the snapshot's last entry. Only then are the
 * later entries of the log valid.
 */
async function continues(log: LogStore, position: LogPosition): Promise<boolean> {
  if (log.lastIndex === 0) return false;
  if (log.firstIndex === position.index + 1) return true;
  if (log.lastIndex < position.index) return false;
  const [entry] = await log.read(position.index, position.index, 0);
  return entry!.Term === position.term;
}

async function readAll(log: LogStore, from: number): Promise<Recovered['log']> {
  const all: Recovered['log'][number][] = [];
  for (let index = from; index <= log.lastIndex;) {
    const entries = await log.read(index, log.lastIndex, readBytes);
    for (const { Index, Term, Type, Data } of entries) all.push({ Index, Term, Type, Data: Type === 0 ? null : Data });
    index += entries.length;
  }
  return all;
}

async function restoreNewest(stores: {
  readonly snapshots: SnapshotStore;
  readonly stateMachine: StateMachine;
  readonly logger: Logger;
}): Promise<SnapshotMeta | undefined> {
  const metas = await stores.snapshots.list();
  for (const meta of metas) {
    try {
      await stores.stateMachine.restore(stores.snapshots.read(meta));
      return meta;
    } catch (error) {
      stores.logger.error('failed to restore a snapshot, trying the previous one', { id: meta.ID, error });
    }
  }
  if (metas.length > 0) throw new Error(`none of the ${metas.length} snapshots in the raft directory can be restored`);
  return undefined;
}
