/** The handlers of the RPC port (8300), which are passed to `createRpcServer` and `serveSnapshot`. */
import type { RpcHandler, SnapshotHandler } from '../rpc/index.ts';

export interface ServerRpc {
  /** Handles `serverMethods` on connections whose first byte is 0 or 4. */
  readonly handler: RpcHandler;
  /** Handles `insecureMethods` on connections whose first byte is 7. */
  readonly insecureHandler: RpcHandler;
  /** Handles `serveSnapshot` on connections whose first byte is 5. */
  readonly snapshotHandler: SnapshotHandler;
}
