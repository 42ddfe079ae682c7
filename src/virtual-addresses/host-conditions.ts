/** Derives the rules that depend on the host's networks, and reports the conditions that limit virtual addresses. */
import type { ContainerNetworks } from '../environment/index.ts';
import type { ProblemReporter } from '../interfaces/index.ts';
import { type Cidr, cidrContains } from '../lib/index.ts';
import { cidrText, type HostRules } from './ruleset.ts';

/** A route with a shorter prefix replaces the default route, as those of a VPN do. It names no real network. */
const networkPrefixMin = 8;
/** An engine that is starting needs up to this long to respond, in ms. */
const unknownNetworkGraceMs = 30_000;

/** Raises or clears one of the conditions under which virtual addresses work only in part. */
export function reportLimit(
  problems: ProblemReporter,
  subject: 'range' | 'networks' | 'userland-proxy' | 'max_names',
  report: { readonly cause: string; readonly remedy: string; readonly graceMs?: number } | false,
): void {
  if (report === false) problems.clear('virtual_addresses_limited', subject);
  else problems.raise({ code: 'virtual_addresses_limited', subject, ...report });
}

/** @param allowed the interfaces that were allowed so far. They stay allowed while the engine does not respond. */
export async function hostRulesOf(
  {
    range,
    networks,
    problems,
  }: { readonly range: Cidr; readonly networks: ContainerNetworks; readonly problems: ProblemReporter },
  allowed: readonly string[],
): Promise<HostRules> {
  const bridges = await networks.inspectedBridges();
  const overlapping = networks.routes.filter(({ destination }) => {
    const overlaps = cidrContains(range, destination.network) || cidrContains(destination, range.network);
    return overlaps && destination.prefixLength >= networkPrefixMin;
  });
  const routes = overlapping.map(({ destination, device }) => `${cidrText(destination)} on ${device}`).join(', ');
  reportLimit(
    problems,
    'range',
    routes !== '' && {
      cause: `The range ${cidrText(range)} overlaps the route to ${routes}. New names get no address there.`,
      remedy: 'Set virtual_addresses.range to a network that this host does not use, and restart the agent.',
    },
  );
  const unknown = bridges.filter(({ name, isInternal }) => isInternal === undefined && !allowed.includes(name));
  reportLimit(
    problems,
    'networks',
    unknown.length > 0 && {
      cause: `Docker has not told whether the network of ${unknown.map(({ name }) => name).join(', ')} is internal, so its containers cannot use virtual addresses.`,
      remedy: 'Let the agent inspect Docker networks, or list the interface in container_interfaces.',
      graceMs: unknownNetworkGraceMs,
    },
  );
  return {
    range,
    realNetworks: overlapping.map(({ destination }) => destination),
    interfaces: bridges
      .filter((bridge) => bridge.isInternal !== true && !unknown.includes(bridge))
      .map(({ name }) => name),
  };
}
