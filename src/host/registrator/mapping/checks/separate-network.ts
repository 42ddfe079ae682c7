/** Explains a check that an agent on one bridge sends to a container on another, which Docker normally blocks. */
import { quoteForPasting } from '../../../../base/lib/index.ts';
import { type ContainerFacts, isInEcsTask } from '../../container/container-facts.ts';
import type { Settings } from '../option-validation.ts';
import { networkNamesOf } from '../addresses/network-selection.ts';

/** @param network The network of the address that the check connects to. */
export function separateNetworkNote(facts: ContainerFacts, network: string, { engine }: Settings): string | undefined {
  const { ownNetworks = [] } = engine;
  const isBridge = network === 'bridge' || facts.networks?.get(network)?.Driver === 'bridge';
  if (!isBridge || ownNetworks.length === 0 || ownNetworks.includes(network)) return undefined;
  const shared = networkNamesOf(facts.owner ?? facts.inspect).find((name) => ownNetworks.includes(name));
  const option =
    shared === undefined ? `--network ${quoteForPasting(ownNetworks[0]!)}` : `the label SERVICE_NETWORK=${shared}`;
  const advice = isInEcsTask(facts.inspect)
    ? "run the agent on that network or on the host's"
    : `recreate the container with ${option}`;
  return `the agent is not attached to the network "${network}", so its checks may not reach the container; ${advice}`;
}
