/**
 * Applies the size limits of stored fields to every write call, whether it arrives over HTTP or over RPC. A record that
 * is already stored above the limits can still be updated, because an earlier release or Consul may have written it.
 */
import {
  CallError,
  type CallName,
  type CallRequest,
  defaultNamespace,
  type HealthCheck,
  storedFieldProblem,
  type TxnOp,
} from '../../base/model/index.ts';
import { callKinds } from '../rpc/index.ts';
import type { StateStore } from '../state/index.ts';
import type { Handler, Handlers } from './endpoint-context.ts';

/**
 * The write calls that are exempt from the limits. Records that predate the limits must remain deletable, and
 * federation states are written by servers, not by users.
 */
const exemptCall = /Delete$|Deregister$|^FederationState\./;

type StoredRecords = readonly (object | null | undefined)[];
type CheckReference = Pick<HealthCheck, 'CheckID' | 'Name' | 'ServiceID'>;

/** For each call that can update records, the stored records that a request replaces or copies names from. */
const storedRecords: { readonly [M in CallName]?: (store: StateStore, request: CallRequest<M>) => StoredRecords } = {
  'Catalog.Register': (store, { Node, Service, Check, Checks }) =>
    catalogRecords(
      store,
      Node,
      Service?.ID || Service?.Service,
      [Check, ...(Checks ?? [])].filter((check) => !!check),
    ),
  'Coordinate.Update': (store, { Node }) => catalogRecords(store, Node),
  'KVS.Apply': (store, { DirEnt }) => store.kvGet(DirEnt.Key).result ?? [],
  'PreparedQuery.Apply': (store, { Query }) => [store.queries.get(Query?.ID ?? '').result],
  'Intention.Apply': ({ intentions }, { Intention }) => {
    const { ID = '', SourceName = '', DestinationName = '' } = Intention ?? {};
    const ends = { SourceNS: defaultNamespace, SourceName, DestinationNS: defaultNamespace, DestinationName };
    return [intentions.get(ID).result ?? intentions.getBySourceAndDestination(ends)];
  },
  'ConfigEntry.Apply': (store, { Entry }) => [store.configEntries.get(Entry.Kind, Entry.Name).result],
  'ConnectCA.ConfigurationSet': (store) => [store.connectCa.config],
  'ACL.Apply': ({ acl }, { ACL }) => [acl.tokenRecord(ACL.ID)],
  'ACL.TokenSet': ({ acl }, { ACLToken }) => [acl.tokenByAccessor(ACLToken.AccessorID).result],
  'ACL.PolicySet': ({ acl }, { Policy }) => [acl.policyRecord(Policy.ID)],
  'ACL.RoleSet': ({ acl }, { Role }) => [acl.roleRecord(Role.ID)],
  'ACL.BindingRuleSet': ({ acl }, { BindingRule }) => [acl.bindingRule(BindingRule.ID).result],
  'ACL.AuthMethodSet': ({ acl }, { AuthMethod }) => [acl.authMethod(AuthMethod.Name).result],
};

/** Returns the stored records that a request refers to. A missing one is null or undefined. */
export function storedRecordsOf<M extends CallName>(
  store: StateStore,
  name: M,
  request: CallRequest<M>,
): StoredRecords {
  return storedRecords[name]?.(store, request) ?? [];
}

export function withFieldLimits(handlers: Handlers, store: StateStore): Handlers {
  const limited = <M extends CallName>(name: M): Handler<M> => {
    const handler: Handler<M> = handlers[name];
    if (callKinds[name] !== 'write' || exemptCall.test(name)) return handler;
    return (request, signal) => {
      const problem = storedFieldProblem(request) === null ? null : newDataProblem(store, name, request);
      return problem === null ? handler(request, signal) : Promise.reject(new CallError(problem));
    };
  };
  return Object.fromEntries((Object.keys(handlers) as CallName[]).map((name) => [name, limited(name)])) as Handlers;
}

/** Checks the parts of a request that do not update an oversized record. */
function newDataProblem<M extends CallName>(store: StateStore, name: M, request: CallRequest<M>): string | null {
  const isOversized = oversizeTest();
  if (name === 'Txn.Apply') {
    const { Ops, ...rest } = request as CallRequest<'Txn.Apply'>;
    return storedFieldProblem({ ...rest, Ops: Ops?.filter((op) => !txnRecords(store, op).some(isOversized)) });
  }
  return storedRecordsOf(store, name, request).some(isOversized) ? null : storedFieldProblem(request);
}

/** Returns a test that measures each record once, because all checks of a request can refer to one large service. */
function oversizeTest(): (record: StoredRecords[number]) => boolean {
  const results = new Map<object, boolean>();
  return (record) => {
    if (!record) return false;
    if (!results.has(record)) results.set(record, storedFieldProblem(record) !== null);
    return results.get(record)!;
  };
}

function txnRecords(store: StateStore, { KV, Node, Service, Check }: TxnOp): StoredRecords {
  // A request with several fields in one operation gets no exemption, because only one of them is applied.
  if ([KV, Node, Service, Check].filter(Boolean).length > 1) return [];
  if (KV) return store.kvGet(KV.DirEnt.Key).result ?? [];
  if (Node) return catalogRecords(store, Node.Node.Node);
  if (Service) return catalogRecords(store, Service.Node, Service.Service.ID || Service.Service.Service);
  return Check ? catalogRecords(store, Check.Check.Node, undefined, [Check.Check]) : [];
}

function catalogRecords(
  store: StateStore,
  node: string,
  serviceId = '',
  checks: readonly CheckReference[] = [],
): StoredRecords {
  return [
    store.node(node),
    ...[serviceId, ...checks.map(({ ServiceID }) => ServiceID ?? '')].map((id) => store.nodeService(node, id)),
    ...checks.map(({ CheckID, Name }) => store.nodeCheck(node, CheckID || Name || '')),
  ];
}
