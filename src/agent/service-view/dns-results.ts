/**
 * Keeps the last results of the DNS lookups that are not plain service lookups: nodes, reverse lookups, and Connect and
 * ingress names. These results are never watched and are used only during an outage.
 */
import { BoundedMap } from '../../lib/index.ts';
import type { CallName, CallReply, CallRequest, CheckServiceNode } from '../../model/index.ts';
import type { Authorizer } from '../../server/index.ts';
import { estimateBytes } from './records.ts';
import { mayReadInstance } from './token-rights.ts';

const resultsMax = 8192;
/** The maximum estimated size of all results, in bytes. */
const resultBytesMax = 8 * 1024 * 1024;
/** Empty results have their own limit, so that a flood of misses cannot evict existing names. */
const emptyResultsMax = 2048;

const dnsMethods = [
  'Catalog.ListNodes',
  'Catalog.NodeServices',
  'Catalog.ServiceNodes',
  'Health.ServiceNodes',
] as const;
export type DnsMethod = (typeof dnsMethods)[number];
export type DnsReply = CallReply<DnsMethod>;

export function isDnsMethod(method: CallName): method is DnsMethod {
  return (dnsMethods as readonly string[]).includes(method);
}

interface StoredResult {
  readonly reply: DnsReply;
  readonly fetchedMs: number;
}

export class DnsResults {
  readonly #found = new BoundedMap<StoredResult>({ entriesMax: resultsMax, bytesMax: resultBytesMax });
  readonly #empty = new BoundedMap<StoredResult>({ entriesMax: emptyResultsMax });
  /** The token of all results. DNS uses one token at a time, so the results are discarded when it changes. */
  #token = '';

  get(method: DnsMethod, request: CallRequest<DnsMethod>): StoredResult | undefined {
    const key = keyOf(method, request);
    return this.#found.get(key) ?? this.#empty.get(key);
  }

  store(method: DnsMethod, request: CallRequest<DnsMethod>, received: DnsReply, fetchedMs: number): void {
    const { Token = '' } = request;
    if (Token !== this.#token) this.drop();
    this.#token = Token;
    const key = keyOf(method, request);
    // DNS reads only the node's own record, so its services are not kept.
    const node = 'NodeServices' in received ? received.NodeServices?.Node : undefined;
    const reply = node === undefined ? received : { ...received, NodeServices: { Node: node, Services: new Map() } };
    const [into, from] = isEmpty(reply) ? [this.#empty, this.#found] : [this.#found, this.#empty];
    from.delete(key);
    into.set(key, { reply, fetchedMs }, estimateBytes(reply));
  }

  /** Removes the results of one token, or all results if it is omitted. */
  drop(token?: string): void {
    if (token !== undefined && token !== this.#token) return;
    this.#found.clear();
    this.#empty.clear();
  }
}

/**
 * Removes the records that the token may not read any more.
 * @param correctInstances does the same for service instances, and applies the local state to them.
 */
export function readableReply(
  reply: DnsReply,
  authorizer: Authorizer | null,
  correctInstances: (rows: readonly CheckServiceNode[]) => readonly CheckServiceNode[],
): DnsReply {
  const mayReadNode = (name: string): boolean => authorizer?.may('node:read', name) ?? true;
  if ('NodeServices' in reply) {
    return reply.NodeServices === null || mayReadNode(reply.NodeServices.Node.Node)
      ? reply
      : { ...reply, NodeServices: null };
  }
  if ('ServiceNodes' in reply) {
    const ServiceNodes = reply.ServiceNodes.filter((row) => mayReadInstance(authorizer, row.Node, row.ServiceName));
    return { ...reply, ServiceNodes };
  }
  if (listsInstances(reply)) return { ...reply, Nodes: correctInstances(reply.Nodes) };
  return { ...reply, Nodes: reply.Nodes.filter(({ Node }) => mayReadNode(Node)) };
}

function listsInstances(
  reply: CallReply<'Catalog.ListNodes' | 'Health.ServiceNodes'>,
): reply is CallReply<'Health.ServiceNodes'> {
  const [first] = reply.Nodes;
  return first !== undefined && 'Checks' in first;
}

function isEmpty(reply: DnsReply): boolean {
  if ('NodeServices' in reply) return reply.NodeServices === null;
  return ('ServiceNodes' in reply ? reply.ServiceNodes : reply.Nodes).length === 0;
}

function keyOf(method: DnsMethod, request: CallRequest<DnsMethod>): string {
  return `${method} ${JSON.stringify(request)}`;
}
