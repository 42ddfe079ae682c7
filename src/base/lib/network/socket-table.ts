/** Finds the listening sockets in the kernel's tables of one network namespace. */
import { formatIpBytes, unmappedAddress } from './ip.ts';

export const socketTablePaths: readonly string[] = ['tcp', 'tcp6', 'udp', 'udp6'].map((name) => `/proc/net/${name}`);

/** The maximum number of listeners in a result, which must fit into one gossip packet. */
const listenersMax = 8;
/** Docker's resolver listens on this address in each container of a user-defined network. */
export const dockerResolver = '127.0.0.11';
/** Matches a TCP socket in the state LISTEN (0A) or an unconnected UDP socket (07), with its address and queue in hexadecimal. */
const listening = /^ *\d+: ([\dA-F]{8}|[\dA-F]{32}):([\dA-F]{4}) 0+:0000 0([7A]) (?:[\dA-F]{8}:([\dA-F]{8}))?/gm;

/** Matches a TCP listener's port and the length of its accept queue. */
const queueLength = /:([\dA-F]{4}) 0+:0000 0A [\dA-F]{8}:([\dA-F]{8})/g;
/** Matches the ports of a connection in the state ESTABLISHED (01) or CLOSE_WAIT (08). It has no inode until it is accepted. */
const unaccepted = /:([\dA-F]{4}) [\dA-F]+:([\dA-F]{4}) 0[18](?: +\S+){5} 0 /g;
/** The maximum number of waiting connections in a result, which must fit into one gossip packet. */
const waitingPortsMax = 32;
/** An agent reuses what it has read for `doctor` for this long, in ms. */
export const diagnosisReuseMs = 2_000;

export interface Listener {
  readonly address: string;
  readonly port: number;
  readonly protocol: 'tcp' | 'udp';
  /** Set if connections wait in the accept queue of a TCP listener. */
  readonly hasQueue?: true;
}

export interface ListeningSockets {
  /** Those on the service's port come first. */
  readonly listeners: readonly Listener[];
  /** The length of the port's accept queue. It is absent if that is empty, or if the agent does not report it. */
  readonly waiting?: number;
  /** The lowest source ports in that queue. They tell whether two results show the same connections. */
  readonly waitingPorts?: readonly number[];
  /** Why the sockets cannot be read, or "". */
  readonly error: string;
}

export const unreadSockets = (error: string): ListeningSockets => ({ listeners: [], error });

export function listenersIn(tables: string): readonly Listener[] {
  const found = new Map<string, Listener>();
  for (const [, hexAddress, hexPort, state, queue = '0'] of tables.matchAll(listening)) {
    // The kernel prints each group of four bytes in little-endian order.
    const address = unmappedAddress(formatIpBytes(Buffer.from(hexAddress!, 'hex').swap32()));
    const listener = { address, port: Number.parseInt(hexPort!, 16), protocol: state === 'A' ? 'tcp' : 'udp' } as const;
    if (address === dockerResolver) continue;
    const key = JSON.stringify(listener);
    const hasQueue = state === 'A' && Number.parseInt(queue, 16) > 0;
    if (hasQueue || !found.has(key)) found.set(key, { ...listener, ...(hasQueue && { hasQueue }) });
  }
  return [...found.values()];
}

/** Returns the listeners on `port` first, and then the other TCP listeners. */
export function parseSocketTables(tables: string, port: number): ListeningSockets {
  if (!tables.includes('local_address')) return unreadSockets('the socket tables are not available');
  const listeners = listenersIn(tables)
    .filter((each) => each.protocol === 'tcp' || each.port === port)
    .map((each) => ({ address: each.address, port: each.port, protocol: each.protocol }))
    .sort((a, b) => Number(b.port === port) - Number(a.port === port));
  const valuesAtPort = (pattern: RegExp): number[] =>
    [...tables.matchAll(pattern)].flatMap(([, own, value]) =>
      Number.parseInt(own!, 16) === port ? Number.parseInt(value!, 16) : [],
    );
  const waiting = valuesAtPort(queueLength).reduce((sum, length) => sum + length, 0);
  const waitingPorts = valuesAtPort(unaccepted)
    .sort((a, b) => a - b)
    .slice(0, waitingPortsMax);
  return { listeners: listeners.slice(0, listenersMax), ...(waiting > 0 && { waiting, waitingPorts }), error: '' };
}
