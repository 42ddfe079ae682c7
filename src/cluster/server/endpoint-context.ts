/** The dependencies of all RPC endpoints, and shared helpers for query metadata and metrics. */
import type { Clock, Metrics } from '../../base/interfaces/index.ts';
import type { CallName, CallReply, CallRequest, QueryMeta } from '../../base/model/index.ts';
import type { StateStore } from '../state/index.ts';
import type { BlockingQueries } from './blocking-queries.ts';
import type { DistancesFrom } from './endpoints/sort-by-distance.ts';
import type { LockDelays } from './lock-delays.ts';
import type { CommandLog } from './log/command-log.ts';

export interface EndpointDependencies {
  readonly datacenter: string;
  readonly store: StateStore;
  readonly log: CommandLog;
  readonly queries: BlockingQueries;
  readonly clock: Clock;
  readonly metrics: Metrics;
  readonly distancesFrom: DistancesFrom;
  readonly lockDelays: LockDelays;
}

/** Handles one RPC method. */
export type Handler<M extends CallName> = (
  request: CallRequest<M>,
  signal: AbortSignal | undefined,
) => Promise<CallReply<M>>;
export type Handlers<M extends CallName = CallName> = { readonly [N in M]: Handler<N> };

/** Builds the query metadata of a response. */
export function queryMeta({ log }: EndpointDependencies, index: number): QueryMeta {
  return { Index: index, LastContact: log.stateAgeNs, KnownLeader: log.leaderAddress !== '' };
}

/** Runs `work` and records its duration in the metric `sample`. */
export async function timed<T>(
  endpoint: EndpointDependencies,
  sample: readonly string[],
  work: () => Promise<T>,
): Promise<T> {
  const startMs = endpoint.clock.monotonicMs();
  try {
    return await work();
  } finally {
    endpoint.metrics.sample(sample, endpoint.clock.monotonicMs() - startMs);
  }
}
