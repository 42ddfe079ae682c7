/**
 * Handles `Coordinate.*`, the network coordinates of nodes. Updates are frequent and no caller waits for them, so the
 * leader writes them in batches and keeps only the latest update of each node.
 */
import type { Clock, Logger, Timer } from '../../../base/interfaces/index.ts';
import { CallError, coordinateDistance, type NodeCoordinate, unmeasuredCoordinate } from '../../../base/model/index.ts';
import { hasExpectedDimensions, isFiniteCoordinate, joinKey, type StateStore } from '../../state/index.ts';
import { type EndpointDependencies, type Handlers, queryMeta } from '../endpoint-context.ts';
import type { CommandLog } from '../log/command-log.ts';
import type { DistancesFrom } from './sort-by-distance.ts';

/** How long updates are collected before they are written, in ms. */
export const coordinatePeriodMsDefault = 5_000;
/** The maximum number of updates per command. */
const coordinateBatchSize = 128;
/** The maximum number of commands per period. Excess updates are dropped, and the nodes send new ones later. */
const coordinateBatchesMax = 5;

/** Collects coordinate updates and writes them once per period. */
export class CoordinateUpdates {
  readonly #log: CommandLog;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #periodMs: number;
  readonly #collected = new Map<string, NodeCoordinate>();
  #timer: Timer | undefined;

  constructor(options: {
    readonly log: CommandLog;
    readonly clock: Clock;
    readonly logger: Logger;
    readonly periodMs: number;
  }) {
    this.#log = options.log;
    this.#clock = options.clock;
    this.#logger = options.logger;
    this.#periodMs = options.periodMs;
  }

  add(report: NodeCoordinate): void {
    // The map may exceed the limit by one update, so that `#write` can tell that updates were dropped and log a
    // warning.
    if (this.#collected.size <= coordinateBatchSize * coordinateBatchesMax) {
      this.#collected.set(joinKey(report.Node, report.Segment).toLowerCase(), report);
    }
    this.#timer ??= this.#clock.after(this.#periodMs, () => void this.#write());
  }

  stop(): void {
    this.#timer?.cancel();
  }

  async #write(): Promise<void> {
    this.#timer = undefined;
    const reports = [...this.#collected.values()];
    this.#collected.clear();
    const written = coordinateBatchSize * coordinateBatchesMax;
    if (reports.length > written) this.#logger.warn('Discarded coordinate updates', { written });
    for (let from = 0; from < Math.min(reports.length, written); from += coordinateBatchSize) {
      const request = reports.slice(from, Math.min(from + coordinateBatchSize, written));
      try {
        await this.#log.propose({ type: 'Coordinate', request });
      } catch (error) {
        this.#logger.warn('Batch update failed', { error });
      }
    }
  }
}

/** Computes distances from the coordinates in `store`. */
export function storedDistances(store: StateStore): DistancesFrom {
  return (from) => {
    const origin = store.coordinates.get(from);
    if (origin === undefined) return undefined;
    return (to) => {
      const target = store.coordinates.get(to);
      return target === undefined ? undefined : coordinateDistance(origin, target);
    };
  };
}

export function coordinateHandlers(
  endpoint: EndpointDependencies,
  {
    updates,
    nodeName,
    disabled,
  }: {
    readonly updates: CoordinateUpdates;
    readonly nodeName: string;
    /** If true, updates are accepted and discarded (`disable_coordinates`). */
    readonly disabled: boolean;
  },
): Handlers<'Coordinate.Update' | 'Coordinate.ListDatacenters' | 'Coordinate.ListNodes' | 'Coordinate.Node'> {
  const { store, queries, datacenter } = endpoint;
  // A server without WAN peers has no measurements, so it reports the initial coordinate.
  const datacenters = [
    {
      Datacenter: datacenter,
      AreaID: 'wan',
      Coordinates: [{ Node: nodeName, Segment: '', Coord: unmeasuredCoordinate }],
    },
  ];
  return {
    // oxlint-disable-next-line require-await -- async turns a thrown error into a rejection
    'Coordinate.Update': async (request) => {
      const { Node, Segment = '', Coord } = request;
      if (Coord === null || !isFiniteCoordinate(Coord)) throw new CallError('invalid coordinate');
      if (!hasExpectedDimensions(Coord)) throw new CallError('incompatible coordinate');
      if (!disabled) updates.add({ Node, Segment, Coord });
      return null;
    },
    'Coordinate.ListDatacenters': () => Promise.resolve(datacenters),
    'Coordinate.ListNodes': (request, signal) =>
      queries.run(
        request,
        (watch) => {
          const { index, result } = store.coordinates.list(watch);
          return { ...queryMeta(endpoint, index), Coordinates: result };
        },
        signal,
      ),
    'Coordinate.Node': (request, signal) =>
      queries.run(
        request,
        (watch) => {
          const { index, result } = store.coordinates.ofNode(request.Node, watch);
          return { ...queryMeta(endpoint, index), Coordinates: result };
        },
        signal,
      ),
  };
}
