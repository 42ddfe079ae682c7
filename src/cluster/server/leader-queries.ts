/** Runs blocking queries on the leader, so that their index decreases only if the cluster's state has been replaced. */
import {
  CallError,
  failedWith,
  noClusterLeader,
  notExecutedErrors,
  type QueryMeta,
  type QueryOptions,
  unknownOutcomeErrors,
} from '../../base/model/index.ts';

type Call<Request, Reply> = (request: Request) => Promise<Reply>;

/** Sends a blocking query, and confirms its reply if the index has decreased. */
export async function startQuery<Request, Reply>(request: Request, call: Call<Request, Reply>): Promise<Reply> {
  return await confirmIfOlder(await call(request), request, call);
}

/**
 * Continues a blocking query, unless the index has changed. A snapshot with a lower index may have been restored while
 * the query waited elsewhere, and the leader would not wake the query for that.
 */
export async function resumeQuery<Request, Reply>(request: Request, call: Call<Request, Reply>): Promise<Reply> {
  const reply = await confirmIfOlder(await call({ ...request, MinQueryIndex: 0 }), request, call);
  const isUnchanged = (reply as QueryMeta).Index === (request as QueryOptions).MinQueryIndex;
  return isUnchanged ? await startQuery(request, call) : reply;
}

/** A Consul leader serves default reads while it replays its log. Only a consistent read tells that from a restore. */
async function confirmIfOlder<Request, Reply>(
  reply: Reply,
  request: Request,
  call: Call<Request, Reply>,
): Promise<Reply> {
  const { MinQueryIndex = 0, RequireConsistent } = request as QueryOptions;
  // Calls that cannot block, and replies that ACLs have replaced, have no index.
  const index = (reply as Partial<QueryMeta> | null)?.Index ?? 0;
  if (index === 0 || index >= MinQueryIndex || RequireConsistent === true) return reply;
  try {
    return await call({ ...request, MinQueryIndex: 0, AllowStale: false, RequireConsistent: true });
  } catch (error) {
    if (!failedWith(error, ...notExecutedErrors, ...unknownOutcomeErrors)) throw error;
    // The caller has not asked for a consistent read, so the query is retried as during an election.
    throw new CallError(noClusterLeader, { cause: error });
  }
}
