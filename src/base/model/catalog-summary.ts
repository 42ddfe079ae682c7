/**
 * Summarizes each service and node for datacenter-wide lists. The UI fetches such a list again after each change, and
 * with ten thousand services the full records would be a hundred times as large as the summaries.
 */
import { ShardedSet } from '../lib/index.ts';
import { withOwnResult } from './containers/downgraded-checks.ts';
import { memberMetaKeys } from './call-metadata.ts';
import { type CheckServiceNode, consulServiceId, type HealthCheck, type NodeInfo } from './catalog.ts';
import type { DCSpecificRequest, QueryMeta } from './query-options.ts';

/**
 * For a service, these are the numbers of unhealthy instances. For a node, they are the numbers of unhealthy checks. An
 * instance is counted once, under the worst status of its checks.
 */
interface UnhealthyCounts {
  readonly Critical: number;
  readonly Warning: number;
}

export interface ServiceSummary extends UnhealthyCounts {
  readonly Name: string;
  readonly Instances: number;
  /** The number of nodes that have an instance. */
  readonly Nodes: number;
  /** The union of the tags of all instances. */
  readonly Tags: readonly string[];
  /** The number of instances without a check of their own. */
  readonly Unchecked: number;
  /** The first few of the service's nodes that have a failing node check. Both fields are omitted if there are none. */
  readonly FailingNodes?: readonly string[];
  readonly FailingNodeCount?: number;
}

export interface NodeSummary extends UnhealthyCounts {
  readonly Node: string;
  readonly Address: string;
  readonly Instances: number;
  /** The names of the node's first few services, out of {@link NodeSummary.ServiceCount}. */
  readonly Services: readonly string[];
  readonly ServiceCount: number;
  /** Whether the host's secret was revoked. The field is omitted otherwise. */
  readonly IsRevoked?: boolean;
}

export interface SummaryCalls {
  /**
   * Returns a summary of every service and node, and requires read access to all of them. It is specific to Portolan.
   */
  'Internal.Summary': {
    request: DCSpecificRequest;
    reply: QueryMeta & { readonly Services: readonly ServiceSummary[]; readonly Nodes: readonly NodeSummary[] };
  };
}

/** The maximum number of service or node names in a summary. */
const namesMax = 3;

/** Summarizes a service, yielding after each instance. */
export function* summarizeServiceSliced(instances: readonly CheckServiceNode[]): Generator<void, ServiceSummary> {
  const tags = new Set<string>();
  const nodes = new ShardedSet<string>();
  const unhealthy = { Critical: 0, Warning: 0 };
  const failing = { FailingNodes: [] as string[], FailingNodeCount: 0 };
  let Unchecked = 0;
  for (const { Node, Service, Checks } of instances) {
    for (const tag of Service.Tags ?? []) tags.add(tag);
    const isFailing = Checks.some(({ ServiceID, Status }) => ServiceID === '' && Status !== 'passing');
    if (isFailing && !nodes.has(Node.Node) && ++failing.FailingNodeCount <= namesMax)
      failing.FailingNodes.push(Node.Node);
    nodes.add(Node.Node);
    countWorstStatus(unhealthy, Checks);
    // The `consul` service represents a server, so the node's own check covers it.
    if (Service.ID !== consulServiceId && Checks.every(({ ServiceID }) => ServiceID === '')) Unchecked++;
    yield;
  }
  return Object.freeze({
    Name: instances[0]?.Service.Service ?? '',
    Instances: instances.length,
    Nodes: nodes.size,
    Tags: Object.freeze([...tags].sort()),
    Unchecked,
    ...unhealthy,
    ...(failing.FailingNodeCount > 0 && failing),
  });
}

/** Summarizes a node, yielding after each service and check. */
export function* summarizeNodeSliced({
  Node,
  Address,
  Meta,
  Services,
  Checks,
}: NodeInfo): Generator<void, NodeSummary> {
  const names = new ShardedSet<string>();
  const first: string[] = [];
  for (const { Service } of Services ?? []) {
    if (first.length < namesMax && !names.has(Service)) first.push(Service);
    names.add(Service);
    yield;
  }
  const unhealthy = { Critical: 0, Warning: 0 };
  for (const check of Checks ?? []) {
    countWorstStatus(unhealthy, [withOwnResult(check)]);
    yield;
  }
  return Object.freeze({
    Node,
    Address,
    Instances: (Services ?? []).length,
    Services: Object.freeze(first),
    ServiceCount: names.size,
    ...(Meta?.[memberMetaKeys.revoked] === 'true' && { IsRevoked: true }),
    ...unhealthy,
  });
}

function countWorstStatus(unhealthy: { Critical: number; Warning: number }, checks: readonly HealthCheck[]): void {
  if (checks.some(({ Status }) => Status === 'critical')) unhealthy.Critical++;
  else if (checks.some(({ Status }) => Status === 'warning')) unhealthy.Warning++;
}
