/** Makes the real connections and DNS queries with which `doctor` confirms what the catalog says. */
import { Resolver } from 'node:dns/promises';
import { connect, isIP } from 'node:net';
import { hostPort } from '../../lib/index.ts';
import type { Member } from '../../model/index.ts';
import { downNodeFinding, type Finding, type HostProbe, type QueryTarget } from '../../views/index.ts';
import type { ClusterNode } from './fetch-cluster.ts';

/** The time limit of a connection or query, in ms. It allows for two retransmissions of a lost SYN. */
const timeoutMs = 3_500;
/** The time limit of the first of two queries to a resolver, in ms. The second one gets twice as long. */
const dnsAttemptMs = 1_200;
/** The maximum number of connections of one kind. They are all made at once, so a run takes one timeout at most. */
export const connectionsMax = 200;
/** How long an open connection is watched, in ms. A proxy without a destination closes it within that time. */
const watchMs = 250;

/** `closed` means that the other side has closed the connection at once, without sending data. */
export type Connection = 'connected' | 'closed' | 'refused' | 'timed out' | 'unreachable' | 'no local port';

/** Opens a TCP connection and closes it without sending data. */
export function tryConnection(host: string, port: number): Promise<Connection> {
  if (!Number.isInteger(port) || port < 1 || port > 65_535) return Promise.resolve('unreachable');
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: timeoutMs });
    const finish = (result: Connection): void => {
      socket.destroy();
      resolve(result);
    };
    let isOpen = false;
    socket.on('connect', () => {
      isOpen = true;
      socket.setTimeout(watchMs);
    });
    socket.on('data', () => finish('connected'));
    socket.on('end', () => finish('closed'));
    socket.on('timeout', () => finish(isOpen ? 'connected' : 'timed out'));
    socket.on('error', ({ code }: NodeJS.ErrnoException) => finish(isOpen ? 'closed' : failureOf(code, host)));
  });
}

function failureOf(code: string | undefined, host: string): Connection {
  if (code === 'ECONNRESET') return 'closed';
  if (code === 'ECONNREFUSED') return 'refused';
  // For IPv6, this code usually means that the caller has no IPv6 address.
  return code === 'EADDRNOTAVAIL' && isIP(host) === 4 ? 'no local port' : 'unreachable';
}

/** Tells a stopped agent from a dead host: only a running host refuses a connection to the gossip port. */
export function explainDownNodes(nodes: readonly ClusterNode[], members: readonly Member[]): Promise<Finding[]> {
  const memberOf = new Map(members.map((member) => [member.Name, member]));
  const probe = async ({ Addr, Port }: Member): Promise<HostProbe | undefined> => {
    const result = await tryConnection(Addr, Port);
    if (result === 'no local port') return undefined;
    return result === 'timed out' ? 'unreachable' : result === 'closed' ? 'connected' : result;
  };
  return Promise.all(
    nodes.map(async (node, index) => {
      const services = [...new Set(node.Services.map(({ Service }) => Service))].filter((name) => name !== 'consul');
      // The gossip port of another datacenter's node is unknown, and usually closed to this host.
      const member = index < connectionsMax ? memberOf.get(node.Node) : undefined;
      return downNodeFinding(node, services, member && (await probe(member)));
    }),
  );
}

export interface Lookup {
  readonly addresses: readonly string[];
  /** `no response` also means that the agent's DNS server listens on another address. */
  readonly error?: 'NXDOMAIN' | 'SERVFAIL' | 'no address' | 'no response';
}

const lookupErrors: Readonly<Record<string, Lookup['error']>> = {
  ENOTFOUND: 'NXDOMAIN',
  ESERVFAIL: 'SERVFAIL',
  ENODATA: 'no address',
};

/** Asks the agent's DNS server for the IPv4 addresses of a name. Returns undefined if its address is unknown. */
export async function lookUp(
  name: string,
  { host, dnsPort }: Pick<QueryTarget, 'host' | 'dnsPort'>,
): Promise<Lookup | undefined> {
  const server = host === 'localhost' ? '127.0.0.1' : host.replaceAll(/^\[|\]$/g, '');
  if (dnsPort === 0 || isIP(server) === 0) return undefined;
  const resolver = new Resolver({ timeout: timeoutMs, tries: 1 });
  resolver.setServers([hostPort(server, dnsPort)]);
  try {
    return { addresses: await resolver.resolve4(name) };
  } catch (error) {
    return { addresses: [], error: lookupErrors[(error as NodeJS.ErrnoException).code ?? ''] ?? 'no response' };
  }
}

/** Returns whether a DNS server responds at an IPv4 address, even with an error. */
export async function isDnsServer(address: string): Promise<boolean> {
  const resolver = new Resolver({ timeout: dnsAttemptMs, tries: 2 });
  resolver.setServers([address]);
  // Most servers respond to this name without forwarding the query.
  return await resolver.resolve4('localhost').then(
    () => true,
    ({ code }: NodeJS.ErrnoException) => code !== 'ETIMEOUT' && code !== 'ECONNREFUSED',
  );
}
