/**
 * Handles `PreparedQuery.*`. A query's fields are validated here, before it is proposed. Names, sessions and templates
 * are validated by the state store, which has the necessary data.
 */
import { GoDurationError, parseGoDuration } from '../../../base/codec/index.ts';
import { type Random, shuffled } from '../../../base/interfaces/index.ts';
import { filterSliced, runSliced } from '../../../base/lib/index.ts';
import {
  CallError,
  hiddenQueryToken,
  metaProblem,
  type PreparedQuery,
  type PreparedQueryExecuteReply,
  type PreparedQueryExecuteRequest,
  preparedQueryOps,
  queryNotFound,
  type QuerySource,
  type ServiceQuery,
  withOwnResult,
} from '../../../base/model/index.ts';
import { meshHealth, requireQuerySession, templateRegexpProblem, templateSizeProblem } from '../../state/index.ts';
import { type EndpointDependencies, type Handlers, queryMeta, timed } from '../endpoint-context.ts';
import { failOver, type OtherDatacenters } from './query-failover.ts';
import { hasPairs, metaPairs } from '../result-filter.ts';
import { sortNear } from './sort-by-distance.ts';

const applySample: readonly string[] = ['prepared-query', 'apply'];
const executeSample: readonly string[] = ['prepared-query', 'execute'];
const explainSample: readonly string[] = ['prepared-query', 'explain'];
const executeRemoteSample: readonly string[] = ['prepared-query', 'execute_remote'];
/**
 * The number of results that `moveNodeFirst` searches for the source node. The results are sorted by their distance
 * from that node, so it is near the start.
 */
const sourceNodeSearchMax = 10;

type PreparedQueryMethod =
  | 'PreparedQuery.Apply'
  | 'PreparedQuery.Get'
  | 'PreparedQuery.List'
  | 'PreparedQuery.Explain'
  | 'PreparedQuery.Execute'
  | 'PreparedQuery.ExecuteRemote';

export function preparedQueryHandlers(
  endpoint: EndpointDependencies,
  { random, others }: { readonly random: Random; readonly others: OtherDatacenters },
): Handlers<PreparedQueryMethod> {
  const { store, queries, log, datacenter } = endpoint;

  const resolve = (request: PreparedQueryExecuteRequest): PreparedQuery => {
    if (request.QueryIDOrName === '') throw new CallError('Missing Query ID');
    const query = store.queries.resolve(request.QueryIDOrName, request.Agent.Segment ?? '');
    if (query === undefined) throw new CallError(queryNotFound);
    return query;
  };

  /** Returns the matching instances of the local datacenter in random order. */
  const executeLocally = async (query: PreparedQuery, forceConnect: boolean): Promise<PreparedQueryExecuteReply> => {
    const { Service, Connect } = query.Service;
    const isMesh = Connect || forceConnect;
    if (!isMesh) await queries.prepare({ read: 'health', name: Service });
    const { result } = isMesh ? meshHealth(store, Service) : store.serviceHealth(Service);
    const wanted = await runSliced(endpoint.clock, filterSliced(result, instanceFilter(query.Service)));
    return {
      ...queryMeta(endpoint, 0),
      Service,
      Nodes: shuffled(wanted, random),
      DNS: query.DNS,
      Datacenter: datacenter,
      Failovers: 0,
    };
  };

  /**
   * Returns the node from which distances are measured. The request's source overrides the query's `Near`. `_agent`
   * stands for the requesting agent's node, and `_ip` for the node with the client's IP address.
   */
  const sourceOf = (query: PreparedQuery, { Source, Agent }: PreparedQueryExecuteRequest): QuerySource => {
    const Datacenter = Source?.Datacenter || Agent.Datacenter;
    const node = Source?.Node || query.Service.Near;
    if (node === '_agent') return { Datacenter, Node: Agent.Node };
    if (node !== '_ip') return { Datacenter, Node: node };
    const ip = Source?.Ip ?? '';
    const found = ip === '' ? undefined : store.nodes().result.find(({ Address }) => Address === ip);
    return { Datacenter, Node: found?.Node ?? '' };
  };

  return {
    'PreparedQuery.Apply': async (request) => {
      const { Op } = request;
      let { Query } = request;
      if (Op === 'create') {
        if (Query.ID !== '') throw new CallError('ID must be empty when creating a new prepared query');
        Query = { ...Query, ID: freshId(random, (id) => store.queries.get(id).result !== undefined) };
      } else requireExisting(Query.ID);
      if (!(preparedQueryOps as readonly string[]).includes(Op)) {
        throw new CallError(`Unknown prepared query operation: ${Op as string}`);
      }
      const problem = Op === 'delete' ? null : queryProblem(Query);
      if (problem !== null) throw new CallError(`Invalid prepared query: ${problem}`);
      // A query without a name needs no permission, so one with an invalid session must not reach the log.
      if (Op !== 'delete' && Query.Name === '') requireQuerySession(Query, (id) => store.session(id).result !== null);
      await timed(endpoint, applySample, () => log.propose({ type: 'PreparedQuery', request: { ...request, Query } }));
      return Query.ID;
    },
    'PreparedQuery.Get': (request, signal) =>
      queries.run(
        request,
        (watch) => {
          const { index, result } = store.queries.get(request.QueryID, watch);
          if (result === undefined) throw new CallError(queryNotFound);
          return { ...queryMeta(endpoint, index), Queries: [result] };
        },
        signal,
      ),
    'PreparedQuery.List': (request, signal) =>
      queries.run(
        request,
        (watch) => {
          const { index, result } = store.queries.list(watch);
          return { ...queryMeta(endpoint, index), Queries: result };
        },
        signal,
      ),
    // oxlint-disable-next-line require-await -- async turns a thrown error into a rejection
    'PreparedQuery.Explain': async (request) =>
      await timed(endpoint, explainSample, () =>
        Promise.resolve({ ...queryMeta(endpoint, 0), Query: resolve(request) }),
      ),
    'PreparedQuery.Execute': async (request) =>
      await timed(endpoint, executeSample, async () => {
        const query = resolve(request);
        const reply = await executeLocally(query, request.Connect ?? false);
        if (reply.Nodes.length === 0) return await failOver(query, reply, request, others);
        const source = sourceOf(query, request);
        const sorted = await sortNear(endpoint, reply.Nodes, ({ Node }) => Node.Node, source);
        const own = source.Datacenter === datacenter ? moveNodeFirst(sorted, source.Node) : sorted;
        return { ...reply, Nodes: limited(own, request.Limit) };
      }),
    'PreparedQuery.ExecuteRemote': async (request) =>
      await timed(endpoint, executeRemoteSample, async () => {
        const reply = await executeLocally(request.Query, request.Connect ?? false);
        return { ...reply, Nodes: limited(reply.Nodes, request.Limit) };
      }),
  };

  function requireExisting(id: string): void {
    let found: PreparedQuery | undefined;
    try {
      found = store.queries.get(id).result;
    } catch (error) {
      if (!(error instanceof CallError)) throw error;
      throw new CallError(`Prepared Query lookup failed: ${error.message}`, { cause: error });
    }
    if (found === undefined) throw new CallError(`Cannot modify non-existent prepared query: '${id}'`);
  }
}

