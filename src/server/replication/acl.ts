import { type ShapeOf, shapes } from '../../codec/index.ts';
import { type Clock, inTurns } from '../../interfaces/index.ts';
/** Replicates the primary's ACL policies, roles and global tokens. */
import {
  type ACLGrants,
  type ACLHash,
  type ACLPolicy,
  type ACLPolicyListStub,
  type ACLReplicationStatus,
  type ACLRole,
  type ACLToken,
  CallError,
  zeroTime,
} from '../../model/index.ts';
import { aclHash } from '../../model/wire/index.ts';
import type { StateStore } from '../../state/index.ts';
import type { CommandLog } from '../log/command-log.ts';
import type { Primary } from '../primary-datacenter.ts';
import { batches } from './diff.ts';
import type { Contact } from './primary-health.ts';
import type { Followed, Followers } from './replicators.ts';
import { type Command, copying } from './round.ts';
import { planTokenWrite } from './token-conflicts.ts';

const { fullList, index, localTime, str, struct } = shapes;

/** The number of records per request. Decoding, writing and applying a batch each take one tick of about 5 ms. */
const recordsPerQuestion = 128;
/** The maximum size of one command, in bytes, so that followers apply it quickly. */
const commandBytesMax = 256 * 1024;
/** The maximum number of IDs that one command deletes. */
const deletedPerCommand = 1024;
/** The estimated size of a record without its strings, and of a link or identity, in bytes. */
const recordBytes = 300;
const linkBytes = 60;

interface AclParts {
  readonly primary: Primary;
  readonly store: StateStore;
  readonly log: CommandLog;
  readonly clock: Clock;
}

interface Marked {
  readonly Hash: ACLHash;
}

/**
 * The token list fields that are decoded, which are just enough to detect changes. The list can have 100,000 entries
 * and stays in memory for the minutes that replication takes, during which every garbage collection traverses it.
 */
const tokenMarks = struct({
  Index: index,
  Tokens: fullList(struct({ AccessorID: str, Hash: aclHash, CreateTime: localTime })),
});
type TokenMark = ShapeOf<typeof tokenMarks>['Tokens'][number];

interface Named {
  readonly ID: string;
  readonly Name: string;
}

/** Creates the ACL replicators and tracks their progress for `/v1/acl/replication`. */
export class AclReplication {
  readonly followed: readonly Followed[];
  readonly #primary: Primary;
  readonly #clock: Clock;
  readonly #type: string;
  #progress = noProgress;

