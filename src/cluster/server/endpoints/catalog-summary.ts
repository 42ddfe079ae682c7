/**
 * Builds catalog-wide lists in time slices from a point-in-time view of the records. Each row is cached by its source
 * record, so a change recomputes only the affected rows and a repeated request is served from the cache.
 */
import type { Clock } from '../../../base/interfaces/index.ts';
import { frozenList, hashName, runSliced, ShardedMap, ShardedWeakMap } from '../../../base/lib/index.ts';
import {
  type CheckServiceNode,
  type NodeInfo,
  type NodeSummary,
  type ServiceSummary,
  summarizeNodeSliced,
  summarizeServiceSliced,
} from '../../../base/model/index.ts';
import type { SummarySources } from '../../state/index.ts';

interface Summary {
  readonly Services: readonly ServiceSummary[];
  readonly Nodes: readonly NodeSummary[];
}

type Instances = readonly CheckServiceNode[];

const services = new ShardedWeakMap<Instances, ServiceSummary>();
const nodes = new ShardedWeakMap<NodeInfo, NodeSummary>();
const summaries = new WeakMap<SummarySources, Summary | Promise<Summary>>();
const dumps = new WeakMap<SummarySources, Instances | Promise<Instances>>();

/** Returns one summary row per service and node. The result is cached per `sources` object. */
export function summaryOf(clock: Clock, sources: SummarySources): Summary | Promise<Summary> {
  return memoize(summaries, sources, () => runSliced(clock, summarize(sources)));
}

/** Returns all service instances, sorted by service name. The result is cached per `sources` object. */
export function instancesOf(clock: Clock, sources: SummarySources): Instances | Promise<Instances> {
  return memoize(dumps, sources, () => runSliced(clock, listInstances(sources)));
}

function* summarize(sources: SummarySources): Generator<void, Summary> {
  const Services: ServiceSummary[] = [];
  for (const instances of yield* instancesByName(sources)) {
    const hash = instances[0]?.Service.ModifyIndex ?? 0;
    Services.push(yield* memoizeSliced(services, instances, hash, summarizeServiceSliced));
  }
  const Nodes: NodeSummary[] = [];
  for (const node of sources.nodes) {
    Nodes.push(yield* memoizeSliced(nodes, node, hashName(node.Node), summarizeNodeSliced));
  }
  return { Services: frozenList(Services), Nodes: frozenList(Nodes) };
}

function* listInstances(sources: SummarySources): Generator<void, Instances> {
  const all: CheckServiceNode[] = [];
  for (const instances of yield* instancesByName(sources)) {
    for (const instance of instances) {
      all.push(instance);
      yield;
    }
  }
  return frozenList(all);
}

/**
 * Returns one list of instances per service, sorted by service name. Names that differ only in letter case belong to
 * the same service. Such a service is sorted by the spelling that comes first.
 */
function* instancesByName({ names, services: byKey }: SummarySources): Generator<void, readonly Instances[]> {
  const lookup = new ShardedMap<string, { instances: Instances | null }>();
  for (const [key, instances] of byKey) {
    lookup.add(key, { instances });
    yield;
  }
  const ordered: Instances[] = [];
  for (const [name] of names) {
    const service = lookup.get(name.toLowerCase());
    if (service?.instances) {
      ordered.push(service.instances);
      service.instances = null;
    }
    yield;
  }
  return ordered;
}

function memoize<K extends object, V>(lookup: WeakMap<K, V>, key: K, make: () => V): V {
  let value = lookup.get(key);
  if (value === undefined) lookup.set(key, (value = make()));
  return value;
}

function* memoizeSliced<K extends object, V>(
  lookup: ShardedWeakMap<K, V>,
  key: K,
  hash: number,
  compute: (key: K) => Generator<void, V>,
): Generator<void, V> {
  let value = lookup.get(key, hash);
  if (value === undefined) lookup.set(key, hash, (value = yield* compute(key)));
  yield;
  return value;
}
