/** A client of a test agent's server port. */
import { TcpNetwork } from '../../../src/platform/net/tcp-network.ts';
import { SystemClock } from '../../../src/platform/system-clock.ts';
import { createRpcClient, createRpcDialer, type MethodTable, RpcPool } from '../../../src/cluster/rpc/index.ts';
import { serverMethods } from '../../../src/cluster/rpc/server-methods.ts';
import type { TestAgent } from '../../helpers/agents/test-agent.ts';

export interface TestRpc {
  /** Calls an RPC method. Fields that `request` omits are sent with their zero value. */
  call(method: string, request: object): Promise<unknown>;
  close(): void;
}

export function connectRpc(agent: TestAgent): TestRpc {
  const clock = new SystemClock();
  const pool = new RpcPool({ clock, dial: createRpcDialer({ network: new TcpNetwork(), tls: null }) });
  const client = createRpcClient<MethodTable>({ pool, shapes: serverMethods, clock });
  const server = { name: 'server', datacenter: 'dc1', address: '127.0.0.1', port: agent.ports.server };
  return {
    call: (method, request) => client.call(server, method, { Datacenter: 'dc1', ...request } as never),
    close: () => pool.close(),
  };
}
