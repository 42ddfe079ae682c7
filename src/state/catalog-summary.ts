/** What the lines of lists of the whole catalog are made of: references, so that making them may take its time. */
import type { ByName, NodeInfo } from '../model/index.ts';
import type { Answer } from './indexed-result.ts';
import type { StateStore } from './store.ts';
import type { ServiceInstances } from './tables/catalog.ts';

export interface SummarySources {
  /** Names of services as they are written. Those that differ in case alone are one service. */
  readonly names: ByName<unknown>;
  readonly services: readonly ServiceInstances[];
  readonly nodes: readonly NodeInfo[];
}

/** The catalog's answers are the same objects until something in them has changed. */
const known = new WeakMap<readonly NodeInfo[], SummarySources>();

/** The same object until something has changed. */
export function summarySources(store: StateStore): Answer<SummarySources> {
  const { index, result: nodes } = store.nodeDump();
  let sources = known.get(nodes);
  if (sources === undefined) {
    known.set(nodes, (sources = { names: store.services().result, services: store.healthOfServices(), nodes }));
  }
  return { index, result: sources };
}
