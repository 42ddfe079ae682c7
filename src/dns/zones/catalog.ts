/**
 * Wraps the RPCs that DNS needs. It applies the agent's token and the stale read limit, and identifies the errors that
 * mean NXDOMAIN.
 */
import type { Logger, Metrics } from '../../base/interfaces/index.ts';
import { nsPerMs } from '../../base/lib/index.ts';
import {
  type CallName,
  type CallReply,
  type CallRequest,
  failedWith,
  type NamedCaller,
  noPathToDatacenter,
  type PartialResult,
  type QueryMeta,
  type QueryOptions,
  queryNotFound,
} from '../../base/model/index.ts';
import { type DnsOptions, staleLimitMs } from '../options.ts';

/** Results that are staler than this are counted in the `dns.stale_queries` metric. */
const staleCountedMs = 5000;

type Reads = { [M in CallName]: CallReply<M> extends QueryMeta ? M : never }[CallName];

export interface CatalogDependencies {
  readonly caller: NamedCaller;
  /** Reads through the agent's cache. It is used for services and nodes if `useCache` is set. */
  readonly cachedCaller?: NamedCaller;
  /** The agent's default token. */
  readonly token?: () => string;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

export class Catalog {
  readonly #dependencies: CatalogDependencies;
  readonly #allowStale: boolean;
  readonly #maxStaleNs: number;
  /**
   * The request option that tells a client agent's service view (its local copy of service instances) which results are
   * too stale. It is empty if stale reads are disabled or `max_stale` sets no limit.
   */
  readonly #staleLimit: Pick<QueryOptions, 'MaxStaleDuration'>;
  readonly #cached: NamedCaller;

  constructor(dependencies: CatalogDependencies, options: DnsOptions) {
    this.#dependencies = dependencies;
    this.#allowStale = options.allowStale;
    this.#maxStaleNs = options.maxStaleMs * nsPerMs;
    const isLimited = options.allowStale && staleLimitMs(options) < Infinity;
    this.#staleLimit = isLimited ? { MaxStaleDuration: Math.max(1, Math.round(this.#maxStaleNs)) } : {};
    this.#cached = (options.useCache ? dependencies.cachedCaller : undefined) ?? dependencies.caller;
  }

  /** @throws CallError */
  async serviceInstances(
    datacenter: string,
    lookup: { readonly service: string; readonly tag: string; readonly connect: boolean; readonly ingress: boolean },
  ): Promise<CallReply<'Health.ServiceNodes'> & PartialResult> {
    return await this.#read(this.#cached, 'Health.ServiceNodes', {
      Datacenter: datacenter,
      Token: this.#token(),
      AllowStale: this.#allowStale,
      ServiceName: lookup.service,
      ServiceTags: lookup.tag === '' ? [] : [lookup.tag],
      TagFilter: lookup.tag !== '',
      Connect: lookup.connect,
      Ingress: lookup.ingress,
    });
  }

  /** Returns the node with this name, ignoring case, or null. @throws CallError */
  async node(datacenter: string, node: string): Promise<CallReply<'Catalog.ListNodes'>['Nodes'][number] | null> {
    const reply = await this.#read(this.#cached, 'Catalog.NodeServices', {
      Datacenter: datacenter,
      Token: this.#token(),
      AllowStale: this.#allowStale,
      Node: node,
    });
    return reply.NodeServices?.Node ?? null;
  }

  /** Returns the nodes that match a filter expression, or all nodes, sorted by name. @throws CallError */
  async nodes(datacenter: string, filter?: string): Promise<CallReply<'Catalog.ListNodes'>['Nodes']> {
    const reply = await this.#read(this.#dependencies.caller, 'Catalog.ListNodes', {
      ...(filter === undefined ? {} : { Filter: filter }),
      Datacenter: datacenter,
      Token: this.#token(),
      AllowStale: this.#allowStale,
    });
    return reply.Nodes;
  }

  /** Returns the instances of any service at an address. @throws CallError */
  async instancesAt(datacenter: string, address: string): Promise<CallReply<'Catalog.ServiceNodes'>['ServiceNodes']> {
    const reply = await this.#read(this.#dependencies.caller, 'Catalog.ServiceNodes', {
      Datacenter: datacenter,
      Token: this.#token(),
      AllowStale: this.#allowStale,
      ServiceName: '',
      ServiceAddress: address,
    });
    return reply.ServiceNodes;
  }

  /**
   * Executes a prepared query.
   * @param from this agent and the client's IP address, for sorting by distance.
   * @throws CallError
   */
  async executeQuery(
    datacenter: string,
    query: string,
    from: { readonly node: string; readonly datacenter: string; readonly clientIp: string },
  ): Promise<CallReply<'PreparedQuery.Execute'>> {
    return await this.#read(this.#cached, 'PreparedQuery.Execute', {
      Datacenter: datacenter,
      Token: this.#token(),
      AllowStale: this.#allowStale,
      QueryIDOrName: query,
      Source: { Datacenter: '', Node: '', Ip: from.clientIp },
      Agent: { Datacenter: from.datacenter, Node: from.node },
    });
  }

  /** The prepared queries that the token may see. @throws CallError */
  async queries(datacenter: string): Promise<CallReply<'PreparedQuery.List'>['Queries']> {
    const reply = await this.#read(this.#dependencies.caller, 'PreparedQuery.List', {
      Datacenter: datacenter,
      Token: this.#token(),
      AllowStale: this.#allowStale,
    });
    return reply.Queries;
  }

  #token(): string {
    return this.#dependencies.token?.() ?? '';
  }

  async #read<M extends Reads>(caller: NamedCaller, method: M, request: CallRequest<M>): Promise<CallReply<M>> {
    const reply = await caller.call(method, { ...request, ...this.#staleLimit });
    const { LastContact } = reply;
    if (!this.#allowStale || LastContact === 0) return reply;
    if (LastContact > this.#maxStaleNs) {
      this.#dependencies.logger.warn('Query results too stale, re-requesting');
      return await this.#dependencies.caller.call(method, { ...request, AllowStale: false });
    }
    if (LastContact > staleCountedMs * nsPerMs) this.#dependencies.metrics.count(['dns', 'stale_queries']);
    return reply;
  }
}

/** Whether the call failed because the name's datacenter does not exist. */
export function isUnknownDatacenter(error: unknown): boolean {
  return failedWith(error, noPathToDatacenter);
}

/** Whether the call failed because there is no such prepared query. */
export function isUnknownQuery(error: unknown): boolean {
  return failedWith(error, queryNotFound);
}
