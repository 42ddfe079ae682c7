/** The RPC protocols that clients and servers use on port 8300. */
export {
  connectionsPerClientMaxDefault,
  handshakeTimeoutMsDefault,
  RpcAcceptor,
  type RpcAcceptorOptions,
  type RpcProtocolHandlers,
} from './acceptor.ts';
export {
  type CallOptions,
  callOnce,
  callTimeoutMs,
  callTimeoutMsDefault,
  createRpcClient,
  type RpcClient,
} from './client.ts';
export { createRpcDialer, type RpcDial, type RpcDialerOptions, type RpcServerAddress } from './dial.ts';
export type { Method, MethodTable } from './message.ts';
export {
  idleConnectionMsOfClient,
  idleConnectionMsOfServer,
  idleStreamsMaxOfClient,
  idleStreamsMaxOfServer,
  RpcPool,
  type RpcPoolOptions,
} from './pool.ts';
export {
  rpcErrorKindOf,
  mayRetry,
  originalErrorText,
  RpcError,
  type RpcErrorKind,
  rpcHoldTimeoutMs,
  rpcRetryPauseMsMax,
} from './rpc-error.ts';
export { type Selector, selectors } from './protocol-selector.ts';
export { createRpcServer, type RpcContext, type RpcHandler, type RpcServer } from './server.ts';
export {
  type Archive,
  requestSnapshot,
  serveSnapshot,
  type SnapshotHandler,
  snapshotOps,
  type SnapshotReply,
  type SnapshotRequest,
} from './snapshot.ts';
export { YamuxError, type YamuxOptions, YamuxSession } from './yamux.ts';
export {
  type AnyCallName,
  type AnyCallReply,
  type AnyCallRequest,
  type CallServerOptions,
  type PartialReplyOptions,
  type CallServer,
  type InsecureCallName,
  type ServersCallName,
  type ServersCaller,
  toCallServer,
  insecureMethods,
  serverMethods,
} from './server-methods.ts';
export { withSlowCallProbe, pingTimeoutMs, isBlockingRequest } from './slow-call-probe.ts';
export { callKinds } from './call-kinds.ts';
export { RateLimit, type RpcLimits } from './rate-limit.ts';
