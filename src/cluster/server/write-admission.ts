/**
 * Refuses write calls that add data while the leader is short of memory. Registrations, sessions and locks have a higher
 * limit than other data. Deletes, changes of health and updates that do not enlarge a record always pass, so that
 * lookups stay correct and an operator can make room. The leader's own writes, such as node health and replication from
 * the primary datacenter, do not go through these calls.
 */
import type { DataKind, MemoryGuard } from '../../base/interfaces/index.ts';
import {
  CallError,
  type CallName,
  type CallRequest,
  type HealthCheck,
  type KVSRequest,
  leaderOutOfMemory,
  nodeMaintenanceCheckId,
  type NodeService,
  semaphoreFlags,
  serviceMaintenanceCheckPrefix,
  type TxnOp,
} from '../../base/model/index.ts';
import { callKinds } from '../rpc/index.ts';
import type { StateStore } from '../state/index.ts';
import type { Handler, Handlers } from './endpoint-context.ts';
import { storedRecordsOf } from './field-size-limits.ts';
import type { TombstoneGc } from './leader/tombstone-gc.ts';

/** A service may grow by this many characters in an update, which allows for a new address, port or version tag. */
const serviceGrowthMax = 256;

/** A lock counts as such up to this size of its key and value, in bytes. Larger ones store data. */
const lockBytesMax = 4096;

const removalCall = /Delete$|Deregister$|Logout$/;
const removalOperation = /^(?:delete|destroy)/;
const kvWriteVerbs: ReadonlySet<string> = new Set(['set', 'cas', 'lock', 'unlock']);

/** The calls that create a record unless they name a stored one. */
const upsertCalls: ReadonlySet<CallName> = new Set([
  'ACL.Apply',
  'ACL.AuthMethodSet',
  'ACL.BindingRuleSet',
  'ACL.Login',
  'ACL.PolicySet',
  'ACL.RoleSet',
  'ACL.TokenClone',
  'ACL.TokenSet',
  'ConfigEntry.Apply',
  'Intention.Apply',
  'PreparedQuery.Apply',
  'Session.Apply',
]);

/** The calls of `upsertCalls` that discovery depends on. A workload logs in before it registers. */
const discoveryCalls: ReadonlySet<CallName> = new Set(['ACL.Login', 'Session.Apply']);

interface WriteAdmissionDeps {
  readonly store: StateStore;
  readonly memory: MemoryGuard | undefined;
  readonly tombstoneGc: Pick<TombstoneGc, 'reapSoon'>;
}

export function withWriteAdmission(handlers: Handlers, { store, memory, tombstoneGc }: WriteAdmissionDeps): Handlers {
  if (memory === undefined) return handlers;
  const guarded = <M extends CallName>(name: M): Handler<M> => {
    const handler: Handler<M> = handlers[name];
    if (callKinds[name] !== 'write') return handler;
    const handleShortage: Handler<M> = async (request, signal) => {
      const kind = addedData(store, name, request);
      const refusal = kind && (await memory.writeRefusal(kind));
      if (refusal !== undefined) {
        // Deleted keys stay in memory as tombstones, which no request can remove.
        tombstoneGc.reapSoon(() => memory.dataRemoved());
        throw new CallError(`${leaderOutOfMemory}: ${refusal}`);
      }
      const reply = await handler(request, signal);
      if (removesData(name, request)) memory.dataRemoved();
      return reply;
    };
    return (request, signal) => (memory.admitsWrite() ? handler : handleShortage)(request, signal);
  };
  return Object.fromEntries((Object.keys(handlers) as CallName[]).map((name) => [name, guarded(name)])) as Handlers;
}

function removesData<M extends CallName>(name: M, request: CallRequest<M>): boolean {
  if (name !== 'Txn.Apply')
    return removalCall.test(name) || removalOperation.test((request as { Op?: string }).Op ?? '');
  const { Ops } = request as CallRequest<'Txn.Apply'>;
  return (Ops ?? []).some(({ KV, Node, Service, Check, Session }) =>
    removalOperation.test((KV ?? Node ?? Service ?? Check ?? Session)?.Verb ?? ''),
  );
}

