import { inTurns } from '../../interfaces/index.ts';
/**
 * `/v1/internal/ui/summary`: a line for each service and node of a datacenter, for lists that hold ten thousand. Where
 * servers cannot tell it, or this token may not see everything, it is made of the records that it may see. The names of
 * this host's containers come along: a page has few connections, and those that wait hold them.
 */
import { WideMap } from '../../lib/index.ts';
import {
  type CheckServiceNode,
  type NodeInfo,
  type NodeSummary,
  type QueryMeta,
  type ServiceSummary,
  summarizingNode,
  summarizingService,
} from '../../model/index.ts';
import { authorize } from '../agent-acl.ts';
import type { RegistratorDoor } from '../agent-api.ts';
import type { Api } from '../endpoint-context.ts';
import type { Endpoint } from '../endpoint.ts';
import { listsBody } from '../json/nested-lists.ts';
import { metaHeaders, parseReadOptions, readSignal, type ReadOptions } from '../read-options.ts';
import type { ApiRequest } from '../request.ts';
import { type Answer, type Body, jsonBody } from '../response.ts';
import { readEvenWithoutLeader } from './ui-nodes.ts';

/** The answer's body. */
export interface SummaryView {
  /** By name. */
  readonly Services: readonly ServiceSummary[];
  readonly Nodes: readonly NodeSummary[];
  /** Of this host; none for another datacenter, and none without `agent:read`. A change of them alone wakes nobody. */
  readonly Containers: readonly ContainerName[];
}

export interface ContainerName {
  readonly Name: string;
  readonly Node: string;
}

/** All who ask between two changes get the same bytes: the lists are the same objects until something has changed. */
const bodies = new WeakMap<
  readonly ServiceSummary[],
  { readonly of: Containers; readonly body: Body | Promise<Body> }
>();

type Summary = Omit<SummaryView, 'Containers'>;
type Containers = SummaryView['Containers'];
const noContainers: Containers = [];
const containers = new WeakMap<RegistratorDoor, { readonly index: number; readonly list: Containers }>();

export function summaryEndpoints(api: Api): readonly Endpoint[] {
  return [{ pattern: '/v1/internal/ui/summary', methods: { GET: (request) => readSummary(api, request) } }];
}

async function readSummary(api: Api, request: ApiRequest): Promise<Answer> {
  const options = parseReadOptions(request, api.options());
  const signal = readSignal(request, options);
  const reply = await readEvenWithoutLeader(options, async (query) => {
    try {
      return await api.caller.call('Internal.Summary', query, signal);
    } catch (error) {
      if (!(error instanceof Error) || !/can't find method|Permission denied/.test(error.message)) throw error;
      return summaryOfRecords(api, query, signal);
    }
  });
  const { Services, Nodes } = reply;
  const Containers = await containersFor(api, request, options.query.Datacenter);
  // Not for `-dev`, which makes all answers pretty: white space would be two thirds of it.
  const pretty = request.query.has('pretty');
  const known = pretty ? undefined : bodies.get(Services);
  if (known?.of === Containers) return jsonBody(known.body, metaHeaders(reply, null));
  const body = listsBody({ Services, Nodes, Containers }, { pretty, clock: api.clock });
  if (!pretty) bodies.set(Services, { of: Containers, body });
  return jsonBody(body, metaHeaders(reply, null));
}

async function containersFor(api: Api, request: ApiRequest, datacenter: string): Promise<Containers> {
  const { registrator, nodeName } = api.agent;
  if (registrator === undefined || datacenter !== api.agent.datacenter) return noContainers;
  const authorizer = await authorize(api, request);
  if (authorizer?.may('agent:read', nodeName) === false) return noContainers;
  const index = registrator.engines.reduce((sum, engine) => sum + engine.index, 0);
  const known = containers.get(registrator);
  if (known?.index === index) return known.list;
  const names = new Set(registrator.engines.flatMap((engine) => engine.containerNames()));
  const list = Object.freeze([...names].sort().map((Name) => ({ Name, Node: nodeName })));
  containers.set(registrator, { index, list });
  return list;
}

async function summaryOfRecords(
  api: Api,
  query: ReadOptions['query'],
  signal: AbortSignal | undefined,
): Promise<QueryMeta & Summary> {
  // Both have the same index, so the second has nothing to wait for.
  const { Dump, ...meta } = await api.caller.call('Internal.NodeDump', query, signal);
  const { MinQueryIndex: _, ...now } = query;
  const { Nodes: instances } = await api.caller.call('Internal.ServiceDump', now, signal);
  return { ...meta, ...(await inTurns(api.clock, summarizing(instances, Dump))) };
}

function* summarizing(all: readonly CheckServiceNode[], nodes: readonly NodeInfo[]): Generator<void, Summary> {
  const byName = new WideMap<string, CheckServiceNode[]>();
  for (const instance of all) {
    const list = byName.get(instance.Service.Service);
    if (list === undefined) byName.add(instance.Service.Service, [instance]);
    else list.push(instance);
    yield;
  }
  const Services: ServiceSummary[] = [];
  for (const instances of byName.values()) Services.push(yield* summarizingService(instances));
  const Nodes: NodeSummary[] = [];
  for (const node of nodes) Nodes.push(yield* summarizingNode(node));
  return { Services, Nodes };
}
