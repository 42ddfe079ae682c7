/**
 * Connections to a Docker engine, a new one for each request, over a Unix socket, TCP or TLS. The HTTP library above
 * only hears of "a socket": it would else parse the address in ways that newer Node warns of, and for TLS read files by
 * itself.
 */
import { Agent } from 'node:http';
import { connect, isIP, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { inspect } from 'node:util';
import type { EngineEndpoint, EngineTls } from './endpoint.ts';

/** Connections to the engine at a time; more requests wait for one. */
const connectionsMax = 256;
/** Idle time after which a silent TCP connection is probed, ms: a lost endpoint says nothing by itself. */
const keepAliveIdleMs = 30_000;

export class EngineAgent extends Agent {
  readonly #endpoint: EngineEndpoint;

  constructor(endpoint: EngineEndpoint) {
    super({ maxSockets: connectionsMax });
    this.#endpoint = endpoint;
  }

  /** Called by Node for each request. */
  override createConnection(): Socket {
    const endpoint = this.#endpoint;
    if (endpoint.kind === 'unix') return connect({ path: endpoint.socketPath });
    const { host, port, tls } = endpoint;
    const socket = tls === undefined ? connect({ host, port }) : secureConnection(host, port, tls);
    return socket.setKeepAlive(true, keepAliveIdleMs);
  }

  /**
   * docker-modem formats every request for a debug line, whether or not anybody reads it: without this, with all
   * connections that are open, which took most of the agent's processor time.
   */
  [inspect.custom](): string {
    return `EngineAgent(${this.#endpoint.url})`;
  }
}

function secureConnection(host: string, port: number, { ca, cert, key, verify }: EngineTls): Socket {
  const servername = isIP(host) === 0 ? host : '';
  return connectTls({ host, port, servername, ca, cert, key, rejectUnauthorized: verify });
}
