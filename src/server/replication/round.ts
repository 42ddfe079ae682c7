/**
 * Implements one replication round: fetch the primary's list, compare it with the local records and write the
 * difference in commands of bounded size. The writes depend only on the two lists, so an interrupted round can simply
 * be repeated.
 */
import { type Clock, runSliced, sleep } from '../../interfaces/index.ts';
import { CallError, type DCRequest } from '../../model/index.ts';
import type { Primary } from '../primary/routing.ts';
import { type Difference, difference } from './diff.ts';
import type { Replicator } from './replicators.ts';

/**
 * The delay before each command, in ms, which gives priority to user writes. It also separates the write from the event
 * loop tick that decoded the response, because reading and writing 128 tokens each take about 5 ms.
 */
const commandPauseMs = 5;

export interface ReplicationSpec<Here, There> {
  /** The name of the data in log messages, such as `ACL policies`. */
  readonly name: string;
  /** Fetches all records from the primary. */
  list(
    baseRequest: DCRequest,
    signal: AbortSignal,
  ): Promise<{ readonly Index: number; readonly records: readonly There[] }>;
  /** Returns the local records as of this call. */
  localRecords(): Iterable<Here>;
  /** Returns an ID that a record and its replica share. */
  idOf(record: Here | There): string;
  isSame(local: Here, remote: There): boolean;
  /** Yields the commands that apply the difference, in order. It fetches any further data from the primary. */
  commands(difference: Difference<Here, There>, baseRequest: DCRequest, signal: AbortSignal): AsyncIterable<Command>;
  /** Called with the index that this datacenter has reached. */
  done?(index: number): void;
  failed?(): void;
}

/**
 * Writes one batch.
 * @throws CallError if the write is rejected.
 */
export type Command = () => Promise<unknown>;

export function createReplicator<Here, There>(
  spec: ReplicationSpec<Here, There>,
  { primary, clock }: { readonly primary: Primary; readonly clock: Clock },
): Replicator {
  const baseRequest = (): DCRequest => ({ Datacenter: primary.datacenter, Token: primary.replicationToken });
  const all = (after: number, signal: AbortSignal): ReturnType<typeof spec.list> =>
    // The first request and each retry use a consistent read. A stale server could lack records, which would then be
    // deleted locally.
    spec.list(
      after === 0
        ? { ...baseRequest(), RequireConsistent: true }
        : { ...baseRequest(), AllowStale: true, MinQueryIndex: after },
      signal,
    );
  return {
    name: spec.name,
    failed: () => spec.failed?.(),
    replicate: async (after, signal) => {
      let response = await all(after, signal);
      // The primary was restored to an older state, or the responding server is stale.
      if (response.Index < after) response = await all(0, signal);
      signal.throwIfAborted();
      const found = await runSliced(clock, difference(spec.localRecords(), response.records, spec));
      for await (const command of spec.commands(found, baseRequest(), signal)) {
        await sleep(clock, commandPauseMs, signal);
        signal.throwIfAborted();
        await command();
      }
      spec.done?.(response.Index);
      return response.Index;
    },
  };
}

/**
 * Verifies the replication token's permissions. Lists omit unreadable records, which would be mistaken for deleted
 * records.
 * @throws CallError that names the missing permissions.
 */
export async function requireRights(
  primary: Primary,
  baseRequest: DCRequest,
  rights: readonly { readonly Resource: string; readonly Access: string; readonly rule: string }[],
  signal: AbortSignal,
): Promise<void> {
  let allowed: readonly { readonly Allow: boolean }[];
  try {
    const Requests = rights.map(({ Resource, Access }) => ({ Resource, Access, Segment: '' }));
    allowed = await primary.call('ACL.Authorize', { ...baseRequest, Requests }, signal);
  } catch (error) {
    // If ACLs are disabled, lists are not filtered.
    if (error instanceof CallError && error.message.includes('ACL support disabled')) return;
    throw error;
  }
  const missing = rights.filter((_, at) => allowed[at]?.Allow !== true).map(({ rule }) => rule);
  if (missing.length === 0) return;
  throw new CallError(
    `the token acl.tokens.replication lacks permissions in ${primary.datacenter}: ${missing.join(', ')}`,
  );
}
