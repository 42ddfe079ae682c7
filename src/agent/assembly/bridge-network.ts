/** Tells the checks how an agent on a bridge reaches its host. */
import type { BridgeNetwork } from '../../host/checks/index.ts';
import { detectNetworkMode, isOnBridge } from '../../host/environment/index.ts';
import type { Addresses } from '../startup/addresses.ts';

/** Returns undefined if the agent is not on a bridge. */
export function bridgeNetworkOf({ facts, nodeAddress, hostAddress }: Addresses): BridgeNetwork | undefined {
  if (!isOnBridge(detectNetworkMode(facts).mode)) return undefined;
  const container = facts.docker.state === 'found' ? facts.docker.value.container : null;
  const gateways = container?.networks.flatMap(({ gateway, gatewayV6 }) => [gateway, gatewayV6]) ?? [];
  return { hostAddresses: () => [hostAddress.current.ipv4, hostAddress.current.ipv6, nodeAddress, ...gateways] };
}
