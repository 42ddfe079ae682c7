/** The handlers of the RPC port (8300), which are passed to `createRpcServer` and `serveSnapshot`. */
import type { RpcHandler, SnapshotHandler } from '../rpc/index.ts';

export interface ServerRpc {
  /** Handles `serverMethods` (protocol selectors 0 and 4). */
  readonly handler: RpcHandler;
  /** Handles `insecureMethods` (protocol selector 7). */
  readonly insecureHandler: RpcHandler;
  /** Handles `serveSnapshot` (protocol selector 5). */
  readonly snapshotHandler: SnapshotHandler;
}
