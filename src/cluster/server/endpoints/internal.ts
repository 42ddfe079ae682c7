/** Handles the `Internal.*` methods that return nodes with their services and checks for the UI. */
import { nodeInfoFilterFields } from '../../../base/model/index.ts';
import { type EndpointDependencies, type Handlers, queryMeta } from '../endpoint-context.ts';
import { filterOf, hasPairs, metaPairs, select } from '../result-filter.ts';

export function internalHandlers(endpoint: EndpointDependencies): Handlers<'Internal.NodeInfo' | 'Internal.NodeDump'> {
  const { store, queries, clock } = endpoint;
  return {
    'Internal.NodeInfo': (request, signal) =>
      queries.run(
        request,
        (watch) => {
          const { index, result } = store.nodeInfo(request.Node, watch);
          return { ...queryMeta(endpoint, index), Dump: result };
        },
        signal,
        { read: 'nodeInfo', name: request.Node },
      ),
    'Internal.NodeDump': async (request, signal) => {
      const filter = filterOf(clock, request.Filter, nodeInfoFilterFields);
      const pairs = metaPairs(request.NodeMetaFilters);
      const key = filter || pairs ? JSON.stringify(['dump', pairs, request.Filter]) : '';
      const reply = await queries.run(
        request,
        (watch) => {
          const { index, result } = store.nodeDump(watch);
          return { ...queryMeta(endpoint, index), Dump: result };
        },
        signal,
        { read: 'nodeInfos' },
      );
      const Dump = await select(
        clock,
        reply.Dump,
        key,
        (info) => (!pairs || hasPairs(info.Meta, pairs)) && (!filter || filter(info)),
      );
      return { ...reply, Dump };
    },
  };
}
