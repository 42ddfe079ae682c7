/**
 * What lists of a whole datacenter show: a short line for each service and node. A datacenter of ten thousand services
 * has a hundred times as much in its records, and a page asks anew after each change.
 */
import { WideSet } from '../lib/index.ts';
import type { CheckServiceNode, HealthCheck, NodeInfo } from './catalog.ts';
import type { DCSpecificRequest, QueryMeta } from './query.ts';

/** Instances, or a node's checks, that are in trouble; each counts once, as the worst thing said of it. */
interface Trouble {
  readonly Critical: number;
  readonly Warning: number;
}

export interface ServiceSummary extends Trouble {
  readonly Name: string;
  readonly Instances: number;
  /** On how many nodes. */
  readonly Nodes: number;
  /** Of all instances. */
  readonly Tags: readonly string[];
}

export interface NodeSummary extends Trouble {
  readonly Node: string;
  readonly Address: string;
  readonly Instances: number;
  /** Names of services on it: the first few of {@link NodeSummary.ServiceCount}. */
  readonly Services: readonly string[];
  readonly ServiceCount: number;
}

export interface SummaryCalls {
  /** Portolan's own: other servers do not know it. Only for who may read every service and node. */
  'Internal.Summary': {
    request: DCSpecificRequest;
    reply: QueryMeta & { readonly Services: readonly ServiceSummary[]; readonly Nodes: readonly NodeSummary[] };
  };
}

/** As many names as a line has room for. */
const namesMax = 3;

/** Yields after each record, of which there may be many. */
export function* summarizingService(instances: readonly CheckServiceNode[]): Generator<void, ServiceSummary> {
  const tags = new Set<string>();
  const nodes = new WideSet<string>();
  const trouble = { Critical: 0, Warning: 0 };
  for (const { Node, Service, Checks } of instances) {
    for (const tag of Service.Tags ?? []) tags.add(tag);
    nodes.add(Node.Node);
    note(trouble, Checks);
    yield;
  }
  return Object.freeze({
    Name: instances[0]?.Service.Service ?? '',
    Instances: instances.length,
    Nodes: nodes.size,
    Tags: Object.freeze([...tags].sort()),
    ...trouble,
  });
}

/** Yields after each record, of which there may be many. */
export function* summarizingNode({ Node, Address, Services, Checks }: NodeInfo): Generator<void, NodeSummary> {
  const names = new WideSet<string>();
  const first: string[] = [];
  for (const { Service } of Services ?? []) {
    if (first.length < namesMax && !names.has(Service)) first.push(Service);
    names.add(Service);
    yield;
  }
  const trouble = { Critical: 0, Warning: 0 };
  for (const check of Checks ?? []) {
    note(trouble, [check]);
    yield;
  }
  return Object.freeze({
    Node,
    Address,
    Instances: (Services ?? []).length,
    Services: Object.freeze(first),
    ServiceCount: names.size,
    ...trouble,
  });
}

function note(trouble: { Critical: number; Warning: number }, checks: readonly HealthCheck[]): void {
  if (checks.some(({ Status }) => Status === 'critical')) trouble.Critical++;
  else if (checks.some(({ Status }) => Status === 'warning')) trouble.Warning++;
}
