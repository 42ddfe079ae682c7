/**
 * Connects to the first address of a host that accepts, with overlapping attempts (Happy Eyeballs, RFC 8305). Node.js
 * ends each attempt when it starts the next, so it never reaches a distant host whose other address is unreachable.
 */
import { ADDRCONFIG, type LookupAddress } from 'node:dns';
import { connect, isIP, type LookupFunction, type Socket } from 'node:net';
import type { Clock, Timer } from '../../../base/interfaces/index.ts';
import { startTimeout } from '../../../base/lib/index.ts';
import { hostLookup } from '../../resolver/index.ts';

/** The time between the starts of two attempts, in ms, as RFC 8305 recommends. */
const attemptDelayMs = 250;
/** The limit of concurrent attempts, because a name can have thousands of addresses. Beyond it, the oldest one ends. */
const attemptsMax = 8;

export interface DialOptions {
  readonly host: string;
  readonly port: number;
  readonly clock: Clock;
  /** Replaces the host's resolver. It is not called for an IP address. */
  readonly lookup?: LookupFunction | undefined;
}

export interface Dial {
  /** Rejects with the first address's error if all fail. It never settles after `close`. */
  readonly connected: Promise<Socket>;
  /** Ends the attempts, or destroys the connection. */
  readonly close: () => void;
}

export function dial({ host, port, clock, lookup = hostLookup }: DialOptions): Dial {
  const sockets = new Set<Socket>();
  let timer: Timer | undefined;
  let isDialing = true;
  const discard = (socket: Socket): void => void sockets.delete(socket.destroy());
  const endAttempts = (connection?: Socket): void => {
    isDialing = false;
    timer?.cancel();
    for (const socket of sockets) if (socket !== connection) discard(socket);
  };
  const connected = new Promise<Socket>((resolve, reject) => {
    const errors: Error[] = [];
    let nextIndex = 0;
    const attemptNext = (addresses: readonly string[]): void => {
      if (!isDialing) return;
      timer?.cancel();
      if (nextIndex === addresses.length) {
        if (sockets.size === 0) reject(errors.find(Boolean));
        return;
      }
      if (sockets.size === attemptsMax) discard([...sockets][0]!);
      const index = nextIndex++;
      const socket = connect({ host: addresses[index]!, port, noDelay: true });
      sockets.add(socket);
      socket.on('error', (error) => {
        errors[index] = error;
        sockets.delete(socket);
        attemptNext(addresses);
      });
      socket.once('connect', () => {
        endAttempts(socket);
        resolve(socket);
      });
      if (nextIndex < addresses.length) timer = startTimeout(clock, attemptDelayMs, () => attemptNext(addresses));
    };
    if (isIP(host) !== 0) return attemptNext([host]);
    lookup(host, { all: true, hints: ADDRCONFIG }, (error, found) => {
      if (error === null) attemptNext(alternateFamilies(found as LookupAddress[]));
      else if (isDialing) reject(error);
    });
  });
  return { connected, close: () => endAttempts() };
}

/** Alternates between IPv4 and IPv6, starting with the resolver's first address, and removes duplicates. */
function alternateFamilies(found: readonly LookupAddress[]): readonly string[] {
  const distinct = [...new Set(found.map(({ address }) => address))];
  const preferred = distinct.filter((address) => isIP(address) === found[0]?.family);
  const others = distinct.filter((address) => isIP(address) !== found[0]?.family);
  return distinct.flatMap((_, index) => [preferred[index], others[index]]).filter((address) => address !== undefined);
}
