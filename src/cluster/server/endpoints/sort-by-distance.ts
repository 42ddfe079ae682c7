/** Sorts results by network distance. If there are no coordinates, the input array is returned unchanged. */
import type { Clock } from '../../../base/interfaces/index.ts';
import { runSliced, sortSliced } from '../../../base/lib/index.ts';
import type { QuerySource } from '../../../base/model/index.ts';

/**
 * Returns a function that gives the distance from `node` to another node in seconds, or undefined if the distance is
 * unknown. Returns undefined if `node` itself has no coordinate.
 */
export type DistancesFrom = (node: string) => ((node: string) => number | undefined) | undefined;

/** The distance function for a cluster without coordinates. */
export const noDistances: DistancesFrom = () => undefined;

/**
 * Sorts rows stably, nearest first and unknown distances last. Returns a promise if that needs more than one time
 * slice.
 */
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
  return runSliced(
    clock,
    sortByDistance(rows, (row) => distanceTo(nodeOf(row)) ?? Number.POSITIVE_INFINITY),
  );
}

function* sortByDistance<T>(rows: readonly T[], distanceTo: (row: T) => number): Generator<void, readonly T[]> {
  const placed: { readonly row: T; readonly distance: number }[] = [];
  for (const row of rows) {
    placed.push({ row, distance: distanceTo(row) });
    yield;
  }
  const sorted = yield* sortSliced(placed, (a, b) => (a.distance === b.distance ? 0 : a.distance - b.distance));
  return sorted.map(({ row }) => row);
}
