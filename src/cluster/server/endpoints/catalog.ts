/** Handles `Catalog.*`: registration, deregistration and catalog reads. */
import { runSliced, sortSliced } from '../../../base/lib/index.ts';
import {
  type ByName,
  CallError,
  type CallRequest,
  type Node,
  nodeFilterFields,
  type NodeService,
  nodeServiceFilterFields,
  type QueryMeta,
  type QueryOptions,
  serviceNodeFilterFields,
} from '../../../base/model/index.ts';
import { type IndexedResult, meshNodes } from '../../state/index.ts';
import { type EndpointDependencies, type Handlers, queryMeta, timed } from '../endpoint-context.ts';
import { deregister } from './node-removal.ts';
import { changesNode, validatedRegister } from '../register-validation.ts';
import { filterOf, hasPairs, hasTags, metaPairs, select } from '../result-filter.ts';
import { mergeServiceTags } from './filtered-service-names.ts';
import { sortNear } from './sort-by-distance.ts';

const registerSample: readonly string[] = ['catalog', 'register'];
const deregisterSample: readonly string[] = ['catalog', 'deregister'];
const queryCounter: readonly string[] = ['catalog', 'service', 'query'];
const tagsCounter: readonly string[] = ['catalog', 'service', 'query-tags'];

type CatalogCall =
  | 'Catalog.Register'
  | 'Catalog.Deregister'
  | 'Catalog.ListDatacenters'
  | 'Catalog.ListNodes'
  | 'Catalog.ListServices'
  | 'Catalog.ServiceNodes'
  | 'Catalog.NodeServices'
  | 'Catalog.NodeServiceList';

export function catalogHandlers(endpoint: EndpointDependencies): Handlers<CatalogCall> {
  return { ...writeHandlers(endpoint), ...listHandlers(endpoint), ...nodeHandlers(endpoint) };
}

function writeHandlers(endpoint: EndpointDependencies): Handlers<'Catalog.Register' | 'Catalog.Deregister'> {
  const { store, log } = endpoint;
  return {
    'Catalog.Register': async (request) => {
      const valid = validatedRegister(request);
      // A registration that changes nothing needs no permission, so it must not reach the log.
      if (!valid.Service && !valid.Checks?.length && !changesNode(store.node(valid.Node), valid)) return null;
      return await timed(endpoint, registerSample, () => log.propose({ type: 'Register', request: valid }));
    },
    'Catalog.Deregister': async (request) => {
      if (!request.Node) throw new CallError('Must provide node');
      return await timed(endpoint, deregisterSample, () => deregister(store, log, request));
    },
  };
}

function listHandlers(
  endpoint: EndpointDependencies,
): Handlers<'Catalog.ListDatacenters' | 'Catalog.ListNodes' | 'Catalog.ListServices' | 'Catalog.ServiceNodes'> {
  const { store, queries, metrics, datacenter, clock } = endpoint;
  return {
    'Catalog.ListDatacenters': () => Promise.resolve([datacenter]),
    'Catalog.ListNodes': async (request, signal) => {
      const filter = filterOf(clock, request.Filter, nodeFilterFields);
      const pairs = metaPairs(request.NodeMetaFilters);
      const key = filter || pairs ? JSON.stringify([pairs, request.Filter]) : '';
      const reply = await queries.run(
        request,
        (watch) => {
          const { index, result } = store.nodes(watch);
          return { ...queryMeta(endpoint, index), Nodes: result };
        },
        signal,
        { read: 'nodes' },
      );
      const nodes = await select(
        clock,
        reply.Nodes,
        key,
        (node) => (!pairs || hasPairs(node.Meta, pairs)) && (!filter || filter(node)),
      );
      return { ...reply, Nodes: await sortNear(endpoint, nodes, (node) => node.Node, request.Source) };
    },
    'Catalog.ListServices': async (request, signal) => {
      const pairs = metaPairs(request.NodeMetaFilters);
      if (pairs === undefined) {
        return await queries.run(
          request,
          (watch) => {
            const { index, result } = store.services(watch);
            return { ...queryMeta(endpoint, index), Services: result };
          },
          signal,
          { read: 'tags' },
        );
      }
      const { nodes, ...meta } = await queries.run(
        request,
        (watch) => {
          const { index, result } = store.servicesByNode(watch);
          return { ...queryMeta(endpoint, index), nodes: result };
        },
        signal,
        { read: 'nodeInfos' },
      );
      const merging = mergeServiceTags(nodes, ({ Meta, Services }) => (hasPairs(Meta, pairs) ? Services : []));
      return { ...meta, Services: await runSliced(clock, merging) };
    },
    'Catalog.ServiceNodes': async (request, signal) => {
      const { ServiceName: name, ServiceAddress: address = '', Connect = false } = request;
      if (name === '' && address === '') throw new CallError('Must provide service name');
      if (name !== '') {
        const service = { name: 'service', value: name };
        metrics.count(queryCounter, 1, [service]);
        for (const tag of (request.TagFilter && request.ServiceTags) || []) {
          metrics.count(tagsCounter, 1, [service, { name: 'tag', value: tag }]);
        }
      }
      const tags = request.TagFilter && !Connect ? (request.ServiceTags ?? []) : [];
      const filter = filterOf(clock, request.Filter, serviceNodeFilterFields);
      const pairs = metaPairs(request.NodeMetaFilters);
      const key = tags.length > 0 || pairs || filter ? JSON.stringify([tags, pairs, request.Filter]) : '';
      const reply = await queries.run(
        request,
        (watch) => {
          const { index, result } =
            address !== ''
              ? store.servicesAtAddress(address, watch)
              : Connect
                ? meshNodes(store, name, watch)
                : store.serviceNodes(name, watch);
          return { ...queryMeta(endpoint, index), ServiceNodes: result };
        },
        signal,
        { read: 'catalog', name },
      );
      const rows = await select(
        clock,
        reply.ServiceNodes,
        key,
        (row) =>
          hasTags(row.ServiceTags, tags) && (!pairs || hasPairs(row.NodeMeta, pairs)) && (!filter || filter(row)),
      );
      return { ...reply, ServiceNodes: await sortNear(endpoint, rows, (row) => row.Node, request.Source) };
    },
  };
}

