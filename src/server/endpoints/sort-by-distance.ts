import { type Clock, inTurns } from '../../interfaces/index.ts';
/**
 * Sorting by network distance. Where there are no coordinates the order stays as it is, and so does the list itself.
 */
import { sorting } from '../../lib/index.ts';
import type { QuerySource } from '../../model/index.ts';

/**
 * Distances as seen from a node: another node's name → seconds, undefined when that is not known. undefined when the
 * node itself has no coordinate.
 */
export type DistancesFrom = (node: string) => ((node: string) => number | undefined) | undefined;

/** No coordinates at all. */
export const noDistances: DistancesFrom = () => undefined;

/** Nearest first, stable; nodes of unknown distance last. A promise when others have their turn meanwhile. */
export function sortNear<T>(
  {
    clock,
    datacenter,
    distancesFrom,
  }: { readonly clock: Clock; readonly datacenter: string; readonly distancesFrom: DistancesFrom },
  rows: readonly T[],
  nodeOf: (row: T) => string,
  source: QuerySource | undefined,
): readonly T[] | Promise<readonly T[]> {
  if (!source?.Node || source.Datacenter !== datacenter) return rows;
  const distanceTo = distancesFrom(source.Node);
  if (distanceTo === undefined) return rows;
  return inTurns(
    clock,
    sortingNear(rows, (row) => distanceTo(nodeOf(row)) ?? Number.POSITIVE_INFINITY),
  );
}

function* sortingNear<T>(rows: readonly T[], distanceTo: (row: T) => number): Generator<void, readonly T[]> {
  const placed: { readonly row: T; readonly distance: number }[] = [];
  for (const row of rows) {
    placed.push({ row, distance: distanceTo(row) });
    yield;
  }
  const sorted = yield* sorting(placed, (a, b) => (a.distance === b.distance ? 0 : a.distance - b.distance));
  return sorted.map(({ row }) => row);
}
