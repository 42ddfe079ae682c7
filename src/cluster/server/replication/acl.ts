/** Replicates the primary's ACL policies, roles and global tokens. */
import { type ShapeOf, shapes } from '../../../base/codec/index.ts';
import type { Clock } from '../../../base/interfaces/index.ts';
import { runSliced } from '../../../base/lib/index.ts';
import {
  type ACLHash,
  type ACLPolicy,
  type ACLPolicyListStub,
  type ACLReplicationStatus,
  type ACLRole,
  type ACLToken,
  anonymousTokenAccessor,
  anonymousTokenSecret,
  CallError,
  zeroTime,
} from '../../../base/model/index.ts';
import { aclHash } from '../../../base/model/wire/index.ts';
import type { StateStore } from '../../state/index.ts';
import type { CommandLog } from '../log/command-log.ts';
import type { Primary } from '../primary/routing.ts';
import { batches } from './diff.ts';
import type { PrimaryHealth } from './primary-health.ts';
import { rebuiltPrimaryError } from './primary-data-loss-check.ts';
import type { Replicator, ReplicatorRunner } from './replicator-runner.ts';
import { type Command, createReplicator } from './round.ts';
import { planTokenWrite } from './token-conflicts.ts';

const { fullList, index, localTime, str, struct } = shapes;

/**
 * The number of records per request. A batch of this size is decoded, written and applied in three separate phases, and
 * each phase blocks the event loop for about 5 ms.
 */
const recordsPerRequest = 128;
/** The maximum size of one command, in bytes, so that followers apply it quickly. */
const commandBytesMax = 256 * 1024;
/** The maximum number of IDs that one command deletes. */
const deletedPerCommand = 1024;
/** The number of tokens in a new cluster: the anonymous token and the initial management token. */
const initialTokens = 2;

interface AclReplicationDeps {
  readonly primary: Primary;
  readonly store: StateStore;
  readonly log: CommandLog;
  readonly clock: Clock;
}

interface Hashed {
  readonly Hash: ACLHash;
}

/**
 * Decodes only the fields of the primary's token list that are needed to detect changes. The list can have 100,000
 * entries and stays in memory during replication, which takes minutes. Every garbage collection in that time traverses
 * the list.
 */
const tokenFingerprints = struct({
  Index: index,
  Tokens: fullList(struct({ AccessorID: str, Hash: aclHash, CreateTime: localTime })),
});
type TokenFingerprint = ShapeOf<typeof tokenFingerprints>['Tokens'][number];

interface Named {
  readonly ID: string;
  readonly Name: string;
}

/** Creates the ACL replicators and tracks their progress for `/v1/acl/replication`. */
export class AclReplication {
  readonly replicators: readonly Replicator[];
  readonly #primary: Primary;
  readonly #clock: Clock;
  readonly #type: string;
  #progress = noProgress;