function nodeHandlers(endpoint: EndpointDependencies): Handlers<'Catalog.NodeServices' | 'Catalog.NodeServiceList'> {
  const { store, queries, clock } = endpoint;

  /**
   * Builds the query metadata for a read of one node. The store reports index 1 for a deleted or unknown node, which
   * would never end a blocking query that waits for a higher index. Such a query gets the index of the whole catalog
   * instead, which a deletion increases.
   */
  const metaOf = ({ MinQueryIndex = 0 }: QueryOptions, { index, result }: IndexedResult<unknown>): QueryMeta =>
    queryMeta(endpoint, result === null && MinQueryIndex > index ? store.dumpIndex() : index);

  /** Reads a node and the services that match the request's filter. `found` is null if the node is unknown. */
  const readNodeServices = async (
    request: CallRequest<'Catalog.NodeServiceList'>,
    signal: AbortSignal | undefined,
  ): Promise<QueryMeta & { readonly found: { readonly Node: Node; readonly list: readonly NodeService[] } | null }> => {
    const filter = filterOf(clock, request.Filter, nodeServiceFilterFields);
    const { found, ...meta } = await queries.run(
      request,
      (watch) => {
        const read = store.nodeServiceList(request.Node, watch);
        return { ...metaOf(request, read), found: read.result };
      },
      signal,
      { read: 'servicesOfNode', name: request.Node },
    );
    if (found === null) return { ...meta, found };
    const list = filter === undefined ? found.list : await select(clock, found.list, request.Filter!, filter);
    return { ...meta, found: { Node: found.node, list } };
  };

  return {
    'Catalog.NodeServices': async (request, signal) => {
      if (request.Node === '') throw new CallError('Must provide node');
      if (request.Filter) {
        const { found, ...meta } = await readNodeServices(request, signal);
        if (found === null) return { ...meta, NodeServices: null };
        return { ...meta, NodeServices: { Node: found.Node, Services: await runSliced(clock, byId(found.list)) } };
      }
      return await queries.run(
        request,
        (watch) => {
          const read = store.nodeServices(request.Node, watch);
          const NodeServices = read.result && { Node: read.result.node, Services: read.result.map };
          return { ...metaOf(request, read), NodeServices };
        },
        signal,
      );
    },
    'Catalog.NodeServiceList': async (request, signal) => {
      if (request.Node === '') throw new CallError('Must provide node');
      const { found, ...meta } = await readNodeServices(request, signal);
      return { ...meta, NodeServices: { Node: found?.Node ?? null, Services: found?.list ?? null } };
    },
  };
}

function* byId(services: readonly NodeService[]): Generator<void, ByName<NodeService>> {
  const map = new Map<string, NodeService>();
  for (const service of yield* sortSliced(services, (a, b) => (a.ID < b.ID ? -1 : 1))) {
    map.set(service.ID, service);
    yield;
  }
  return map;
}
