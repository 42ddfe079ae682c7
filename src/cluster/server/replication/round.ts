/**
 * Implements one replication round: fetch the primary's list, compare it with the local records and write the
 * difference in commands of bounded size. The writes depend only on the two lists, so an interrupted round can simply
 * be repeated.
 */
import { type Clock, sleep } from '../../../base/interfaces/index.ts';
import { runSliced } from '../../../base/lib/index.ts';
import type { DCRequest } from '../../../base/model/index.ts';
import type { StateStore } from '../../state/index.ts';
import type { Primary } from '../primary/routing.ts';
import { type Difference, difference } from './diff.ts';
import { requireEstablishedPrimary } from './primary-data-loss-check.ts';
import type { Replicator } from './replicator-runner.ts';
import { findMissingRight, type ReadRight } from './token-permission-check.ts';

/**
 * The delay before each replication command, in ms. The delay gives priority to user writes. It also lets the event
 * loop run between two slow steps: decoding the primary's response and writing its records. Each step takes about 5 ms
 * for 128 tokens.
 */
const commandPauseMs = 5;

export interface ReplicationSpec<LocalRecord, RemoteRecord> {
  /** The name of the data in log messages, such as `ACL policies`. */
  readonly name: string;
  /**
   * The permission that the token needs to see every record in the primary's list. It is omitted if ACLs do not filter
   * the list.
   */
  readonly right?: ReadRight;
  /** Fetches all records from the primary. */
  list(
    baseRequest: DCRequest,
    signal: AbortSignal,
  ): Promise<{ readonly Index: number; readonly records: readonly RemoteRecord[] }>;
  /** Returns the local records as of this call. */
  localRecords(): Iterable<LocalRecord>;
  /** Returns an ID that a record and its replica share. */
  idOf(record: LocalRecord | RemoteRecord): string;
  isSame(local: LocalRecord, remote: RemoteRecord): boolean;
  /** Yields the commands that apply the difference, in order. It fetches any further data from the primary. */
  commands(
    difference: Difference<LocalRecord, RemoteRecord>,
    baseRequest: DCRequest,
    signal: AbortSignal,
  ): AsyncIterable<Command>;
  /** Called with the index that this datacenter has reached. */
  done?(index: number): void;
  failed?(): void;
}

/**
 * Writes one batch.
 * @throws CallError if the write is rejected.
 */
export type Command = () => Promise<unknown>;

export function createReplicator<LocalRecord, RemoteRecord>(
  spec: ReplicationSpec<LocalRecord, RemoteRecord>,
  deps: { readonly primary: Primary; readonly store: StateStore; readonly clock: Clock },
): Replicator {
  const { primary, clock } = deps;
  const baseRequest = (): DCRequest => ({ Datacenter: primary.datacenter, Token: primary.replicationToken });
  const fetchList = (after: number, signal: AbortSignal): ReturnType<typeof spec.list> =>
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
      const checkRights = async (): Promise<Error | undefined> =>
        spec.right && (await findMissingRight(deps, baseRequest(), spec.right, signal));
      // ACLs may filter the list if the token lacks its permission, so the permission is checked after each fetch. That
      // check cannot show whether the permission was granted only after the fetch, so an earlier check is needed too.
      // The previous round normally provides it. The first round and each retry perform it here.
      const missingBefore = after === 0 ? await checkRights() : undefined;
      let response = await fetchList(after, signal);
      // A lower index means that the primary was restored to an older state or that the responding server is stale, so
      // the list is fetched again with a consistent read.
      if (response.Index < after) response = await fetchList(0, signal);
      signal.throwIfAborted();
      const found = await runSliced(clock, difference(spec.localRecords(), response.records, spec));
      const missingRight = missingBefore ?? (await checkRights());
      // Nothing is deleted if the token lacks a permission, because a record that ACLs removed from the list may still
      // exist.
      const removed = missingRight === undefined ? found.removed : [];
      if (removed.length > 0) {
        await requireEstablishedPrimary(deps, { name: spec.name, index: response.Index }, baseRequest(), signal);
      }
      for await (const command of spec.commands({ ...found, removed }, baseRequest(), signal)) {
        await sleep(clock, commandPauseMs, signal);
        signal.throwIfAborted();
        await command();
      }
      if (missingRight !== undefined) throw missingRight;
      spec.done?.(response.Index);
      return response.Index;
    },
  };
}
