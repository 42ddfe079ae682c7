/** Merges new rows into the order that a reader currently sees. */

export interface HeldRow<T> {
  readonly key: string;
  readonly item: T;
  /** Whether the item no longer exists and only keeps its place. */
  readonly isRemoved: boolean;
}

/** The maximum number of removed rows that keep their place. Beyond it, the list is rebuilt. */
export const removedRowsMax = 100;

/**
 * Keeps each shown row at its position with its current data, and appends the new rows.
 * @param unfiltered All existing rows. A shown row that no longer matches the filter is not marked as removed.
 */
export function holdOrder<T>(
  shown: readonly HeldRow<T>[],
  current: readonly HeldRow<T>[],
  unfiltered = current,
): readonly HeldRow<T>[] {
  const existing = new Map(unfiltered.map((row) => [row.key, row]));
  const kept = shown.map((row) => existing.get(row.key) ?? { ...row, isRemoved: true });
  if (kept.filter(({ isRemoved }) => isRemoved).length > removedRowsMax) return current;
  const shownKeys = new Set(shown.map(({ key }) => key));
  return [...kept, ...current.filter(({ key }) => !shownKeys.has(key))];
}
