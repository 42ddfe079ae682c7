import { type ShapeOf, shapes } from '../../codec/index.ts';
import { type Clock, inTurns } from '../../interfaces/index.ts';
/** Copies of the primary's policies, roles and global tokens. */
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

/** Records that one question asks for: as many are read, written and applied in one turn each, in some 5 ms. */
const recordsPerQuestion = 128;
/** What one command writes, bytes: a follower must not need long for it. */
const commandBytesMax = 256 * 1024;
/** IDs that one command deletes. */
const deletedPerCommand = 1024;
/** What a record takes beside its texts, and a link or identity, bytes. */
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
 * What is read of the list of tokens, which may be 100,000: enough to see which are not as they are here. It is kept
 * while they are copied, which takes minutes, and each collection of garbage walks over it.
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

/** Where the copies of a datacenter stand, for `/v1/acl/replication`. */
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

  /** @param followers what copies, on the server that leads. */
  status(
    followers: Pick<Followers, 'isRunning' | 'sameMs'>,
    { silentMs }: Pick<Contact, 'silentMs'>,
  ): ACLReplicationStatus {
    const { isHere, datacenter } = this.#primary;
    if (isHere) return { ...noProgress, Enabled: false, Running: false, SourceDatacenter: '', ReplicationType: '' };
    const { LastSuccess, LastError } = this.#progress;
    // While all wait for news, each answer of the primary says that there are none.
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

/** To the second, as the peer tells it. */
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
        // The policies of a role may be on their way still.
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

/** Every datacenter with ACLs has a policy and a token that cannot be deleted: without any it has lost its state. */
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

/** Cut as they are asked for: the first question need not wait for the last. */
function* chunks<T>(records: readonly T[]): Generator<readonly T[], void> {
  for (let at = 0; at < records.length; at += recordsPerQuestion) yield records.slice(at, at + recordsPerQuestion);
}

/** The answers in their order. Each further question is under way while the answer before it is worked on. */
async function* askedAhead<T, A>(questions: Iterable<T>, ask: (question: T) => Promise<A>): AsyncGenerator<A, void> {
  let before: Promise<A> | undefined;
  for (const question of questions) {
    const next = ask(question);
    // Heard of when its turn comes; that may be never, if the work on the one before it fails.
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
 * Names are unique, and may have been exchanged in the primary. Whoever has one here that another is to get is called by
 * its ID until its own turn comes; rights follow IDs.
 */
function* renamed<T extends Named>(
  changed: readonly Named[],
  named: (name: string) => T | null,
): Generator<void, readonly T[]> {
  const inTheWay: T[] = [];
  for (const { ID, Name } of changed) {
    const record = named(Name);
    // With the name the hash is another one: should this round end here, the next one sees to them.
    if (record !== null && record.ID.toLowerCase() !== ID.toLowerCase()) {
      inTheWay.push({ ...record, Name: record.ID, Hash: '' });
    }
    yield;
  }
  return inTheWay;
}
