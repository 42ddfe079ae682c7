/** The msgpack wire shapes of transactions. */
import { converted, opt, record, shapes, type Shape } from '../../codec/index.ts';
import type { HealthCheck, Node, NodeService } from '../catalog.ts';
import type { DirEntry } from '../kv.ts';
import type {
  TxnCheckOp,
  TxnError,
  TxnKVOp,
  TxnNodeOp,
  TxnOp,
  TxnReadRequest,
  TxnReadResponse,
  TxnRequest,
  TxnResponse,
  TxnResult,
  TxnServiceOp,
  TxnSessionOp,
} from '../txn.ts';
import { requestCheck, requestNode, requestService, healthCheck, node, nodeService } from './catalog.ts';
import { intentionRequest } from './connect.ts';
import { dirEntry, requestDirEntry, requestSession } from './kv-session-coordinate.ts';
import { metaOnWire, queryMetaFields, queryOptionsFields, writeFields } from './common-fields.ts';

const { int, list, nullable, str } = shapes;

/** A nil operation, which crashes Consul, is decoded as an empty operation and then rejected. */
const op: Shape<TxnOp> = record<TxnOp>({
  KV: opt(nullable(record<TxnKVOp>({ Verb: str, DirEnt: requestDirEntry }))),
  Intention: opt(nullable(intentionRequest)),
  Node: opt(nullable(record<TxnNodeOp>({ Verb: str, Node: requestNode }))),
  Service: opt(nullable(record<TxnServiceOp>({ Verb: str, Node: str, Service: requestService }))),
  Check: opt(nullable(record<TxnCheckOp>({ Verb: str, Check: requestCheck }))),
  Session: opt(
    nullable(record<TxnSessionOp>({ Verb: str, Session: requestSession as Shape<TxnSessionOp['Session']> })),
  ),
});

export const txnRequest = record<TxnRequest>({ Datacenter: str, Ops: list(op), Token: writeFields.Token });
export const txnReadRequest = record<TxnReadRequest>({ Datacenter: str, Ops: list(op), ...queryOptionsFields });

interface WireResult {
  readonly KV?: DirEntry;
  readonly Node?: Node;
  readonly Service?: NodeService;
  readonly Check?: HealthCheck;
}
const result = converted<TxnResult, WireResult>(
  record<WireResult>({
    KV: opt(nullable(dirEntry)),
    Node: opt(nullable(node)),
    Service: opt(nullable(nodeService)),
    Check: opt(nullable(healthCheck)),
  }),
  { to: (one) => one, from: (one) => one as TxnResult },
);
const responseFields = {
  Results: list(result),
  Errors: list(record<TxnError>({ OpIndex: int, What: str })),
};
export const txnResponse = record<TxnResponse>(responseFields);
export const txnReadResponse = record<TxnReadResponse>({ ...responseFields, ...queryMetaFields }, metaOnWire);
