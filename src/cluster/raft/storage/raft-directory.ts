/** Opens the stores in a server's Raft directory, with one monitor for their disk. */
import type { Clock, Disk, Logger } from '../../../base/interfaces/index.ts';
import { logStart } from '../log-entry.ts';
import { CommitRecord } from './commit-record.ts';
import { DiskErrorRetry } from './disk-error-retry.ts';
import { assertOneHistory } from './history-check.ts';
import { LossFile } from './loss-file.ts';
import { SegmentedLog, type SegmentedLogOptions } from './segmented-log.ts';
import { DirectorySnapshotStore } from './snapshot-store.ts';
import { FileStableStore } from './stable-store.ts';
import type { RaftStores, ScheduleChange } from './store-interfaces.ts';

export interface RaftDirectoryOptions extends Pick<SegmentedLogOptions, 'segmentBytes' | 'cacheBytes'> {
  readonly disk: Disk;
  readonly directory: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** A disk monitor to use instead of the default one, for example with other timeouts. */
  readonly monitor?: DiskErrorRetry;
}

/**
 * Opens the stores, and changes no file until `completeOpening` is called. Both succeed even on a full disk if the
 * directory exists, and the monitor then reports the failure.
 * @throws Error if the stored data is corrupt or cannot be read.
 */
export function openRaftDirectory(options: RaftDirectoryOptions): Promise<RaftStores> {
  return openStores({ ...options, monitor: options.monitor ?? new DiskErrorRetry({ clock: options.clock }) });
}

/** Opens the stores. Without a monitor, the first disk error is final. */
export async function openStores(options: RaftDirectoryOptions): Promise<RaftStores> {
  const { disk, directory, clock, logger, monitor } = options;
  await disk.makeDirectory(directory);
  const changes: (() => Promise<void>)[] = [];
  const schedule: ScheduleChange = (change) => void changes.push(change);
  // The snapshot store comes first. It deletes unfinished snapshots, which can free space on a full disk.
  const snapshots = await DirectorySnapshotStore.open({ disk, directory: `${directory}/snapshots`, clock, schedule });
  const [newest] = await snapshots.list();
  const snapshot = newest === undefined ? logStart : { index: newest.Index, term: newest.Term };
  const commitRecord = await CommitRecord.open(disk, `${directory}/commit`, clock);
  const log = await SegmentedLog.open({
    ...options,
    directory: `${directory}/log`,
    snapshot,
    schedule,
    verify: (contents) => assertOneHistory(contents, { directory, snapshots, committed: commitRecord.recovered }),
  });
  const stable = await FileStableStore.open(disk, directory, 'term', monitor, schedule);
  const lossFile = await LossFile.open({ disk, directory, logger, monitor });
  const completeOpening = async (): Promise<void> => {
    for (const change of changes.splice(0)) await change();
  };
  return { log, stable, snapshots, commitRecord, lossFile, completeOpening, ...(monitor && { monitor }) };
}
