/** Makes a call as a program does. `doctor` runs this in a short-lived container that has the caller's network. */
import { lookup } from 'node:dns/promises';
import { readFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import { type Connection, lookUp, type Lookup, tryConnection } from '../probes.ts';
import { losesLargePackets } from './packet-size.ts';

/** The maximum number of a name's addresses that are dialed, and of hosts whose paths are tested. */
const addressesMax = 8;
const dnsPort = 53;

export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

export interface Attempt extends Endpoint {
  readonly result: Connection;
}

interface DialedName {
  readonly name: string;
  /** The ports to dial at the name's addresses. */
  readonly ports: readonly number[];
}

export interface ProbeRequest {
  readonly names: readonly DialedName[];
  /** Further destinations, which are dialed without a lookup. */
  readonly targets: readonly Endpoint[];
  /** The IPv4 addresses of the instances' hosts, whose paths are tested with large packets. */
  readonly hosts: readonly string[];
  /** The address of the agent's DNS server for containers. */
  readonly agentResolver: string | undefined;
  /** False if the agent's addresses lead to no instance. The agent would report a call to them as a problem. */
  readonly isRouted: boolean;
}

export interface NameResult {
  readonly name: string;
  /** The addresses from the container's resolver settings and hosts file. */
  readonly addresses: readonly string[];
  /** The response of the agent's DNS server to a direct query. */
  readonly agentLookup: Lookup | undefined;
  readonly attempts: readonly Attempt[];
}

export interface ProbeResult {
  /** The DNS servers to which outside names go, as far as `/etc/resolv.conf` tells. */
  readonly resolvers: readonly string[];
  /** Whether the permissions of `/etc/resolv.conf` deny access to the probe, which does not run as root. */
  readonly isResolvConfDenied: boolean;
  readonly names: readonly NameResult[];
  readonly targets: readonly Attempt[];
  readonly hostsWithoutLargePackets: readonly string[];
}

export async function probeCall(request: ProbeRequest): Promise<ProbeResult> {
  const hosts = request.hosts.slice(0, addressesMax);
  const [settings, names, targets, losses] = await Promise.all([
    readFile('/etc/resolv.conf', 'utf8').catch(({ code }: NodeJS.ErrnoException) =>
      code === 'EACCES' ? undefined : '',
    ),
    Promise.all(request.names.map((name) => probeName(name, request))),
    Promise.all(request.targets.map(attempt)),
    Promise.all(hosts.map(losesLargePackets)),
  ]);
  return {
    resolvers: resolversIn(settings ?? ''),
    isResolvConfDenied: settings === undefined,
    names,
    targets,
    hostsWithoutLargePackets: hosts.filter((_, index) => losses[index]),
  };
}

async function probeName({ name, ports }: DialedName, { agentResolver, isRouted }: ProbeRequest): Promise<NameResult> {
  const asked = agentResolver === undefined ? undefined : lookUp(name, { host: agentResolver, dnsPort });
  const found = await lookup(name, { all: true }).catch(() => []);
  const addresses = found.slice(0, addressesMax).map(({ address }) => address);
  const agentLookup = await asked;
  const dialed = addresses.filter((address) => isRouted || agentLookup?.addresses.includes(address) !== true);
  return { name, addresses, agentLookup, attempts: await dial(dialed, ports) };
}

export function dial(addresses: readonly string[], ports: readonly number[]): Promise<readonly Attempt[]> {
  return Promise.all(addresses.slice(0, addressesMax).flatMap((host) => ports.map((port) => attempt({ host, port }))));
}

async function attempt({ host, port }: Endpoint): Promise<Attempt> {
  return { host, port, result: await tryConnection(host, port) };
}

/** On a user-defined network, the file lists Docker's own resolver. Docker 26 and later name its servers in a comment. */
function resolversIn(settings: string): readonly string[] {
  const servers = /^# ExtServers: (.*)/m.exec(settings)?.[1] ?? settings.match(/^nameserver.*/gm)?.join(' ') ?? '';
  return servers.split(/[\s[\]()]/).filter((word) => isIP(word) !== 0 && word !== '127.0.0.11');
}
