/**
 * Refuses a start on files of two histories, and tells the operator which files belong to each. It cannot notice an older
 * file that ends exactly where a newer one starts a term.
 */
import type { LogPosition } from '../log-entry.ts';
import type { Contradiction, LogContents } from './log-contents.ts';
import { LogCorruptionError, type SnapshotMeta, type SnapshotStore } from './store-interfaces.ts';

export interface HistorySources {
  /** The Raft directory. */
  readonly directory: string;
  readonly snapshots: SnapshotStore;
  /** The position in the commit record. */
  readonly committed: LogPosition;
}

/** @throws LogCorruptionError if the log's files contradict each other, or the snapshot that the server would restore. */
export async function assertOneHistory(contents: LogContents, sources: HistorySources): Promise<void> {
  const metas = await sources.snapshots.list();
  const contradiction = contents.findContradiction() ?? (await findOutdatedSnapshot(contents, metas, sources));
  if (contradiction === undefined) return;
  const { directory } = sources;
  const snapshots = metas.map((meta) => ({ path: pathOf(meta, directory), term: meta.Term, through: meta.Index }));
  const { index, older, newer } = contradiction;
  throw new LogCorruptionError(
    `raft log: ${older.path} (term ${older.term}) and ${newer.path} (term ${newer.term}) contradict each other at entry ` +
      `${index}, so they belong to different histories. Both are unchanged. If you have unpacked a copy of the data ` +
      'directory, move all contents of the directory elsewhere and unpack the copy again. ' +
      describeChoices(contradiction, [...contents.runs, ...snapshots], directory),
  );
}

/** Finds a snapshot that covers entries which the log has from a later term. */
async function findOutdatedSnapshot(
  contents: LogContents,
  metas: readonly SnapshotMeta[],
  { directory, snapshots, committed }: HistorySources,
): Promise<Contradiction | undefined> {
  for (const meta of metas) {
    // A crash after a leader has sent its snapshot can leave such entries too, but they are not committed.
    if (!contents.isDamaged && committed.term <= meta.Term) return undefined;
    const newer = contents.runs.find(({ from, term }) => from <= meta.Index && term > meta.Term);
    if (newer === undefined) return undefined;
    const older = { path: pathOf(meta, directory), term: meta.Term };
    if (await isReadable(snapshots, meta)) return { index: newer.from, older, newer };
  }
  return undefined;
}

async function isReadable(snapshots: SnapshotStore, meta: SnapshotMeta): Promise<boolean> {
  let size = 0;
  try {
    for await (const chunk of snapshots.read(meta)) size += chunk.length;
  } catch {
    return false;
  }
  return size === meta.Size;
}

function describeChoices(
  { index, older, newer }: Contradiction,
  parts: readonly { readonly path: string; readonly term: number; readonly through: number }[],
  directory: string,
): string {
  const diverged = parts.filter(({ through }) => through >= index);
  const newerPaths = new Set(diverged.filter(({ term }) => term >= newer.term).map(({ path }) => path));
  // If both histories have reached the same term, the files do not show which is newer.
  if (newerPaths.has(older.path)) return 'Otherwise, move the files that were put back out of the data directory.';
  const olderPaths = new Set(diverged.map(({ path }) => path).filter((path) => !newerPaths.has(path)));
  return (
    `Otherwise, choose one history. To keep the newer one, move these out of the data directory: ${[...olderPaths].join(' ')}. ` +
    'To return to the older one, which discards the newer writes and must be done on all servers while all are stopped, ' +
    `move these out instead: ${[...newerPaths].join(' ')}, and ${directory}/loss if it exists.`
  );
}

function pathOf({ ID }: SnapshotMeta, directory: string): string {
  return `${directory}/snapshots/${ID}`;
}
