import { type Clock, inTurns, sleep } from '../../interfaces/index.ts';
/**
 * One round of keeping records as the primary datacenter has them: ask for all, compare, write the difference in
 * commands of bounded size. What to write and delete follows from the two lists alone, so a round that broke off is
 * simply done again.
 */
import { CallError, type DCRequest } from '../../model/index.ts';
import type { Primary } from '../primary-datacenter.ts';
import { type Difference, difference } from './diff.ts';
import type { Followed } from './replicators.ts';

/**
 * Before each command, ms: what users write meanwhile goes first. It also puts the command into another turn of the event
 * loop than the answer that it is made of: to read 128 tokens and to write them takes some 5 ms each.
 */
const commandPauseMs = 5;

export interface Copied<Here, There> {
  /** In the words of the log: `ACL policies`. */
  readonly what: string;
  /** All records of the primary. */
  list(
    question: DCRequest,
    signal: AbortSignal,
  ): Promise<{ readonly Index: number; readonly records: readonly There[] }>;
  /** All copies here as of this call. */
  here(): Iterable<Here>;
  /** The same for a record and its copy. */
  idOf(record: Here | There): string;
  isSame(here: Here, there: There): boolean;
  /** Asks the primary for whatever else the commands need. @returns them, in their order. */
  commands(difference: Difference<Here, There>, question: DCRequest, signal: AbortSignal): AsyncIterable<Command>;
  /** Hears how far this datacenter has come. */
  done?(index: number): void;
  failed?(): void;
}

/** Writes one batch. @throws CallError when it is refused. */
export type Command = () => Promise<unknown>;

export function copying<Here, There>(
  copied: Copied<Here, There>,
  { primary, clock }: { readonly primary: Primary; readonly clock: Clock },
): Followed {
  const question = (): DCRequest => ({ Datacenter: primary.datacenter, Token: primary.replicationToken });
  const all = (after: number, signal: AbortSignal): ReturnType<typeof copied.list> =>
    // At first, and when in doubt, the leader is asked: another server may be behind, and the difference to what it
    // has not heard of yet would be deleted here.
    copied.list(
      after === 0
        ? { ...question(), RequireConsistent: true }
        : { ...question(), AllowStale: true, MinQueryIndex: after },
      signal,
    );
  return {
    what: copied.what,
    failed: () => copied.failed?.(),
    follow: async (after, signal) => {
      let answer = await all(after, signal);
      // An older state was restored there, or the one who answered has not caught up.
      if (answer.Index < after) answer = await all(0, signal);
      signal.throwIfAborted();
      const found = await inTurns(clock, difference(copied.here(), answer.records, copied));
      for await (const command of copied.commands(found, question(), signal)) {
        await sleep(clock, commandPauseMs, signal);
        signal.throwIfAborted();
        await command();
      }
      copied.done?.(answer.Index);
      return answer.Index;
    },
  };
}

/**
 * Lists leave out what the token may not read: nobody could tell that from what was deleted.
 * @throws CallError naming the rights that are lacking
 */
export async function requireRights(
  primary: Primary,
  question: DCRequest,
  rights: readonly { readonly Resource: string; readonly Access: string; readonly rule: string }[],
  signal: AbortSignal,
): Promise<void> {
  let allowed: readonly { readonly Allow: boolean }[];
  try {
    const Requests = rights.map(({ Resource, Access }) => ({ Resource, Access, Segment: '' }));
    allowed = await primary.call('ACL.Authorize', { ...question, Requests }, signal);
  } catch (error) {
    // Without ACLs everybody sees everything.
    if (error instanceof CallError && error.message.includes('ACL support disabled')) return;
    throw error;
  }
  const lacking = rights.filter((_, at) => allowed[at]?.Allow !== true).map(({ rule }) => rule);
  if (lacking.length === 0) return;
  throw new CallError(`the token acl.tokens.replication lacks rights in ${primary.datacenter}: ${lacking.join(', ')}`);
}
