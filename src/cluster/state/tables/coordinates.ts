/**
 * Stores the network coordinates of nodes, which arrive in batches. Coordinates that are not finite or belong to an
 * unknown node are skipped. Every batch raises the table's index, even if all its coordinates are skipped.
 */
import { type Coordinate, coordinateDimensions, type NodeCoordinate } from '../../../base/model/index.ts';
import type { IndexedResult } from '../indexed-result.ts';
import { joinKey } from '../composite-key.ts';
import type { IndexRows } from '../storage/index-rows.ts';
import { RowTable } from '../storage/row-table.ts';
import type { Transaction } from '../storage/transaction.ts';
import type { Catalog } from './catalog.ts';

type WatchList = string[] | undefined;

const tableName = 'coordinates';
const nodeWatchKey = (node: string): string => `coordinates-of-node:${node.toLowerCase()}`;
const keyOf = (node: string, segment: string): string => joinKey(node, segment).toLowerCase();

export class CoordinateTable {
  readonly #rows: IndexRows;
  readonly #table: RowTable<NodeCoordinate>;

  constructor(rows: IndexRows) {
    this.#rows = rows;
    this.#table = new RowTable(tableName, rows, ({ Node, Segment }) => keyOf(Node, Segment));
  }

  /** Returns all coordinates ordered by node. The array is cached until one changes. */
  list(watch?: WatchList): IndexedResult<readonly NodeCoordinate[]> {
    watch?.push(this.#table.watchKey);
    return { index: this.#table.index, result: this.#table.list };
  }

  /** Returns the coordinates of a node, one per segment. */
  ofNode(node: string, watch?: WatchList): IndexedResult<readonly NodeCoordinate[]> {
    watch?.push(nodeWatchKey(node));
    return { index: this.#table.index, result: this.#table.ofPrefix(keyOf(node, '')) };
  }

  /** Returns a node's coordinate in the default segment, the only one in open-source Consul. */
  get(node: string): Coordinate | undefined {
    return this.#table.get(keyOf(node, ''))?.Coord;
  }

  apply(tx: Transaction, batch: readonly NodeCoordinate[], catalog: Catalog): void {
    for (const { Node, Segment, Coord } of batch) {
      if (catalog.node(Node) === undefined || !isFiniteCoordinate(Coord)) continue;
      this.#table.put(tx, Object.freeze({ Node, Segment, Coord: Object.freeze({ ...Coord }) }));
      tx.touch(nodeWatchKey(Node));
    }
    this.#rows.bump(tx, tableName);
  }

  /** Stores a snapshot row unchanged. */
  restore(tx: Transaction, coordinate: NodeCoordinate): void {
    this.#table.put(tx, Object.freeze(coordinate));
  }

  /** Deletes the coordinates of a node that is being removed. */
  deleteOfNode(tx: Transaction, node: string): void {
    for (const { Segment } of this.ofNode(node).result) {
      this.#table.remove(tx, keyOf(node, Segment));
      tx.touch(nodeWatchKey(node));
    }
  }
}

/** Returns true if all components are finite. An infinite one would corrupt every distance. */
export function isFiniteCoordinate({ Vec, Error, Adjustment, Height }: Coordinate): boolean {
  return [...Vec, Error, Adjustment, Height].every(Number.isFinite);
}

/** Returns true if the coordinate has the number of dimensions that the cluster uses. */
export function hasExpectedDimensions({ Vec }: Coordinate): boolean {
  return Vec.length === coordinateDimensions;
}

export function applyCoordinates(
  { coordinates, catalog }: { readonly coordinates: CoordinateTable; readonly catalog: Catalog },
  tx: Transaction,
  batch: readonly NodeCoordinate[],
): null {
  coordinates.apply(tx, batch, catalog);
  return null;
}
