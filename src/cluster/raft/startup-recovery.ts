/**
 * Recovers the Raft state at startup from the newest usable snapshot and the log entries after it. A gap between the
 * snapshot and the log is an error. If other files prove that the log was longer, the result includes that loss. No file
 * changes until all checks that can prevent the start have passed.
 */
import type { Logger } from '../../base/interfaces/index.ts';
import type { IndexedConfiguration } from './core/configuration-history.ts';
import { type LossRecord, withLoss } from './core/entry-loss.ts';
import { comparePositions, latestOf, type LogEntry, type LogPosition, logStart } from './log-entry.ts';
import type { StateMachine } from './state-machine.ts';
import {
  type HardState,
  type LogStore,
  missingFileAdvice,
  type RaftStores,
  recoveryAdvice,
  type SnapshotMeta,
} from './storage/store-interfaces.ts';

/** The size of one read from the log, in bytes. */
const readBytes = 4 * 1024 * 1024;

export interface Recovered {
  readonly hard: HardState;
  readonly snapshot: (LogPosition & { readonly configuration: IndexedConfiguration }) | undefined;
  readonly logBase: LogPosition;
  readonly log: readonly Pick<LogEntry, 'Index' | 'Term' | 'Type' | 'Data'>[];
  readonly loss: LossRecord | undefined;
}

type RecoveryOptions = RaftStores & { readonly stateMachine: StateMachine; readonly logger: Logger };

/** @throws Error if the log needs a snapshot that cannot be restored. */
export async function recover(stores: RecoveryOptions): Promise<Recovered> {
  const { log, lossFile, monitor, logger } = stores;
  // On a full disk, the server starts, and the changes complete in the background.
  const finish = (change: Promise<unknown>): Promise<unknown> => monitor?.unlessFailed(change) ?? change;
  const hard = await stores.stable.read();
  const meta = await restoreNewest(stores);
  const position = meta === undefined ? logStart : { index: meta.Index, term: meta.Term };
  if (log.firstIndex > position.index + 1) {
    throw new Error(
      `the raft log starts at entry ${log.firstIndex}, but the newest snapshot ends at entry ${position.index}; ${missingFileAdvice}`,
    );
  }
  await stores.completeOpening?.();
  const isLogUsable = position.index === 0 ? log.lastIndex > 0 : await continues(log, position);
  const last = isLogUsable ? positionOf((await log.read(log.lastIndex, log.lastIndex, 0))[0]!) : position;
  const loss = await findLoss(stores, last, hard);
  // The loss is saved first, because the following changes remove some of its evidence.
  if (lossFile !== undefined && loss !== lossFile.recovered) await finish(lossFile.write(loss));
  // A log that was put back can have entries without which the cluster has continued, and a leader would replace them.
  const mayHaveReturned = lossFile?.recovered !== undefined || last.term < (loss?.awaited?.term ?? 0);
  if (mayHaveReturned || !(isLogUsable || log.wasSupersededBy(position.index))) log.preserveFiles();
  if (log.isDamaged) {
    logger.warn('files in raft/log are damaged; keeping the entries that continue the snapshot', {
      last_index: last.index,
    });
    await finish(log.rewriteFrom(position.index + 1));
  }
  if (position.index > 0 && !isLogUsable) await finish(log.reset(position.index + 1));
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
    loss,
  };
}

/**
 * Compares the end of the recovered log with the positions that other files prove. Each of those files is written only
 * after its position is durable, so no crash leaves it ahead of the log.
 */
async function findLoss(stores: RecoveryOptions, last: LogPosition, hard: HardState): Promise<LossRecord | undefined> {
  const { log, snapshots, commitRecord, lossFile, logger } = stores;
  const recorded = [commitRecord?.recovered ?? logStart, ...(await snapshots.positions())];
  // A segment's name proves an index without a term, which is at least that of each earlier entry.
  const { index } = log.reached;
  const earlier = recorded.filter((position) => position.index <= index);
  const named = index > last.index ? { index, term: latestOf([log.reached, last, ...earlier]).term } : logStart;
  const exact = latestOf(recorded);
  const reached = latestOf([exact, named]);
  const record = withVoters(lossFile?.recovered, commitRecord?.recoveredConfiguration);
  if (comparePositions(reached, last) <= 0) return record;
  const hasShrunkAgain =
    record?.lost !== undefined && record.awaited === undefined && last.index + 1 < record.lost.from;
  if (!hasShrunkAgain && comparePositions(reached, record?.reached ?? logStart) <= 0) return record;
  logger.warn('the raft log has lost entries; this server helps to elect no leader that lacks them', {
    last_index: last.index,
    former_last_index: reached.index,
  });
  const termMax = comparePositions(named, exact) > 0 ? hard.currentTerm : undefined;
  return withLoss(record, reached, commitRecord?.recoveredConfiguration, termMax);
}

/** Release 0.10.0 has recorded the loss of a rotated log without the voters, which an election after its acceptance needs. */
function withVoters(
  record: LossRecord | undefined,
  configuration: IndexedConfiguration | undefined,
): LossRecord | undefined {
  const lacksVoters = record?.awaited !== undefined && record.configuration === undefined;
  return lacksVoters && configuration !== undefined ? { ...record, configuration } : record;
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
  if (log.firstIndex === position.index + 1) {
    // An entry of an earlier term belongs to a log that the snapshot has replaced.
    const [first] = await log.read(log.firstIndex, log.firstIndex, 0);
    return first!.Term >= position.term;
  }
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

async function restoreNewest(stores: RecoveryOptions): Promise<SnapshotMeta | undefined> {
  const metas = await stores.snapshots.list();
  const damaged = (await stores.snapshots.positions()).length - metas.length;
  if (damaged > 0) stores.logger.warn('ignoring snapshots whose meta.json is damaged', { snapshots: damaged });
  for (const meta of metas) {
    try {
      await stores.stateMachine.restore(stores.snapshots.read(meta));
      return meta;
    } catch (error) {
      stores.logger.error('failed to restore a snapshot, trying the previous one', { id: meta.ID, error });
    }
  }
  const [newest] = metas;
  if (newest === undefined) return undefined;
  // A log that has never been compacted makes the snapshots unnecessary.
  const { log } = stores;
  if (log.firstIndex === 1 && (await continues(log, { index: newest.Index, term: newest.Term }))) return undefined;
  throw new Error(`none of the ${metas.length} snapshots in the raft directory can be restored; ${recoveryAdvice}`);
}
