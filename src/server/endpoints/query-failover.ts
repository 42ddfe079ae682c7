import { type Clock, type Logger, sleep } from '../../interfaces/index.ts';
/**
 * When a prepared query finds nobody at home it asks elsewhere: first the nearest other datacenters, then those it
 * names, each once, until one has an answer. One that is cut off says nothing for as long as gossip believes in it,
 * longer than DNS clients wait: the next is asked beside it.
 */
import type {
  PreparedQuery,
  PreparedQueryExecuteRemoteRequest,
  PreparedQueryExecuteReply,
  PreparedQueryExecuteRequest,
} from '../../model/index.ts';

/** How long a datacenter is asked alone, ms: several round trips around the world. */
const patienceMs = 1_000;

/** The way to other datacenters. */
export interface OtherDatacenters {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Those that are known, nearest first. */
  byDistance(): readonly string[];
  executeRemote(request: PreparedQueryExecuteRemoteRequest, signal: AbortSignal): Promise<PreparedQueryExecuteReply>;
}

/** @returns the first reply with instances, else that of the last datacenter, else `own`; counted are all that were asked. */
export async function failOver(
  query: PreparedQuery,
  own: PreparedQueryExecuteReply,
  request: PreparedQueryExecuteRequest,
  others: OtherDatacenters,
): Promise<PreparedQueryExecuteReply> {
  const { clock, logger } = others;
  const { QueryIDOrName: _, Source: __, Agent: ___, ...options } = request;
  const settled = new AbortController();
  const { signal } = settled;
  /** What was answered without instances, by place among the datacenters. */
  const empty: (PreparedQueryExecuteReply | undefined)[] = [];

  /** undefined when nobody has instances there. */
  const ask = async (Datacenter: string, place: number): Promise<PreparedQueryExecuteReply | undefined> => {
    try {
      const reply = await others.executeRemote({ ...options, Datacenter, Query: query }, signal);
      if (reply.Nodes.length > 0) return reply;
      empty[place] = reply;
    } catch (error) {
      const { Service: service } = query.Service;
      if (!signal.aborted) {
        logger.warn('Failed querying for service in datacenter', { service, datacenter: Datacenter, error });
      }
    }
    return undefined;
  };

  const asked: Promise<PreparedQueryExecuteReply | undefined>[] = [];
  let found: PreparedQueryExecuteReply | undefined;
  for (const datacenter of candidates(query, others)) {
    const answer = ask(datacenter, asked.length);
    asked.push(answer);
    const patience = sleep(clock, patienceMs, signal).catch(() => undefined);
    found = await Promise.race([firstFound(asked), answer, patience.then(() => undefined)]);
    if (found !== undefined) break;
  }
  found ??= await firstFound(asked);
  settled.abort(new Error('the query has its answer'));
  return { ...(found ?? empty.findLast((reply) => reply !== undefined) ?? own), Failovers: asked.length };
}

/** The first that is there; undefined when none will be. */
async function firstFound<T>(answers: readonly Promise<T | undefined>[]): Promise<T | undefined> {
  const present = answers.map(async (answer) => {
    const value = await answer;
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
