/**
 * `/v1/internal/ui/summary`: returns one compact row per service and node of a datacenter, for lists of 10,000 entries.
 * If the servers lack the `Internal.Summary` RPC or the token cannot read everything, the agent computes the summary
 * from the readable records.
 */
import { runSliced, ShardedMap } from '../../../base/lib/index.ts';
import {
  type CheckServiceNode,
  failedWith,
  methodNotFound,
  type NodeInfo,
  type NodeSummary,
  permissionDeniedText,
  type QueryMeta,
  type ServiceSummary,
  summarizeNodeSliced,
  summarizeServiceSliced,
} from '../../../base/model/index.ts';
import type { EndpointContext } from '../../endpoint-context.ts';
import type { Endpoint } from '../../endpoint.ts';
import { BodyCache } from '../../json/body-cache.ts';
import { listsBody } from '../../json/nested-lists.ts';
import { metaHeaders, parseReadOptions, readSignal, type ReadOptions } from '../../read-options.ts';
import type { ApiRequest } from '../../request.ts';
import { type HttpResponse, type JsonBody, jsonBody } from '../../response.ts';
import { readWithStaleFallback } from './nodes.ts';

/** The response body. */
export interface SummaryView {
  /** Sorted by name. */
  readonly Services: readonly ServiceSummary[];
  readonly Nodes: readonly NodeSummary[];
}

/**
 * Caches the encoded response body, keyed by the service list. That key works because the list remains the same object
 * until the catalog changes.
 */
const bodies = new BodyCache<SummaryView['Services']>();

export function summaryEndpoints(api: EndpointContext): readonly Endpoint[] {
  return [{ pattern: '/v1/internal/ui/summary', methods: { GET: (request) => readSummary(api, request) } }];
}

async function readSummary(api: EndpointContext, request: ApiRequest): Promise<HttpResponse> {
  const options = parseReadOptions(request, api.options());
  const signal = readSignal(request, options);
  const reply = await readWithStaleFallback(options, async (query) => {
    try {
      return await api.caller.call('Internal.Summary', query, signal);
    } catch (error) {
      if (!failedWith(error, methodNotFound, permissionDeniedText)) throw error;
      return summaryOfRecords(api, query, signal);
    }
  });
  const { Services, Nodes } = reply;
  // The body is indented only if the request has `?pretty`. The indentation that `-dev` enables by default is ignored,
  // because whitespace would be two thirds of the body.
  const pretty = request.query.has('pretty');
  const build = (): JsonBody | Promise<JsonBody> =>
    listsBody({ Services, Nodes }, { pretty, clock: api.clock, memory: request.memory });
  return jsonBody(pretty ? build() : bodies.bodyOf(Services, build), metaHeaders(reply, null));
}

async function summaryOfRecords(
  api: EndpointContext,
  query: ReadOptions['query'],
  signal: AbortSignal | undefined,
): Promise<QueryMeta & SummaryView> {
  // Only the first RPC waits for a change. The second RPC is sent without `MinQueryIndex`, so that it returns the
  // current data at once.
  const { Dump, ...meta } = await api.caller.call('Internal.NodeDump', query, signal);
  const { MinQueryIndex: _, ...nonBlocking } = query;
  const { Nodes: instances } = await api.caller.call('Internal.ServiceDump', nonBlocking, signal);
  return { ...meta, ...(await runSliced(api.clock, summarize(instances, Dump))) };
}

function* summarize(all: readonly CheckServiceNode[], nodes: readonly NodeInfo[]): Generator<void, SummaryView> {
  const byName = new ShardedMap<string, CheckServiceNode[]>();
  for (const instance of all) {
    const list = byName.get(instance.Service.Service);
    if (list === undefined) byName.add(instance.Service.Service, [instance]);
    else list.push(instance);
    yield;
  }
  const Services: ServiceSummary[] = [];
  for (const instances of byName.values()) Services.push(yield* summarizeServiceSliced(instances));
  const Nodes: NodeSummary[] = [];
  for (const node of nodes) Nodes.push(yield* summarizeNodeSliced(node));
  return { Services, Nodes };
}
