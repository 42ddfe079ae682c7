/** What separates a copy from its original, and how much of it goes into one command. */

export interface Difference<Here, There> {
  /** What is new there, or not as it is here. */
  readonly changed: readonly There[];
  /** What is here only. */
  readonly gone: readonly Here[];
}

/** Records looked at between two places where the work can wait. */
const recordsInPiece = 256;

/** Yields often: there may be 100,000 on each side. */
export function* difference<Here, There>(
  here: Iterable<Here>,
  there: readonly There[],
  compare: {
    /** The same for a record and its copy. */
    readonly idOf: (record: Here | There) => string;
    readonly isSame: (here: Here, there: There) => boolean;
  },
): Generator<void, Difference<Here, There>> {
  const rest = new Map<string, Here>();
  let looked = 0;
  for (const record of here) {
    rest.set(compare.idOf(record), record);
    if (++looked % recordsInPiece === 0) yield;
  }
  const changed: There[] = [];
  for (const record of there) {
    const id = compare.idOf(record);
    const copy = rest.get(id);
    if (copy === undefined || !compare.isSame(copy, record)) changed.push(record);
    rest.delete(id);
    if (++looked % recordsInPiece === 0) yield;
  }
  return { changed, gone: [...rest.values()] };
}

/** The records in their order, cut so that none of the lists is larger than `sizeMax`, but for a single record. */
export function batches<T>(records: readonly T[], sizeMax: number, sizeOf: (record: T) => number): readonly T[][] {
  const all: T[][] = [];
  let size = Number.POSITIVE_INFINITY;
  for (const record of records) {
    const more = sizeOf(record);
    if (size + more > sizeMax) {
      all.push([]);
      size = 0;
    }
    all.at(-1)!.push(record);
    size += more;
  }
  return all;
}
