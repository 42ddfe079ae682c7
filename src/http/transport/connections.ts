/** Who is connected, how many connections a client has, and who is to hear that one has gone. */
import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Clock, Logger } from '../../interfaces/index.ts';
import { hostPort } from '../../lib/index.ts';

/** Longer than clients keep an unused connection, so that it is they who close it. */
export const keepAliveTimeoutMs = 600_000;
/** Connections over the limit that are told so at a time; more are closed without a word. */
const refusedMax = 64;
/** How long such a connection has to ask for something, which is when it can be told (ms). */
const refusedMs = 2_000;
/** How often the log says that one client has too many connections (ms). */
const warningIntervalMs = 60_000;

interface Client {
  open: number;
  /** On the monotonic clock. */
  warnedAtMs: number;
}

/**
 * Calls back once, when the client has closed its half of the connection (few do so unless they leave) or the server
 * stops; at once when that is past.
 * @returns cancels.
 */
export type OnGone = (socket: Socket, callback: () => void) => () => void;

export class Connections {
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** Most connections from one address; 0 = no limit. A reload changes it for new ones. */
  readonly #perClientMax: () => number;
  readonly #clients = new Map<string, Client>();
  /** By {@link endOf}: a connection with TLS is another object than that below it. */
  readonly #refused = new Set<string>();
  readonly #onGoneBySocket = new Map<Socket, Set<() => void>>();
  #ended = false;

  constructor(parts: { readonly perClientMax: () => number; readonly clock: Clock; readonly logger: Logger }) {
    this.#perClientMax = parts.perClientMax;
    this.#clock = parts.clock;
    this.#logger = parts.logger;
  }

  /** Counts a connection. Those over the limit of a client are refused, or closed at once where many are. */
  take(socket: Socket): void {
    const address = addressOf(socket);
    if (address === '') return;
    let client = this.#clients.get(address);
    if (client === undefined) this.#clients.set(address, (client = { open: 0, warnedAtMs: -Infinity }));
    const max = this.#perClientMax();
    if (max > 0 && client.open >= max) return this.#refuse(socket, client, max);
    client.open++;
    socket.once('close', () => {
      if (--client.open === 0) this.#clients.delete(address);
    });
  }

  #refuse(socket: Socket, client: Client, max: number): void {
    const from = endOf(socket);
    const now = this.#clock.monotonicMs();
    if (now - client.warnedAtMs >= warningIntervalMs) {
      client.warnedAtMs = now;
      this.#logger.warn('Refused a connection of a client that has too many', { from, limit: max });
    }
    if (this.#refused.size >= refusedMax) {
      socket.destroy();
      return;
    }
    this.#refused.add(from);
    const silent = this.#clock.after(refusedMs, () => socket.destroy());
    socket.once('close', () => {
      silent.cancel();
      this.#refused.delete(from);
    });
  }

  /** Whether a connection is over the limit of its client, and open only to be told so. */
  isRefused(socket: Socket): boolean {
    return this.#refused.size > 0 && this.#refused.has(endOf(socket));
  }

  /** One listener per connection, however many requests wait on it. */
  readonly onGone: OnGone = (socket, callback) => {
    if (this.#ended || socket.destroyed || socket.readableEnded) {
      callback();
      return () => undefined;
    }
    let callbacks = this.#onGoneBySocket.get(socket);
    if (callbacks === undefined) {
      this.#onGoneBySocket.set(socket, (callbacks = new Set()));
      const tell = (): void => this.#tellGone(socket);
      socket.once('end', tell);
      socket.once('close', tell);
    }
    callbacks.add(callback);
    return () => callbacks.delete(callback);
  };

  /** Whether the server stops: answers reach nobody any more. */
  get ended(): boolean {
    return this.#ended;
  }

  /** Tells all who wait on a connection, and from now on at once, as if it had gone: the server stops. */
  end(): void {
    this.#ended = true;
    for (const socket of this.#onGoneBySocket.keys()) this.#tellGone(socket);
  }

  #tellGone(socket: Socket): void {
    const callbacks = this.#onGoneBySocket.get(socket);
    this.#onGoneBySocket.delete(socket);
    callbacks?.forEach((callback) => callback());
  }
}

/** Address of the other end, "" when it has none or is gone; IPv4 as such on a socket for both. */
export function addressOf({ remoteAddress = '' }: Socket): string {
  return remoteAddress.replace(/^::ffff:(?=\d+\.)/i, '');
}

/** Address and port of the other end, as the log names it; "" when it has none or is gone. */
export function endOf(socket: Socket): string {
  return socket.remoteAddress === undefined ? '' : hostPort(addressOf(socket), socket.remotePort ?? 0);
}

/**
 * Closes the connection in the place of an answer. While the one before is still on its way to a slow client the response
 * has no connection yet, and Node.js would forget what was asked of it.
 */
export function hangUp(response: ServerResponse): void {
  if (response.socket === null) response.once('socket', (socket: Socket) => socket.destroy());
  response.destroy();
}