  /** @param replicatesTokens `acl.enable_token_replication`. */
  constructor(parts: AclParts, replicatesTokens: boolean) {
    this.#primary = parts.primary;
    this.#clock = parts.clock;
    this.#type = replicatesTokens ? 'tokens' : 'policies';
    const reports = (field: 'ReplicatedIndex' | 'ReplicatedRoleIndex' | 'ReplicatedTokenIndex') => ({
      done: (index: number) => (this.#progress = { ...this.#progress, [field]: index, LastSuccess: this.#now() }),
      failed: () => (this.#progress = { ...this.#progress, LastError: this.#now() }),
    });
    this.followed = [
      policies(parts, reports('ReplicatedIndex')),
      roles(parts, reports('ReplicatedRoleIndex')),
      ...(replicatesTokens ? [tokens(parts, reports('ReplicatedTokenIndex'))] : []),
    ];
  }

  /** @param followers the replicators, which run on the leader. */
  status(
    followers: Pick<Followers, 'isRunning' | 'sameMs'>,
    { silentMs }: Pick<Contact, 'silentMs'>,
  ): ACLReplicationStatus {
    const { isHere, datacenter } = this.#primary;
    if (isHere) return { ...noProgress, Enabled: false, Running: false, SourceDatacenter: '', ReplicationType: '' };
    const { LastSuccess, LastError } = this.#progress;
    // While all replicators are in a blocking query, each successful probe of the primary confirms that they are in
    // sync.
    const sameMs = Math.min(...this.followed.map((one) => followers.sameMs(one) ?? Number.NEGATIVE_INFINITY));
    return {
      Enabled: true,
      Running: followers.isRunning,
      SourceDatacenter: datacenter,
      ReplicationType: this.#type,
      ...this.#progress,
      LastSuccess: laterOf(LastSuccess, sameMs),
      LastError: laterOf(LastError, silentMs),
    };
  }

  #now(): string {
    return toSecond(this.#clock.wallMs());
  }
}

function laterOf(time: string, wallMs = Number.NEGATIVE_INFINITY): string {
  return wallMs > Date.parse(time) ? toSecond(wallMs) : time;
}

/** Formats a time with second precision, as Consul does. */
function toSecond(wallMs: number): string {
  return new Date(Math.round(wallMs / 1000) * 1000).toISOString().replace('.000', '');
}

const noProgress = {
  ReplicatedIndex: 0,
  ReplicatedRoleIndex: 0,
  ReplicatedTokenIndex: 0,
  LastSuccess: zeroTime,
  LastError: zeroTime,
};

interface Reports {
  readonly done: (index: number) => void;
  readonly failed: () => void;
}

function policies(parts: AclParts, reports: Reports): Followed {
  const { primary, store, log, clock } = parts;
  return copying<ACLPolicy, ACLPolicyListStub>(
    {
      ...reports,
      what: 'ACL policies',
      list: async (question, signal) => {
        const { Index, Policies } = await primary.call('ACL.PolicyList', question, signal);
        return { Index, records: believable('policies', Policies) };
      },
      here: () => store.acl.policies().result,
      idOf: ({ ID }) => ID.toLowerCase(),
      isSame,
      async *commands({ changed, gone }, question, signal) {
        yield* deletions(
          gone,
          ({ ID }) => ID,
          (PolicyIDs) => log.propose({ type: 'ACLPolicyDelete', request: { PolicyIDs } }),
        );
        const write = (Policies: readonly ACLPolicy[]): Promise<unknown> =>
          log.propose({ type: 'ACLPolicySet', request: { Policies } });
        const first = await inTurns(
          clock,
          renamed(changed, (name) => store.acl.policyByName(name).result),
        );
        if (first.length > 0) yield () => write(first);
        const asked = askedAhead(chunks(changed), (some) => {
          const PolicyIDs = some.map(({ ID }) => ID);
          return primary.call('ACL.PolicyBatchRead', { ...question, PolicyIDs }, signal);
        });
        for await (const { Policies } of asked) {
          const sizeOf = ({ Rules, Description }: ACLPolicy): number => recordBytes + Rules.length + Description.length;
          yield* writes(Policies, sizeOf, write);
        }
      },
    },
    parts,
  );
}

function roles(parts: AclParts, reports: Reports): Followed {
  const { primary, store, log, clock } = parts;
  return copying<ACLRole, ACLRole>(
    {
      ...reports,
      what: 'ACL roles',
      list: async (question, signal) => {
        const { Index, Roles } = await primary.call('ACL.RoleList', { ...question, Policy: '' }, signal);
        return { Index, records: Roles };
      },
      here: () => store.acl.roles().result,
      idOf: ({ ID }) => ID.toLowerCase(),
      isSame,
      async *commands({ changed, gone }) {
        yield* deletions(
          gone,
          ({ ID }) => ID,
          (RoleIDs) => log.propose({ type: 'ACLRoleDelete', request: { RoleIDs } }),
        );
        // A role's policies may not have been replicated yet.
        const write = (Roles: readonly ACLRole[]): Promise<unknown> =>
          log.propose({ type: 'ACLRoleSet', request: { Roles, AllowMissingLinks: true } });
        const first = await inTurns(
          clock,
          renamed(changed, (name) => store.acl.roleByName(name).result),
        );
        if (first.length > 0) yield () => write(first);
        yield* writes(changed, grantsBytes, write);
      },
    },
    parts,
  );
}

function tokens(parts: AclParts, reports: Reports): Followed {
  const { primary, store, log } = parts;
  return copying<ACLToken, TokenMark>(
    {
      ...reports,
      what: 'ACL tokens',
      list: async (question, signal) => {
        const all = { IncludeLocal: false, IncludeGlobal: true, Policy: '', Role: '', AuthMethod: '' };
        const asking = { reply: tokenMarks, signal };
        const { Index, Tokens } = await primary.some('ACL.TokenList', { ...question, ...all }, asking);
        return { Index, records: believable('tokens', Tokens) };
      },
      here: () => globalOnes(store.acl.tokens().result),
      idOf: ({ AccessorID }) => AccessorID.toLowerCase(),
      // The hash omits the secret and the expiration time. They change only when a token is created again.
      isSame: (here, there) => isSame(here, there) && isSameTime(here.CreateTime, there.CreateTime),
      async *commands({ changed, gone }, question, signal) {
        const remove = (some: readonly ACLToken[]): Generator<Command> =>
          deletions(
            some,
            ({ AccessorID }) => AccessorID,
            (TokenIDs) => log.propose({ type: 'ACLTokenDelete', request: { TokenIDs } }),
          );
        yield* remove(gone);
        let conflict: ACLToken | undefined;
        const write = (Tokens: readonly ACLToken[]): Promise<unknown> => {
          const request = { Tokens, CAS: false, AllowMissingLinks: true, FromReplication: true };
          return log.propose({ type: 'ACLTokenSet', request });
        };
        const asked = askedAhead(chunks(changed), (some) => {
          const AccessorIDs = some.map(({ AccessorID }) => AccessorID);
          return primary.call('ACL.TokenBatchRead', { ...question, AccessorIDs }, signal);
        });
        for await (const { Tokens, Redacted } of asked) {
          if (Redacted) {
            throw new CallError(
              `the token acl.tokens.replication may not see the secrets of tokens in ${primary.datacenter}; ` +
                'it needs acl = "write" there',
            );
          }
          const { obsolete, writable, localConflicts } = planTokenWrite(store, Tokens);
          yield* remove(obsolete);
          yield* writes(writable, grantsBytes, write);
          conflict ??= localConflicts[0];
        }
        if (conflict !== undefined) {
          throw new CallError(
            `the local token ${conflict.AccessorID} has the accessor ID or secret of a global token, ` +
              'which cannot be replicated until one of the two is deleted',
          );
        }
      },
    },
    parts,
  );
}

function* globalOnes(tokens: Iterable<ACLToken>): Generator<ACLToken, void> {
  for (const token of tokens) if (!token.Local) yield token;
}

/**
 * Rejects an empty list. A datacenter with ACLs always has a built-in policy and token, so an empty list means that it
 * lost its state.
 */
function believable<T>(what: string, records: readonly T[]): readonly T[] {
  if (records.length > 0) return records;
  throw new CallError(`the primary datacenter has no ACL ${what} at all; those here are kept until it has`);
}

function isSame(here: Marked, there: Marked): boolean {
  return (here.Hash ?? '') === (there.Hash ?? '');
}

function isSameTime(a: string, b: string): boolean {
  return a === b || Date.parse(a) === Date.parse(b);
}

function grantsBytes(record: ACLGrants & { readonly Description: string }): number {
  const { Policies, Roles, ServiceIdentities, NodeIdentities, Description } = record as ACLToken;
  const links = [Policies, Roles, ServiceIdentities, NodeIdentities].reduce(
    (sum, some) => sum + (some?.length ?? 0),
    0,
  );
  return recordBytes + Description.length + links * linkBytes;
}

/** Splits the records lazily, so that the first request can start immediately. */
function* chunks<T>(records: readonly T[]): Generator<readonly T[], void> {
  for (let at = 0; at < records.length; at += recordsPerQuestion) yield records.slice(at, at + recordsPerQuestion);
}

/** Yields the responses in order. The next request is in flight while the caller processes the previous response. */
async function* askedAhead<T, A>(questions: Iterable<T>, ask: (question: T) => Promise<A>): AsyncGenerator<A, void> {
  let before: Promise<A> | undefined;
  for (const question of questions) {
    const next = ask(question);
    // The error surfaces when this response is awaited, which never happens if processing the previous one fails.
    next.catch(() => undefined);
    if (before !== undefined) yield await before;
    before = next;
  }
  if (before !== undefined) yield await before;
}

function* deletions<T>(
  gone: readonly T[],
  idOf: (record: T) => string,
  remove: (ids: readonly string[]) => Promise<unknown>,
): Generator<Command> {
  for (const some of batches(gone, deletedPerCommand, () => 1)) yield () => remove(some.map(idOf));
}

function* writes<T>(
  records: readonly T[],
  sizeOf: (record: T) => number,
  write: (records: readonly T[]) => Promise<unknown>,
): Generator<Command> {
  for (const some of batches(records, commandBytesMax, sizeOf)) yield () => write(some);
}

/**
 * Returns temporary renames for the local records whose name another record is about to take. Names are unique and may
 * have been swapped in the primary. Each record uses its ID as its name until it is updated, which is safe because
 * links use IDs.
 */
function* renamed<T extends Named>(
  changed: readonly Named[],
  named: (name: string) => T | null,
): Generator<void, readonly T[]> {
  const inTheWay: T[] = [];
  for (const { ID, Name } of changed) {
    const record = named(Name);
    // The hash is cleared, so that the next round repairs the record if this round is interrupted.
    if (record !== null && record.ID.toLowerCase() !== ID.toLowerCase()) {
      inTheWay.push({ ...record, Name: record.ID, Hash: '' });
    }
    yield;
  }
  return inTheWay;
}
