/**
 * Implements failover for a prepared query that has no local results. It tries the `NearestN` nearest datacenters and
 * then those in `Failover.Datacenters`. Each datacenter is tried once, until one returns instances.
 * A request to a partitioned datacenter hangs until gossip detects the failure, and DNS clients do not wait that long.
 * The next datacenter is therefore queried in parallel after a delay.
 */
import { type Clock, type Logger, sleep } from '../../../base/interfaces/index.ts';
import type {
  PreparedQuery,
  PreparedQueryExecuteRemoteRequest,
  PreparedQueryExecuteReply,
  PreparedQueryExecuteRequest,
} from '../../../base/model/index.ts';

/**
 * The delay before the next datacenter is queried in parallel, in ms. It is long enough for several intercontinental
 * round trips.
 */
const failoverDelayMs = 1_000;

/** The interface for querying other datacenters. */
export interface OtherDatacenters {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the other known datacenters, nearest first. */
  byDistance(): readonly string[];
  executeRemote(request: PreparedQueryExecuteRemoteRequest, signal: AbortSignal): Promise<PreparedQueryExecuteReply>;
}

/**
 * Queries other datacenters and returns the first response that has instances. If no response has any, the result is
 * the last response in query order. If every request fails, the result is `localReply`. `Failovers` counts all
 * datacenters that were queried.
 */
export async function failOver(
  query: PreparedQuery,
  localReply: PreparedQueryExecuteReply,
  request: PreparedQueryExecuteRequest,
  others: OtherDatacenters,
): Promise<PreparedQueryExecuteReply> {
  const { clock, logger } = others;
  const { QueryIDOrName: _, Source: __, Agent: ___, ...options } = request;
  const settled = new AbortController();
  const { signal } = settled;
  /** The responses that contain no instances, indexed by the order in which the datacenters were queried. */
  const empty: (PreparedQueryExecuteReply | undefined)[] = [];

  /** Resolves to undefined if the datacenter has no instances or the request fails. */
  const queryDatacenter = async (
    Datacenter: string,
    position: number,
  ): Promise<PreparedQueryExecuteReply | undefined> => {
    try {
      const reply = await others.executeRemote({ ...options, Datacenter, Query: query }, signal);
      if (reply.Nodes.length > 0) return reply;
      empty[position] = reply;
    } catch (error) {
      const { Service: service } = query.Service;
      if (!signal.aborted) {
        logger.warn('Failed querying for service in datacenter', { service, datacenter: Datacenter, error });
      }
    }
    return undefined;
  };

  const requests: Promise<PreparedQueryExecuteReply | undefined>[] = [];
  let found: PreparedQueryExecuteReply | undefined;
  for (const datacenter of candidates(query, others)) {
    const pending = queryDatacenter(datacenter, requests.length);
    requests.push(pending);
    const delay = sleep(clock, failoverDelayMs, signal).catch(() => undefined);
    found = await Promise.race([firstFound(requests), pending, delay.then(() => undefined)]);
    if (found !== undefined) break;
  }
  found ??= await firstFound(requests);
  settled.abort(new Error('the query has already completed'));
  return { ...(found ?? empty.findLast((reply) => reply !== undefined) ?? localReply), Failovers: requests.length };
}

/** Resolves to the first defined result, or to undefined if there is none. */
async function firstFound<T>(results: readonly Promise<T | undefined>[]): Promise<T | undefined> {
  const present = results.map(async (pending) => {
    const value = await pending;
    if (value === undefined) throw new Error('nothing found');
    return value;
  });
  return await Promise.any(present).catch(() => undefined);
}

function candidates({ Service: { Service, Failover } }: PreparedQuery, others: OtherDatacenters): ReadonlySet<string> {
  if (Failover.NearestN === 0 && !Failover.Datacenters?.length) return new Set();
  const known = others.byDistance();
  const chosen = new Set(known.slice(0, Failover.NearestN));
  for (const datacenter of Failover.Datacenters ?? []) {
    if (known.includes(datacenter)) chosen.add(datacenter);
    else others.logger.debug('Skipping unknown datacenter in prepared query', { service: Service, datacenter });
  }
  return chosen;
}