/** Generates an unused ID. */
function freshId(random: Random, isTaken: (id: string) => boolean): string {
  for (;;) {
    const id = random.uuid();
    if (!isTaken(id)) return id;
  }
}

/**
 * Returns the first validation error of a query, with Consul's messages and order of checks, or null if it is valid.
 */
function queryProblem(query: PreparedQuery): string | null {
  const { Name, Session, Template, Token, Service, DNS } = query;
  if (Name === '' && Session === '' && Template.Type === '') return 'Must be bound to a session';
  if (Token === hiddenQueryToken) {
    return `Bad Token '${Token}', it looks like a query definition with a redacted token was submitted`;
  }
  if (Service.Service === '') return 'Must provide a Service name to query';
  if (Service.Failover.NearestN < 0) return `Bad NearestN '${Service.Failover.NearestN}', must be >= 0`;
  const badMeta =
    metaProblem(Service.NodeMeta ?? {}, { reserved: true }) ??
    metaProblem(Service.ServiceMeta ?? {}, { reserved: true });
  if (badMeta !== null) return badMeta;
  const tooLarge = templateSizeProblem(query) ?? templateRegexpProblem(query);
  if (tooLarge !== null) return tooLarge;
  if (DNS.TTL === '') return null;
  try {
    const ttlNs = parseGoDuration(DNS.TTL);
    return ttlNs < 0 ? `DNS TTL '${ttlNs}', must be >=0` : null;
  } catch (error) {
    if (!(error instanceof GoDurationError)) throw error;
    return `Bad DNS TTL '${DNS.TTL}': ${error.message}`;
  }
}

type Instance = PreparedQueryExecuteReply['Nodes'][number];

/** Returns a predicate for the instances that are healthy and match the query's tags and metadata. */
function instanceFilter(query: ServiceQuery): (instance: Instance) => boolean {
  const ignored = new Set(query.IgnoreCheckIDs);
  const unwanted = query.OnlyPassing
    ? (status: string) => status !== 'passing'
    : (status: string) => status === 'critical';
  const tags = (query.Tags ?? []).map((tag) => tag.toLowerCase());
  const without = tags.filter((tag) => tag.startsWith('!')).map((tag) => tag.slice(1));
  const wanted = tags.filter((tag) => !tag.startsWith('!'));
  const nodeMeta = metaPairs(query.NodeMeta) ?? [];
  const serviceMeta = metaPairs(query.ServiceMeta) ?? [];
  return ({ Node, Service, Checks }) => {
    if (Checks.some((check) => unwanted(withOwnResult(check).Status) && !ignored.has(check.CheckID))) return false;
    const own = new Set((Service.Tags ?? []).map((tag) => tag.toLowerCase()));
    return (
      wanted.every((tag) => own.has(tag)) &&
      !without.some((tag) => own.has(tag)) &&
      (nodeMeta.length === 0 || hasPairs(Node.Meta, nodeMeta)) &&
      (serviceMeta.length === 0 || hasPairs(Service.Meta, serviceMeta))
    );
  };
}

/** Swaps the instance on `node` to the front, so that it precedes other instances at the same distance. */
function moveNodeFirst(instances: readonly Instance[], node: string): readonly Instance[] {
  const at = node === '' ? -1 : instances.slice(0, sourceNodeSearchMax).findIndex(({ Node }) => Node.Node === node);
  if (at <= 0) return instances;
  const result = instances.slice();
  [result[0], result[at]] = [result[at]!, result[0]!];
  return result;
}

function limited<T>(items: readonly T[], limit = 0): readonly T[] {
  return limit > 0 ? items.slice(0, limit) : items;
}