  /** @param replicatesTokens `acl.enable_token_replication`. */
  constructor(deps: AclReplicationDeps, replicatesTokens: boolean) {
    this.#primary = deps.primary;
    this.#clock = deps.clock;
    this.#type = replicatesTokens ? 'tokens' : 'policies';
    const reports = (field: 'ReplicatedIndex' | 'ReplicatedRoleIndex' | 'ReplicatedTokenIndex') => ({
      done: (index: number) => (this.#progress = { ...this.#progress, [field]: index, LastSuccess: this.#now() }),
      failed: () => (this.#progress = { ...this.#progress, LastError: this.#now() }),
    });
    this.replicators = [
      policyReplicator(deps, reports('ReplicatedIndex')),
      roleReplicator(deps, reports('ReplicatedRoleIndex')),
      ...(replicatesTokens ? [tokens(deps, reports('ReplicatedTokenIndex'))] : []),
    ];
  }

  /**
   * Returns the body of `/v1/acl/replication`.
   * @param runner runs the replicators while this server is the leader.
   */
  status(
    runner: Pick<ReplicatorRunner, 'isRunning' | 'lastInSyncMs'>,
    { failedAtMs }: Pick<PrimaryHealth, 'failedAtMs'>,
  ): ACLReplicationStatus {
    const { isLocal: isPrimary, datacenter } = this.#primary;
    if (isPrimary) return { ...noProgress, Enabled: false, Running: false, SourceDatacenter: '', ReplicationType: '' };
    const { LastSuccess, LastError } = this.#progress;
    // While all replicators wait in blocking queries, the primary datacenter has no new changes and this server is in
    // sync. `LastSuccess` therefore advances whenever a probe of the primary succeeds.
    const inSyncMs = Math.min(...this.replicators.map((one) => runner.lastInSyncMs(one) ?? Number.NEGATIVE_INFINITY));
    return {
      Enabled: true,
      Running: runner.isRunning,
      SourceDatacenter: datacenter,
      ReplicationType: this.#type,
      ...this.#progress,
      LastSuccess: laterOf(LastSuccess, inSyncMs),
      LastError: laterOf(LastError, failedAtMs),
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

interface ProgressCallbacks {
  readonly done: (index: number) => void;
  readonly failed: () => void;
}

function policyReplicator(deps: AclReplicationDeps, reports: ProgressCallbacks): Replicator {
  const { primary, store, log, clock } = deps;
  return createReplicator<ACLPolicy, ACLPolicyListStub>(
    {
      ...reports,
      name: 'ACL policies',
      list: async (baseRequest, signal) => {
        const { Index, Policies } = await primary.call('ACL.PolicyList', baseRequest, signal);
        return { Index, records: requireNonEmpty('policies', Policies) };
      },
      localRecords: () => store.acl.policies().result,
      idOf: ({ ID }) => ID.toLowerCase(),
      isSame,
      async *commands({ changed, removed }, baseRequest, signal) {
        yield* deletions(
          removed,
          ({ ID }) => ID,
          (PolicyIDs) => log.propose({ type: 'ACLPolicyDelete', request: { PolicyIDs } }),
        );
        const write = (Policies: readonly ACLPolicy[]): Promise<unknown> =>
          log.propose({ type: 'ACLPolicySet', request: { Policies } });
        const renames = await runSliced(
          clock,
          temporaryRenames(changed, (name) => store.acl.policyByName(name).result),
        );
        if (renames.length > 0) yield () => write(renames);
        const responses = prefetched(chunks(changed), (batch) => {
          const PolicyIDs = batch.map(({ ID }) => ID);
          return primary.call('ACL.PolicyBatchRead', { ...baseRequest, PolicyIDs }, signal);
        });
        for await (const { Policies } of responses) yield* writes(Policies, write);
      },
    },
    deps,
  );
}

function roleReplicator(deps: AclReplicationDeps, reports: ProgressCallbacks): Replicator {
  const { primary, store, log, clock } = deps;
  return createReplicator<ACLRole, ACLRole>(
    {
      ...reports,
      name: 'ACL roles',
      list: async (baseRequest, signal) => {
        const { Index, Roles } = await primary.call('ACL.RoleList', { ...baseRequest, Policy: '' }, signal);
        return { Index, records: Roles };
      },
      localRecords: () => store.acl.roles().result,
      idOf: ({ ID }) => ID.toLowerCase(),
      isSame,
      async *commands({ changed, removed }) {
        yield* deletions(
          removed,
          ({ ID }) => ID,
          (RoleIDs) => log.propose({ type: 'ACLRoleDelete', request: { RoleIDs } }),
        );
        // Missing links are allowed, because a role's policies may not have been replicated yet.
        const write = (Roles: readonly ACLRole[]): Promise<unknown> =>
          log.propose({ type: 'ACLRoleSet', request: { Roles, AllowMissingLinks: true } });
        const renames = await runSliced(
          clock,
          temporaryRenames(changed, (name) => store.acl.roleByName(name).result),
        );
        if (renames.length > 0) yield () => write(renames);
        yield* writes(changed, write);
      },
    },
    deps,
  );
}

function tokens(deps: AclReplicationDeps, reports: ProgressCallbacks): Replicator {
  const { primary, store, log } = deps;
  return createReplicator<ACLToken, TokenFingerprint>(
    {
      ...reports,
      name: 'ACL tokens',
      list: async (baseRequest, signal) => {
        const all = { IncludeLocal: false, IncludeGlobal: true, Policy: '', Role: '', AuthMethod: '' };
        const callOptions = { reply: tokenFingerprints, signal };
        const { Index, Tokens } = await primary.callPartial('ACL.TokenList', { ...baseRequest, ...all }, callOptions);
        if (isFromNewCluster(store, Tokens)) throw rebuiltPrimaryError(primary, 'ACL tokens');
        return { Index, records: requireNonEmpty('tokens', Tokens) };
      },
      localRecords: () => globalTokens(store.acl.tokens().result),
      idOf: ({ AccessorID }) => AccessorID.toLowerCase(),
      // The creation time is compared too, because the hash omits the secret and the expiration time. Those two fields
      // change only when a token is deleted and created again, which gives it a new creation time.
      isSame: (local, remote) => isSame(local, remote) && isSameTime(local.CreateTime, remote.CreateTime),
      async *commands({ changed, removed }, baseRequest, signal) {
        const remove = (batch: readonly ACLToken[]): Generator<Command> =>
          deletions(
            batch,
            ({ AccessorID }) => AccessorID,
            (TokenIDs) => log.propose({ type: 'ACLTokenDelete', request: { TokenIDs } }),
          );
        yield* remove(removed);
        let conflict: ACLToken | undefined;
        const write = (Tokens: readonly ACLToken[]): Promise<unknown> => {
          const request = { Tokens, CAS: false, AllowMissingLinks: true, FromReplication: true };
          return log.propose({ type: 'ACLTokenSet', request });
        };
        const responses = prefetched(chunks(changed), (batch) => {
          const AccessorIDs = batch.map(({ AccessorID }) => AccessorID);
          return primary.call('ACL.TokenBatchRead', { ...baseRequest, AccessorIDs }, signal);
        });
        for await (const { Tokens, Redacted } of responses) {
          if (Redacted) {
            throw new CallError(
              `the token acl.tokens.replication is not allowed to read token secrets in ${primary.datacenter}; ` +
                'it requires acl = "write" in that datacenter',
            );
          }
          const { obsolete, writable, localConflicts } = planTokenWrite(store, Tokens);
          yield* remove(obsolete);
          yield* writes(writable, write);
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
    deps,
  );
}

/**
 * Detects that the primary datacenter was replaced with a newly created cluster. Its token list then contains only the
 * initial tokens, and its anonymous token has a different creation time than the local copy.
 */
function isFromNewCluster(store: StateStore, remote: readonly TokenFingerprint[]): boolean {
  if (remote.length > initialTokens) return false;
  const copy = store.acl.tokenRecord(anonymousTokenSecret);
  const anonymous = remote.find(({ AccessorID }) => AccessorID === anonymousTokenAccessor);
  if (!copy || !anonymous || isSameTime(copy.CreateTime, anonymous.CreateTime)) return false;
  return [...globalTokens(store.acl.tokens().result)].length > initialTokens;
}

function* globalTokens(tokens: Iterable<ACLToken>): Generator<ACLToken, void> {
  for (const token of tokens) if (!token.Local) yield token;
}

/**
 * Rejects an empty list. A datacenter with ACLs always has a built-in policy and token, so an empty list means that it
 * lost its state.
 */
function requireNonEmpty<T>(what: string, records: readonly T[]): readonly T[] {
  if (records.length > 0) return records;
  throw new CallError(
    `the primary datacenter returned no ACL ${what}; the local copies are kept until it returns a non-empty list`,
  );
}

function isSame(local: Hashed, remote: Hashed): boolean {
  return (local.Hash ?? '') === (remote.Hash ?? '');
}

function isSameTime(a: string, b: string): boolean {
  return a === b || Date.parse(a) === Date.parse(b);
}

/** Splits the records lazily, so that the first request can start immediately. */
function* chunks<T>(records: readonly T[]): Generator<readonly T[], void> {
  for (let at = 0; at < records.length; at += recordsPerRequest) yield records.slice(at, at + recordsPerRequest);
}

/** Yields the responses in order. The next request is in flight while the caller processes the previous response. */
async function* prefetched<T, A>(requests: Iterable<T>, send: (baseRequest: T) => Promise<A>): AsyncGenerator<A, void> {
  let before: Promise<A> | undefined;
  for (const baseRequest of requests) {
    const next = send(baseRequest);
    // The empty handler prevents an unhandled rejection. If the caller fails while it processes the previous response,
    // `next` is never awaited.
    next.catch(() => undefined);
    if (before !== undefined) yield await before;
    before = next;
  }
  if (before !== undefined) yield await before;
}

function* deletions<T>(
  removed: readonly T[],
  idOf: (record: T) => string,
  remove: (ids: readonly string[]) => Promise<unknown>,
): Generator<Command> {
  for (const batch of batches(removed, deletedPerCommand, () => 1)) yield () => remove(batch.map(idOf));
}

function* writes<T>(records: readonly T[], write: (records: readonly T[]) => Promise<unknown>): Generator<Command> {
  // The size of a record's JSON is close to its size in a command, and it covers every field.
  const sizeOf = (record: T): number => Buffer.byteLength(JSON.stringify(record));
  for (const batch of batches(records, commandBytesMax, sizeOf)) yield () => write(batch);
}

/**
 * Frees the names that changed records are about to take. Names must be unique, so replication would otherwise fail
 * after two records swap names in the primary. The function returns a copy of each local record that holds such a name,
 * with its ID as a temporary name. Renaming is safe, because links refer to IDs.
 */
function* temporaryRenames<T extends Named>(
  changed: readonly Named[],
  named: (name: string) => T | null,
): Generator<void, readonly T[]> {
  const conflicting: T[] = [];
  for (const { ID, Name } of changed) {
    const record = named(Name);
    // The hash is cleared so that the renamed record differs from the primary's. If replication is interrupted now, the
    // next round then restores the name.
    if (record !== null && record.ID.toLowerCase() !== ID.toLowerCase()) {
      conflicting.push({ ...record, Name: record.ID, Hash: '' });
    }
    yield;
  }
  return conflicting;
}
