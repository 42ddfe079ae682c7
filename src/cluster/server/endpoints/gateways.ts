/** Handles the RPC methods for gateways and service overviews, which mostly serve the UI. */
import { forEachSliced } from '../../../base/lib/index.ts';
import {
  CallError,
  type CheckServiceNode,
  checkServiceNodeFilterFields,
  type QueryMeta,
  type QueryOptions,
  type ServiceInfo,
} from '../../../base/model/index.ts';
import { gatewayServices, requireGatewayWithinLimit, type SummarySources, summarySources } from '../../state/index.ts';
import { type EndpointDependencies, type Handlers, queryMeta } from '../endpoint-context.ts';
import { instancesOf, summaryOf } from './catalog-summary.ts';
import { filterOf } from '../result-filter.ts';

export function gatewayHandlers(
  endpoint: EndpointDependencies,
): Handlers<'Catalog.GatewayServices' | 'Internal.ServiceDump' | 'Internal.GatewayServiceDump' | 'Internal.Summary'> {
  const { store, queries, clock } = endpoint;

  /** Reads a point-in-time view of the whole catalog. */
  const sourcesFor = async (
    request: QueryOptions,
    signal: AbortSignal | undefined,
  ): Promise<QueryMeta & { readonly sources: SummarySources }> => {
    return await queries.run(
      request,
      (watch) => {
        const index = store.dumpIndex(watch);
        return { ...queryMeta(endpoint, index), sources: summarySources(store).result };
      },
      signal,
      { read: 'everything' },
    );
  };

  return {
    'Catalog.GatewayServices': (request, signal) =>
      queries.run(
        request,
        (watch) => {
          const { index, result } = gatewayServices(store, request.ServiceName, watch);
          return { ...queryMeta(endpoint, index), Services: result };
        },
        signal,
      ),
    'Internal.ServiceDump': async (request, signal) => {
      const filter = filterOf(clock, request.Filter, checkServiceNodeFilterFields);
      const kind = request.UseServiceKind === true ? (request.ServiceKind ?? '') : undefined;
      const { sources, ...meta } = await sourcesFor(request, signal);
      const all = await instancesOf(clock, sources);
      if (kind === undefined && filter === undefined) return { ...meta, Nodes: all };
      const Nodes: CheckServiceNode[] = [];
      await forEachSliced(clock, all, (instance) => {
        if ((kind === undefined || instance.Service.Kind === kind) && filter?.(instance) !== false)
          Nodes.push(instance);
      });
      return { ...meta, Nodes };
    },
    'Internal.Summary': async (request, signal) => {
      const { sources, ...meta } = await sourcesFor(request, signal);
      return { ...meta, ...(await summaryOf(clock, sources)) };
    },
    'Internal.GatewayServiceDump': (request, signal) => {
      if (request.ServiceName === '') throw new CallError('Must provide gateway name');
      return queries.run(
        request,
        (watch) => {
          const links = gatewayServices(store, request.ServiceName, watch);
          let { index } = links;
          let repeated = 0;
          const Dump = links.result.flatMap((link, position): ServiceInfo[] => {
            const instances = store.serviceHealth(link.Service.Name, watch);
            index = Math.max(index, instances.index);
            // The links are sorted by service name, so the links of one service are adjacent.
            if (links.result[position - 1]?.Service.Name === link.Service.Name) repeated += instances.result.length;
            requireGatewayWithinLimit(request.ServiceName, repeated);
            if (instances.result.length === 0) return [{ GatewayService: link }];
            return instances.result.map((instance) => ({ ...instance, GatewayService: link }));
          });
          return { ...queryMeta(endpoint, index), Dump };
        },
        signal,
      );
    },
  };
}
