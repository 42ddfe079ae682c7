/** A client of a test agent's server port. */
import { SystemClock } from '../../../src/node/system-clock.ts';
import { TcpNetwork } from '../../../src/node/tcp-network.ts';
import { createRpcClient, createRpcDialer, type MethodTable, RpcPool } from '../../../src/rpc/index.ts';
import { serverMethods } from '../../../src/server/index.ts';
import type { TestAgent } from '../../helpers/test-agent.ts';

export interface TestRpc {
  /** Fields that `request` omits have their zero value. */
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
