/**
 * Lists service names with their tags for requests that restrict the instances by a filter expression or node metadata.
 */
import { isValidFilter } from '../../../base/codec/index.ts';
import type { Clock } from '../../../base/interfaces/index.ts';
import { runSliced, sortSliced } from '../../../base/lib/index.ts';
import {
  type CallReply,
  type CheckServiceNode,
  checkServiceNodeFilterFields,
  type DCSpecificRequest,
  type NodeService,
  serviceNodeFilterFields,
  serviceNodeOf,
  type TagsByService,
} from '../../../base/model/index.ts';
import type { Handlers } from '../endpoint-context.ts';
import { filterOf, hasPairs, metaPairs, select } from '../result-filter.ts';

/**
 * Adds `Filter` to `Catalog.ListServices`.
 * @param handlers must already enforce ACLs, so that the expression sees only the instances that the token may read.
 */
export function withServiceNameFilter(handlers: Handlers, clock: Clock): Handlers {
  return {
    ...handlers,
    'Catalog.ListServices': (request, signal) =>
      request.Filter
        ? listMatchingServices(clock, request, (query) => handlers['Internal.ServiceDump'](query, signal))
        : handlers['Catalog.ListServices'](request, signal),
  };
}

/**
 * Lists the services of the instances that match the request's filter and node metadata.
 * The filter may also use the selectors of the health endpoints, because Prometheus sends one filter to both.
 * @param readInstances calls `Internal.ServiceDump`, which servers of every version support.
 * @throws CallError if the filter is invalid.
 */
export async function listMatchingServices(
  clock: Clock,
  { Filter, NodeMetaFilters, ...query }: DCSpecificRequest,
  readInstances: (query: DCSpecificRequest) => Promise<CallReply<'Internal.ServiceDump'>>,
): Promise<CallReply<'Catalog.ListServices'>> {
  const isHealthFilter =
    !!Filter && !isValidFilter(Filter, serviceNodeFilterFields) && isValidFilter(Filter, checkServiceNodeFilterFields);
  const filter = filterOf(clock, Filter, isHealthFilter ? checkServiceNodeFilterFields : serviceNodeFilterFields);
  const recordOf = (row: CheckServiceNode): object => (isHealthFilter ? row : serviceNodeOf(row.Node, row.Service));
  const pairs = metaPairs(NodeMetaFilters);
  const { Nodes, ...meta } = await readInstances(query);
  filter?.renew();
  const matching = await select(
    clock,
    Nodes,
    JSON.stringify(['service names', pairs, Filter]),
    (row) => (!pairs || hasPairs(row.Node.Meta, pairs)) && (!filter || filter(recordOf(row))),
  );
  const Services = await runSliced(
    clock,
    mergeServiceTags(matching, ({ Service }) => [Service]),
  );
  return { ...meta, Services, FilterApplied: true };
}

/** Returns the names of the rows' services in sorted order, each with the union of its tags. */
export function* mergeServiceTags<T>(
  rows: readonly T[],
  servicesOf: (row: T) => readonly NodeService[],
): Generator<void, TagsByService> {
  const names: string[] = [];
  const tags = new Map<string, Set<string>>();
  for (const row of rows) {
    yield;
    for (const { Service, Tags } of servicesOf(row)) {
      let union = tags.get(Service);
      if (union === undefined) {
        names.push(Service);
        tags.set(Service, (union = new Set()));
      }
      for (const tag of Tags ?? []) union.add(tag);
      yield;
    }
  }
  const inOrder = new Map<string, readonly string[]>();
  for (const name of yield* sortSliced(names, (a, b) => (a < b ? -1 : 1))) {
    inOrder.set(name, Object.freeze([...tags.get(name)!]));
    yield;
  }
  return inOrder;
}
