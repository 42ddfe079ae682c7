/**
 * Refuses write calls that add data while the leader is short of memory. Deletes, changes of health and updates that do
 * not enlarge a record still pass, so that lookups stay correct and an operator can make room. The leader's own writes,
 * such as node health and replication from the primary datacenter, do not go through these calls.
 */
import type { MemoryGuard } from '../interfaces/index.ts';
import {
  CallError,
  type CallName,
  type CallRequest,
  type HealthCheck,
  type KVSRequest,
  leaderOutOfMemory,
  nodeMaintenanceCheckId,
  type NodeService,
  serviceMaintenanceCheckPrefix,
  type TxnOp,
} from '../model/index.ts';
import { callKinds } from '../rpc/index.ts';
import type { StateStore } from '../state/index.ts';
import type { Handler, Handlers } from './endpoint-context.ts';
import { storedRecordsOf } from './field-size-limits.ts';

/** A service may grow by this many characters in an update, which allows for a new address, port or version tag. */
const serviceGrowthMax = 256;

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

export function withWriteAdmission(handlers: Handlers, store: StateStore, memory: MemoryGuard | undefined): Handlers {
  if (memory === undefined) return handlers;
  const guarded = <M extends CallName>(name: M): Handler<M> => {
    const handler: Handler<M> = handlers[name];
    if (callKinds[name] !== 'write') return handler;
    const handleShortage: Handler<M> = async (request, signal) => {
      const refusal = addsData(store, name, request) ? await memory.writeRefusal() : undefined;
      if (refusal !== undefined) throw new CallError(`${leaderOutOfMemory}: ${refusal}`);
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

function addsData<M extends CallName>(store: StateStore, name: M, request: CallRequest<M>): boolean {
  if (name === 'KVS.Apply') {
    const { Op, DirEnt } = request as CallRequest<'KVS.Apply'>;
    return addsKey(store, Op, DirEnt);
  }
  if (name === 'Txn.Apply') return ((request as CallRequest<'Txn.Apply'>).Ops ?? []).some((op) => opAdds(store, op));
  if (name === 'Catalog.Register') {
    const { Node, Service, Check, Checks } = request as CallRequest<'Catalog.Register'>;
    return (
      store.node(Node) === undefined ||
      (!!Service && addsService(store, Node, Service)) ||
      [Check, ...(Checks ?? [])].some((check) => !!check && addsCheck(store, Node, check))
    );
  }
  return upsertCalls.has(name) && !removesData(name, request) && !storedRecordsOf(store, name, request).some(Boolean);
}

function opAdds(store: StateStore, { KV, Node, Service, Check, Intention }: TxnOp): boolean {
  const writes = ({ Verb }: { readonly Verb: string }): boolean => Verb === 'set' || Verb === 'cas';
  return (
    (!!KV && addsKey(store, KV.Verb, KV.DirEnt)) ||
    (!!Node && writes(Node) && store.node(Node.Node.Node) === undefined) ||
    (!!Service && writes(Service) && addsService(store, Service.Node, Service.Service)) ||
    (!!Check && writes(Check) && addsCheck(store, Check.Check.Node, Check.Check)) ||
    Intention?.Op === 'create'
  );
}

function addsKey(store: StateStore, verb: string, { Key, Value }: KVSRequest['DirEnt']): boolean {
  if (!kvWriteVerbs.has(verb)) return false;
  const stored = store.kvGet(Key).result?.[0];
  if (stored === undefined) return verb !== 'unlock';
  return (Value?.length ?? 0) > (stored.Value?.length ?? 0);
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