/** Returns the kind of data that a request adds, or undefined if it adds none. */
function addedData<M extends CallName>(store: StateStore, name: M, request: CallRequest<M>): DataKind | undefined {
  if (name === 'KVS.Apply') {
    const { Op, DirEnt } = request as CallRequest<'KVS.Apply'>;
    return addedByKey(store, Op, DirEnt);
  }
  if (name === 'Txn.Apply') {
    const kinds = ((request as CallRequest<'Txn.Apply'>).Ops ?? []).map((op) => addedByOp(store, op));
    return kinds.includes('other') ? 'other' : kinds.find(Boolean);
  }
  if (name === 'Catalog.Register') {
    const { Node, Service, Check, Checks } = request as CallRequest<'Catalog.Register'>;
    const adds =
      store.node(Node) === undefined ||
      (!!Service && addsService(store, Node, Service)) ||
      [Check, ...(Checks ?? [])].some((check) => !!check && addsCheck(store, Node, check));
    return adds ? 'discovery' : undefined;
  }
  if (!upsertCalls.has(name) || removesData(name, request) || storedRecordsOf(store, name, request).some(Boolean)) {
    return undefined;
  }
  return discoveryCalls.has(name) ? 'discovery' : 'other';
}

function addedByOp(store: StateStore, { KV, Node, Service, Check, Intention }: TxnOp): DataKind | undefined {
  if (KV) return addedByKey(store, KV.Verb, KV.DirEnt);
  if (Intention?.Op === 'create') return 'other';
  const writes = ({ Verb }: { readonly Verb: string }): boolean => Verb === 'set' || Verb === 'cas';
  const adds =
    (!!Node && writes(Node) && store.node(Node.Node.Node) === undefined) ||
    (!!Service && writes(Service) && addsService(store, Service.Node, Service.Service)) ||
    (!!Check && writes(Check) && addsCheck(store, Check.Check.Node, Check.Check));
  return adds ? 'discovery' : undefined;
}

function addedByKey(store: StateStore, verb: string, entry: KVSRequest['DirEnt']): DataKind | undefined {
  if (!kvWriteVerbs.has(verb)) return undefined;
  const valueBytes = entry.Value?.length ?? 0;
  const stored = store.kvGet(entry.Key).result?.[0];
  if (stored === undefined ? verb === 'unlock' : valueBytes <= (stored.Value?.length ?? 0)) return undefined;
  // A semaphore keeps the list of its holders in a key without a session.
  const isLock = verb === 'lock' || verb === 'unlock' || (verb === 'cas' && entry.Flags === semaphoreFlags);
  return isLock && entry.Key.length + valueBytes <= lockBytesMax ? 'discovery' : 'other';
}

function addsService(store: StateStore, node: string, service: Partial<Pick<NodeService, 'ID' | 'Service'>>): boolean {
  const stored = store.nodeService(node, service.ID || service.Service || '');
  return stored === undefined || textLength(service) > textLength(stored) + serviceGrowthMax;
}

/** A check for maintenance mode is new, but it is a change of health. */
function addsCheck(store: StateStore, node: string, check: Partial<Pick<HealthCheck, 'CheckID' | 'Name'>>): boolean {
  const id = check.CheckID || check.Name || '';
  const isMaintenance =
    id === nodeMaintenanceCheckId ||
    (id.startsWith(serviceMaintenanceCheckPrefix) &&
      store.nodeService(node, id.slice(serviceMaintenanceCheckPrefix.length)) !== undefined);
  return !isMaintenance && store.nodeCheck(node, id) === undefined;
}

/** Returns the total length of the strings and field names in a record. */
function textLength(value: unknown): number {
  if (typeof value === 'string') return value.length;
  if (typeof value !== 'object' || value === null) return 0;
  return Object.entries(value).reduce((sum, [name, field]) => sum + name.length + textLength(field), 0);
}
