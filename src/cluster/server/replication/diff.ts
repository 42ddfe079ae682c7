/** Computes the difference between local and remote records, and splits it into batches. */

export interface Difference<LocalRecord, RemoteRecord> {
  /** The remote records that are new or differ from the local copy. */
  readonly changed: readonly RemoteRecord[];
  /** The records that exist only locally. */
  readonly removed: readonly LocalRecord[];
}

/** The number of records that are compared before the generator yields, which lets the event loop run. */
const recordsPerSlice = 256;

/** Compares the two lists. Yields regularly, because each may have 100,000 records. */
export function* difference<LocalRecord, RemoteRecord>(
  local: Iterable<LocalRecord>,
  remote: readonly RemoteRecord[],
  compare: {
    /** Returns an ID that a record and its replica share. */
    readonly idOf: (record: LocalRecord | RemoteRecord) => string;
    readonly isSame: (local: LocalRecord, remote: RemoteRecord) => boolean;
  },
): Generator<void, Difference<LocalRecord, RemoteRecord>> {
  const unmatched = new Map<string, LocalRecord>();
  let compared = 0;
  for (const record of local) {
    unmatched.set(compare.idOf(record), record);
    if (++compared % recordsPerSlice === 0) yield;
  }
  const changed: RemoteRecord[] = [];
  for (const record of remote) {
    const id = compare.idOf(record);
    const copy = unmatched.get(id);
    if (copy === undefined || !compare.isSame(copy, record)) changed.push(record);
    unmatched.delete(id);
    if (++compared % recordsPerSlice === 0) yield;
  }
  return { changed, removed: [...unmatched.values()] };
}

/** Splits the records lazily into ordered batches of at most `sizeMax`. A larger record gets its own batch. */
export function* batches<T>(
  records: readonly T[],
  sizeMax: number,
  sizeOf: (record: T) => number,
): Generator<readonly T[], void> {
  let batch: T[] = [];
  let size = 0;
  for (const record of records) {
    const recordSize = sizeOf(record);
    if (batch.length > 0 && size + recordSize > sizeMax) {
      yield batch;
      batch = [];
      size = 0;
    }
    batch.push(record);
    size += recordSize;
  }
  if (batch.length > 0) yield batch;
}
