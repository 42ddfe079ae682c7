/** Finds the containers whose resolver was meant to be the agent, at a bridge address where no DNS server responds. */
import { parseRoutes } from '../../host/environment/index.ts';
import { defaultBridges } from '../../host/host-model/index.ts';
import type { DockerEngine, NetworkInspect } from '../../base/interfaces/index.ts';
import { cidrContains, inNetwork, ipFamily, parseIp } from '../../base/lib/index.ts';
import { belongsToEcsTask, ecsAdvice } from '../../base/model/index.ts';
import { type Finding, formatList } from '../../views/index.ts';
import { dnsPort } from './probe/call-probe.ts';
import type { ProbeSystem } from './probe/system.ts';
import { listCallers, listNetworks, type LocalContainer, resolversOf } from './trace/callers.ts';

/** The resolver in the manual's examples, which is wrong on a host whose default bridge has another address. */
const usualResolver = '172.17.0.1';
/** The time limit for reading the containers, in ms. `doctor` reports a slower daemon by itself. */
const timeoutMs = 10_000;

export type DeadResolver = Pick<Finding, 'cause' | 'remedy'>;

interface ResolverUsers {
  readonly containers: readonly LocalContainer[];
  readonly networks: readonly NetworkInspect[];
  /** The resolvers of the command's own container. Only they show the setting `dns` of `daemon.json`. */
  readonly ownResolvers: readonly string[];
}

/** The command must run in the network namespace of the engine. */
export async function findDeadResolversOf(
  system: ProbeSystem,
  engine: DockerEngine,
  ownResolvers: readonly string[],
): Promise<readonly DeadResolver[]> {
  const signal = AbortSignal.timeout(timeoutMs);
  const networks = await listNetworks(engine, signal);
  const containers = await listCallers(engine, networks, signal).catch(() => []);
  return findDeadResolvers(system, { containers, networks, ownResolvers });
}

export async function findDeadResolvers(
  system: ProbeSystem,
  { containers, networks, ownResolvers }: ResolverUsers,
): Promise<readonly DeadResolver[]> {
  const interfaces = system.interfaces();
  const routeTable = (await system.readFile('/proc/net/route')) ?? '';
  const bridges = networks.filter(({ Driver }) => Driver === 'bridge');
  const gateways = bridges.flatMap(({ IPAM }) => IPAM?.Config?.flatMap(({ Gateway }) => Gateway ?? []) ?? []);
  const bridgeAddress = defaultBridges.flatMap((bridge) => interfaces.filter(({ name }) => name === bridge))[0]
    ?.address;

  const examine = async (address: string): Promise<readonly DeadResolver[]> => {
    // The agent reports it if its own server fails.
    if (address === bridgeAddress) return [];
    if (subnetOf(address, bridges) === undefined && hasSpecificRoute(address, routeTable)) return [];
    const names = containers.filter((it) => resolversOf(it).includes(address)).map(({ name }) => name);
    if (names.length === 0 && !ownResolvers.includes(address)) return [];
    // Most servers respond to this name without forwarding the query.
    if ((await system.query('localhost', { host: address, port: dnsPort })).error !== 'no response') return [];
    const users = names.length > 0 ? formatList(names) : 'this container';
    const device = interfaces.find((own) => own.address === address)?.name;
    const state =
      device === undefined ? 'This host does not have that address' : `That address belongs to the interface ${device}`;
    return [
      {
        cause: `The resolver of ${users} is ${address}. ${state}, and no DNS server responds there.`,
        remedy: remedyFor(address, bridgeAddress, bridges, names),
      },
    ];
  };
  const candidates = new Set([usualResolver, ...gateways.filter((address) => ipFamily(address) === 4)]);
  return (await Promise.all([...candidates].map(examine))).flat();
}

/** A LAN or VPN that uses Docker's range is the usual reason to move the default bridge. Its router may be the resolver. */
function hasSpecificRoute(address: string, routeTable: string): boolean {
  // A VPN client may replace the default route with two routes of the prefix length 1.
  const routes = parseRoutes(routeTable).filter(({ destination }) => destination.prefixLength > 1);
  return routes.some(({ destination }) => cidrContains(destination, parseIp(address)!));
}

/** Returns the subnet that contains the address, if one of the networks has it. */
function subnetOf(address: string, networks: readonly NetworkInspect[]): string | undefined {
  return networks.flatMap(({ IPAM }) => IPAM?.Config ?? []).find(({ Subnet = '' }) => inNetwork(address, Subnet))
    ?.Subnet;
}

function remedyFor(
  address: string,
  bridgeAddress: string | undefined,
  bridges: readonly NetworkInspect[],
  users: readonly string[],
): string {
  if (bridgeAddress !== undefined) {
    const change = users.some((name) => belongsToEcsTask({ name }))
      ? `"dnsServers", and ${ecsAdvice.deployRevision}`
      : '"dns" in Compose or daemon.json, or for "--dns", and recreate the containers';
    return `With -container-dns, the agent listens on ${bridgeAddress}, the address of the default bridge. Use that one for ${change}.`;
  }
  const defaultNetwork = bridges.filter(({ Name }) => Name === 'bridge');
  const subnet = subnetOf(address, defaultNetwork);
  return subnet === undefined
    ? 'The default bridge (docker0) has no address. Restart Docker, and then give the containers the address that "ip address show docker0" prints.'
    : `The default bridge has lost its address. Restart Docker, or run "ip address add ${address}/${subnet.split('/')[1]} dev docker0" on the host. Keep network managers from configuring docker0.`;
}
