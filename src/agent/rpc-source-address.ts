/** Chooses the source address of RPC connections, so that a firewall can admit only the members' addresses. */
import type { Config } from '../base/config/index.ts';
import { ipFamily, isLoopback, isUnspecified } from '../base/lib/index.ts';
import type { RpcServerAddress } from '../cluster/rpc/index.ts';

/** Returns the bind address, or undefined if the agent binds all addresses or that address cannot reach the server. */
export function rpcSourceAddress(
  { addresses, datacenter }: Pick<Config, 'datacenter'> & { addresses: Pick<Config['addresses'], 'bind' | 'serfWan'> },
  to: Pick<RpcServerAddress, 'address' | 'datacenter'>,
): string | undefined {
  // The WAN pool may use another interface, and only that one is known to reach other datacenters.
  const source = to.datacenter === datacenter ? addresses.bind : addresses.serfWan;
  if (isUnspecified(source) || ipFamily(source) !== ipFamily(to.address)) return undefined;
  return isLoopback(source) === isLoopback(to.address) ? source : undefined;
}
