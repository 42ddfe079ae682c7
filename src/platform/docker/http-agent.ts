/**
 * An HTTP agent that opens a new connection to the Docker engine for each request, over a Unix socket, TCP or TLS.
 *
 * With this agent, docker-modem does not have to handle TCP addresses and is always given a socket path. For a TCP
 * address, docker-modem would read the TLS files itself and call URL APIs that newer Node.js versions warn about.
 */
import { Agent, type ClientRequest, type IncomingMessage } from 'node:http';
import { connect, isIP, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { inspect } from 'node:util';
import type { EngineEndpoint, EngineTls } from './endpoint-resolution.ts';

/** The limit of concurrent connections. Further requests are queued. */
const connectionsMax = 256;
/**
 * The idle time before TCP keep-alive probes start, in ms. Without the probes, the agent would not notice that a remote
 * engine has become unreachable.
 */
const keepAliveIdleMs = 30_000;

/** The method of `Agent` that Node's type definitions omit. */
interface RequestQueue {
  addRequest(request: ClientRequest, options: unknown): void;
}

export class DockerHttpAgent extends Agent {
  readonly #endpoint: EngineEndpoint;

  constructor(endpoint: EngineEndpoint) {
    super({ maxSockets: connectionsMax });
    this.#endpoint = endpoint;
  }

  /**
   * Hides the `Location` header from docker-modem, so that a redirect is an error like any other unexpected status.
   * docker-modem would follow the redirect without this agent and without an error handler, which ends the process.
   * dockerd redirects every path that is not canonical, for example if the container name is `/web` or `..`.
   */
  addRequest(request: ClientRequest, options: unknown): void {
    request.prependListener('response', (response: IncomingMessage) => delete response.headers.location);
    (Agent.prototype as unknown as RequestQueue).addRequest.call(this, request, options);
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
   * Keeps `util.inspect` cheap by returning a short description. docker-modem inspects this object on every request,
   * even if debugging is off. The default output formats all open connections, which can take most of the agent's CPU
   * time.
   */
  [inspect.custom](): string {
    return `DockerHttpAgent(${this.#endpoint.url})`;
  }
}

function secureConnection(host: string, port: number, { ca, cert, key, verify }: EngineTls): Socket {
  const servername = isIP(host) === 0 ? host : '';
  return connectTls({ host, port, servername, ca, cert, key, rejectUnauthorized: verify });
}
