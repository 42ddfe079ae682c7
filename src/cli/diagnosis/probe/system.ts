/** The sockets and files that diagnosis uses, and their implementation on Node.js. */
import { createSocket } from 'node:dgram';
import { lookup, Resolver } from 'node:dns/promises';
import { readFile } from 'node:fs/promises';
import { connect, isIP } from 'node:net';
import type { Clock, Timer } from '../../../base/interfaces/index.ts';
import { hostPort, portMax, startTimeout } from '../../../base/lib/index.ts';
import type { InterfaceAddress } from '../../../base/model/index.ts';
import { interfacesOnRoutes } from '../../../platform/net/no-carrier-interfaces.ts';
import { SystemClock } from '../../../platform/system-clock.ts';

/** The time limit of a connection, in ms. It allows for two retransmissions of a lost SYN. */
const timeoutMs = 3_500;
/** The time limit of the first of two queries to a resolver, in ms. The second one gets twice as long. */
const dnsAttemptMs = 1_200;
/** How long an open connection is watched, in ms. A proxy without a destination closes it within that time. */
const watchMs = 250;
/** The wait for the refusal of a datagram, in ms. It is longer than a round trip between continents. */
const datagramWaitMs = 600;
/** The maximum number of connections of one kind. They are all made at once, so their timeouts do not add up. */
export const connectionsMax = 200;

/** Marks a greeting as an error message, if the server then closes the connection. */
const errorWords = /^-ERR|\b(?:denied|blocked|refused|rejected|not allowed)\b|too many|exceeded/i;

export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

/** `closed` means that the other side has closed the connection at once, with no data or with an error message. */
export type Connection = 'connected' | 'closed' | 'refused' | 'timed out' | 'unreachable' | 'no local port';

export interface Attempt extends Endpoint {
  readonly result: Connection;
  /** The local address of a connection that was opened. */
  readonly source?: string | undefined;
  /** After a failure, the source port of a repetition that has failed too, and that the hosts have recorded. */
  readonly recordedPort?: number;
  /** The first text that the server has sent unasked. */
  readonly greeting?: string | undefined;
}

export interface Lookup {
  readonly addresses: readonly string[];
  /** `temporary failure` is how the system's resolver reports both SERVFAIL and silence. */
  readonly error?: 'NXDOMAIN' | 'SERVFAIL' | 'no address' | 'no response' | 'temporary failure';
}

export interface ProbeSystem {
  readonly clock: Clock;
  /** Resolves a name as a program does, with the hosts file and the resolver settings. */
  resolve(name: string): Promise<Lookup>;
  /** Asks a DNS server for IPv4 addresses. The default is the system's own. */
  query(name: string, server?: Endpoint): Promise<Lookup>;
  /** Opens a TCP connection and closes it without sending data. A source port that is in use gives `no local port`. */
  connect(endpoint: Endpoint, sourcePort?: number): Promise<Attempt>;
  isDatagramRefused(endpoint: Endpoint, bytes: number): Promise<boolean>;
  /** Returns "" for a missing file, and undefined if its permissions deny access. */
  readFile(path: string): Promise<string | undefined>;
  interfaces(): readonly InterfaceAddress[];
}

const lookupErrors: Readonly<Record<string, Lookup['error']>> = {
  ENOTFOUND: 'NXDOMAIN',
  EBADNAME: 'NXDOMAIN',
  ENODATA: 'no address',
  ETIMEOUT: 'no response',
  ECONNREFUSED: 'no response',
  EAI_AGAIN: 'temporary failure',
};

const lookupOf = (found: Promise<readonly string[]>): Promise<Lookup> =>
  found.then(
    (addresses) => ({ addresses }),
    ({ code = '' }: NodeJS.ErrnoException) => ({ addresses: [], error: lookupErrors[code] ?? 'SERVFAIL' }),
  );

export const nodeSystem: ProbeSystem = {
  clock: new SystemClock(),
  resolve: (name) => lookupOf(lookup(name, { all: true }).then((found) => found.map(({ address }) => address))),
  query(name, server) {
    const resolver = new Resolver({ timeout: dnsAttemptMs, tries: 2 });
    if (server !== undefined) resolver.setServers([hostPort(server.host, server.port)]);
    return lookupOf(resolver.resolve4(name));
  },
  connect: tryConnection,
  isDatagramRefused,
  readFile: (path) =>
    readFile(path, 'utf8').catch(({ code }: NodeJS.ErrnoException) => (code === 'EACCES' ? undefined : '')),
  interfaces: interfacesOnRoutes,
};

function tryConnection({ host, port }: Endpoint, localPort?: number): Promise<Attempt> {
  if (!Number.isInteger(port) || port < 1 || port > portMax)
    return Promise.resolve({ host, port, result: 'unreachable' });
  return new Promise((resolve) => {
    const socket = connect({ host, port, ...(localPort !== undefined && { localPort }) });
    let source: string | undefined;
    let greeting: string | undefined;
    let timer: Timer | undefined;
    const finish = (result: Connection): void => {
      timer?.cancel();
      socket.destroy();
      resolve({ host, port, result, source, greeting });
    };
    // After a stall of this process, the socket's own timeout would fire before the server's response is read.
    const finishAfter = (delayMs: number, result: Connection): void => {
      timer?.cancel();
      timer = startTimeout(nodeSystem.clock, delayMs, () => finish(result));
    };
    finishAfter(timeoutMs, 'timed out');
    socket.on('connect', () => {
      source = socket.localAddress ?? '';
      finishAfter(watchMs, 'connected');
    });
    // A binary protocol such as MySQL's has its text after a header.
    socket.on('data', (data) => {
      const isFirst = socket.bytesRead === data.length;
      if (isFirst) greeting = /[ -~]{4,160}/.exec(data.toString('latin1'))?.[0];
      if (!isFirst || !errorWords.test(greeting ?? '')) finish('connected');
      else finishAfter(watchMs, 'connected');
    });
    socket.on('end', () => finish('closed'));
    socket.on('error', ({ code }: NodeJS.ErrnoException) =>
      finish(source === undefined ? failureOf(code, host) : 'closed'),
    );
  });
}

function failureOf(code: string | undefined, host: string): Connection {
  if (code === 'ECONNRESET') return 'closed';
  if (code === 'ECONNREFUSED') return 'refused';
  if (code === 'EADDRINUSE') return 'no local port';
  // For IPv6, this code usually means that the caller has no IPv6 address.
  return code === 'EADDRNOTAVAIL' && isIP(host) === 4 ? 'no local port' : 'unreachable';
}

function isDatagramRefused({ host, port }: Endpoint, bytes: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createSocket('udp4');
    const finish = (result: boolean): void => {
      timer.cancel();
      socket.close();
      resolve(result);
    };
    const timer = startTimeout(nodeSystem.clock, datagramWaitMs, () => finish(false));
    socket.on('error', ({ code }: NodeJS.ErrnoException) => finish(code === 'ECONNREFUSED'));
    // Only a connected socket learns of the refusal.
    socket.on('connect', () => socket.send(Buffer.alloc(bytes)));
    socket.connect(port, host);
  });
}
