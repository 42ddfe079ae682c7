import { type Clock, inTurns } from '../../interfaces/index.ts';
/**
 * Builds catalog-wide lists in time slices from a point-in-time view of the records. Each row is cached by its source
 * record, so a change recomputes only the affected rows and a repeated request is served from the cache.
 */
import { frozenList, numberOfName, WideMap, WideWeakMap } from '../../lib/index.ts';
import {
  type CheckServiceNode,
  type NodeInfo,
  type NodeSummary,
  type ServiceSummary,
  summarizingNode,
  summarizingService,
} from '../../model/index.ts';
import type { SummarySources } from '../../state/index.ts';

interface Summary {
  readonly Services: readonly ServiceSummary[];
  readonly Nodes: readonly NodeSummary[];
}

type Instances = readonly CheckServiceNode[];

const services = new WideWeakMap<Instances, ServiceSummary>();
const nodes = new WideWeakMap<NodeInfo, NodeSummary>();
const summaries = new WeakMap<SummarySources, Summary | Promise<Summary>>();
const dumps = new WeakMap<SummarySources, Instances | Promise<Instances>>();

/** Returns one summary row per service and node. The result is cached per `sources` object. */
export function summaryOf(clock: Clock, sources: SummarySources): Summary | Promise<Summary> {
  return remember(summaries, sources, () => inTurns(clock, summarizing(sources)));
}

/** Returns all service instances, sorted by service name. The result is cached per `sources` object. */
export function instancesOf(clock: Clock, sources: SummarySources): Instances | Promise<Instances> {
  return remember(dumps, sources, () => inTurns(clock, listing(sources)));
}

function* summarizing(sources: SummarySources): Generator<void, Summary> {
  const Services: ServiceSummary[] = [];
  for (const instances of yield* inOrder(sources)) {
    const number = instances[0]?.Service.ModifyIndex ?? 0;
    Services.push(yield* rememberMade(services, instances, number, summarizingService));
  }
  const Nodes: NodeSummary[] = [];
  for (const node of sources.nodes) {
    Nodes.push(yield* rememberMade(nodes, node, numberOfName(node.Node), summarizingNode));
  }
  return { Services: frozenList(Services), Nodes: frozenList(Nodes) };
}

function* listing(sources: SummarySources): Generator<void, Instances> {
  const all: CheckServiceNode[] = [];
  for (const instances of yield* inOrder(sources)) {
    for (const instance of instances) {
      all.push(instance);
      yield;
    }
  }
  return frozenList(all);
}

/**
 * Returns the instances of each service in name order. A name with several spellings is sorted by the first spelling.
 */
function* inOrder({ names, services: byKey }: SummarySources): Generator<void, readonly Instances[]> {
  const known = new WideMap<string, { instances: Instances | null }>();
  for (const [key, instances] of byKey) {
    known.add(key, { instances });
    yield;
  }
  const ordered: Instances[] = [];
  for (const [name] of names) {
    const service = known.get(name.toLowerCase());
    if (service?.instances) {
      ordered.push(service.instances);
      service.instances = null;
    }
    yield;
  }
  return ordered;
}

function remember<K extends object, V>(known: WeakMap<K, V>, key: K, make: () => V): V {
  let value = known.get(key);
  if (value === undefined) known.set(key, (value = make()));
  return value;
}

function* rememberMade<K extends object, V>(
  known: WideWeakMap<K, V>,
  key: K,
  number: number,
  making: (key: K) => Generator<void, V>,
): Generator<void, V> {
  let value = known.get(key, number);
  if (value === undefined) known.set(key, number, (value = yield* making(key)));
  yield;
  return value;
}
