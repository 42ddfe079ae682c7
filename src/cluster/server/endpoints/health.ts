/** Handles `Health.*`, which returns checks and service instances with their checks. */
import { filterSliced, runSliced } from '../../../base/lib/index.ts';
import {
  CallError,
  type CheckServiceNode,
  checkServiceNodeFilterFields,
  type DCSpecificRequest,
  type HealthCheck,
  healthCheckFilterFields,
  healthFilterTypes,
  type Node,
  type QueryMeta,
} from '../../../base/model/index.ts';
import { type IndexedResult, ingressHealth, meshHealth } from '../../state/index.ts';
import { type EndpointDependencies, type Handlers, queryMeta } from '../endpoint-context.ts';
import type { RequiredView } from '../sliced-reads.ts';
import { filterOf, hasPairs, hasTags, metaPairs, select } from '../result-filter.ts';
import { sortNear } from './sort-by-distance.ts';

const queryCounter: readonly string[] = ['health', 'service', 'query'];
const tagsCounter: readonly string[] = ['health', 'service', 'query-tags'];

export function healthHandlers(
  endpoint: EndpointDependencies,
): Handlers<'Health.ChecksInState' | 'Health.NodeChecks' | 'Health.ServiceChecks' | 'Health.ServiceNodes'> {
  const { store, queries, metrics, clock } = endpoint;

  /**
   * Runs a query for checks. Results that are filtered by node metadata are not cached. The cache would miss a change
   * in the metadata, because the list of checks stays the same.
   */
  const queryChecks = async (
    request: DCSpecificRequest,
    signal: AbortSignal | undefined,
    read: (watch?: string[]) => IndexedResult<readonly HealthCheck[]>,
    view?: RequiredView,
  ): Promise<QueryMeta & { readonly HealthChecks: readonly HealthCheck[] }> => {
    const filter = filterOf(clock, request.Filter, healthCheckFilterFields);
    const pairs = metaPairs(request.NodeMetaFilters);
    if (pairs !== undefined) await queries.prepare({ read: 'nodes' });
    const { checks, nodes, ...meta } = await queries.run(
      request,
      (watch) => {
        const { index, result } = read(watch);
        const all = pairs && store.nodes(watch);
        return { ...queryMeta(endpoint, Math.max(index, all?.index ?? 0)), checks: result, nodes: all?.result };
      },
      signal,
      view,
    );
    const onNodes = nodes && pairs ? await runSliced(clock, selectChecksOnNodes(nodes, pairs, checks)) : checks;
    const kept = filter === undefined ? onNodes : await select(clock, onNodes, request.Filter!, filter);
    return { ...meta, HealthChecks: await sortNear(endpoint, kept, (check) => check.Node, request.Source) };
  };

  return {
    'Health.ChecksInState': (request, signal) =>
      queryChecks(request, signal, (watch) => store.checksInState(request.State, watch), {
        read: 'checksInState',
        name: request.State,
      }),
    'Health.NodeChecks': (request, signal) =>
      queryChecks(request, signal, (watch) => store.nodeChecks(request.Node, watch), {
        read: 'checksOfNode',
        name: request.Node,
      }),
    // oxlint-disable-next-line require-await -- async turns a thrown error into a rejection
    'Health.ServiceChecks': async (request, signal) => {
      if (request.TagFilter) throw new CallError('Tag filtering is not supported');
      return queryChecks(request, signal, (watch) => store.serviceChecks(request.ServiceName, watch), {
        read: 'checksOfService',
        name: request.ServiceName,
      });
    },
    'Health.ServiceNodes': async (request, signal) => {
      const { ServiceName: name, Connect = false, Ingress = false } = request;
      if (name === '') throw new CallError('Must provide service name');
      const service = { name: 'service', value: name };
      metrics.count(queryCounter, 1, [service]);
      const tags = request.TagFilter && !Connect ? (request.ServiceTags ?? []) : [];
      for (const tag of tags) metrics.count(tagsCounter, 1, [service, { name: 'tag', value: tag }]);
      const filter = filterOf(clock, request.Filter, checkServiceNodeFilterFields);
      const pairs = metaPairs(request.NodeMetaFilters);
      const healthy = healthFilterOf(request.HealthFilterType);
      const key =
        tags.length > 0 || pairs || filter || healthy
          ? JSON.stringify([tags, pairs, request.Filter, request.HealthFilterType])
          : '';
      const reply = await queries.run(
        request,
        (watch) => {
          const { index, result } = Connect
            ? meshHealth(store, name, watch)
            : Ingress && tags.length === 0
              ? ingressHealth(store, name, watch)
              : store.serviceHealth(name, watch);
          return { ...queryMeta(endpoint, index), Nodes: result };
        },
        signal,
        { read: 'health', name },
      );
      const rows = await select(
        clock,
        reply.Nodes,
        key,
        (row) =>
          hasTags(row.Service.Tags, tags) &&
          (!pairs || hasPairs(row.Node.Meta, pairs)) &&
          (!filter || filter(row)) &&
          (!healthy || healthy(row)),
      );
      return { ...reply, Nodes: await sortNear(endpoint, rows, (row) => row.Node.Node, request.Source) };
    },
  };
}

/** Returns the checks on the nodes whose metadata matches `pairs`. */
function* selectChecksOnNodes(
  nodes: readonly Node[],
  pairs: readonly (readonly [string, string])[],
  checks: readonly HealthCheck[],
): Generator<void, readonly HealthCheck[]> {
  const kept = yield* filterSliced(nodes, (node) => hasPairs(node.Meta, pairs));
  const names = new Set<string>();
  for (const { Node: name } of kept) {
    names.add(name);
    yield;
  }
  return yield* filterSliced(checks, (check) => names.has(check.Node));
}

/** Returns the predicate that selects instances by health status, or undefined if the request has no health filter. */
function healthFilterOf(type: number | undefined): ((row: CheckServiceNode) => boolean) | undefined {
  if (type === healthFilterTypes.notCritical) return ({ Checks }) => Checks.every((c) => c.Status !== 'critical');
  if (type === healthFilterTypes.passing) return ({ Checks }) => Checks.every((c) => c.Status === 'passing');
  return undefined;
}
