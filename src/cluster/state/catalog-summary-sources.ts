/**
 * The inputs of the catalog-wide summaries. They refer to lists that do not change, so the summaries can be built later
 * in time slices.
 */
import type { ByName, NodeInfo } from '../../base/model/index.ts';
import type { IndexedResult } from './indexed-result.ts';
import type { StateStore } from './store.ts';
import type { ServiceInstances } from './tables/catalog.ts';

export interface SummarySources {
  /** Service names in their original case. Names that differ only in case are one service. */
  readonly names: ByName<unknown>;
  readonly services: readonly ServiceInstances[];
  readonly nodes: readonly NodeInfo[];
}

/**
 * Caches the `SummarySources`, keyed by the array that `nodeDump` returns. That array is the same object until the
 * catalog changes.
 */
const cache = new WeakMap<readonly NodeInfo[], SummarySources>();

/** Returns the catalog data from which summaries are built. The result is the same object until the catalog changes. */
export function summarySources(store: StateStore): IndexedResult<SummarySources> {
  const { index, result: nodes } = store.nodeDump();
  let sources = cache.get(nodes);
  if (sources === undefined) {
    cache.set(nodes, (sources = { names: store.services().result, services: store.healthOfServices(), nodes }));
  }
  return { index, result: sources };
}
