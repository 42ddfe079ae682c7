/** A proxy in front of the Docker socket that allows only the requests that docs/guides/security.md lists. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { type Duplex, pipeline } from 'node:stream';
import { json } from 'node:stream/consumers';
import { repository } from '../../helpers/engine/images/base-images.ts';

/** Returns a pattern for each request of the manual's table. A path without a method has that of the previous one. */
function documentedRequests(): readonly RegExp[] {
  const manual = readFileSync(join(repository, 'docs/guides/security.md'), 'utf8');
  const section = manual.split(/^## /m).find((text) => text.startsWith('The Docker socket'))!;
  const cells = [...section.matchAll(/^\| (`[^|]+)\|/gm)].map(([, cell]) => cell).join();
  let method = '';
  return [...cells.matchAll(/`(?:([A-Z]+) )?(\/[^`]*)`/g)].map(([, given, path]) => {
    method = given ?? method;
    return new RegExp(`^${method} ${path!.replaceAll('ID', '[^/]+')}$`);
  });
}

export class SocketFilter {
  /** The requests that were refused. */
  readonly refused: string[] = [];
  readonly #allowed = documentedRequests();
  readonly #dockerSocket: string;
  readonly #server = createServer((incoming, response) => this.#forward(incoming, response));
  readonly #connections = new Set<Socket>();
  #firewallDriver: string | undefined;

  constructor(dockerSocket: string) {
    this.#dockerSocket = dockerSocket;
    this.#server.on('upgrade', (incoming, socket, head) => this.#tunnel(incoming, socket, head));
    this.#server.on('connection', (socket) => {
      this.#connections.add(socket.on('close', () => this.#connections.delete(socket)));
    });
  }

  async listen(path: string): Promise<void> {
    await once(this.#server.listen(path), 'listening');
  }

  /** Makes `/info` name another firewall, and ends all connections as a restart of Docker does. */
  reportFirewall(driver: string): void {
    this.#firewallDriver = driver;
    this.#disconnect();
  }

  close(): void {
    this.#server.close();
    this.#disconnect();
  }

  #disconnect(): void {
    for (const socket of this.#connections) socket.destroy();
  }

  #permits(incoming: IncomingMessage): boolean {
    const text = `${incoming.method} ${pathOf(incoming)}`;
    const isAllowed = this.#allowed.some((pattern) => pattern.test(text));
    if (!isAllowed) this.refused.push(text);
    return isAllowed;
  }

  #forward(incoming: IncomingMessage, response: ServerResponse): void {
    if (!this.#permits(incoming)) return void response.writeHead(403).end();
    const { method, url: path, headers } = incoming;
    const outgoing = request({ socketPath: this.#dockerSocket, method, path, headers, agent: false });
    outgoing.on('error', () => response.destroy());
    outgoing.on('response', (result) => {
      if (this.#firewallDriver !== undefined && pathOf(incoming) === '/info') {
        this.#sendInfo(result, response).catch(() => response.destroy());
        return;
      }
      response.writeHead(result.statusCode!, result.headers).flushHeaders();
      pipeline(result, response, () => undefined);
    });
    incoming.pipe(outgoing);
  }

  async #sendInfo(result: IncomingMessage, response: ServerResponse): Promise<void> {
    const info = { ...((await json(result)) as object), FirewallBackend: { Driver: this.#firewallDriver } };
    response.writeHead(200, { 'Content-Type': 'application/json' }).end(JSON.stringify(info));
  }

  #tunnel(incoming: IncomingMessage, socket: Duplex, head: Buffer): void {
    if (!this.#permits(incoming)) return void socket.end('HTTP/1.1 403 Forbidden\r\n\r\n');
    const headers = Object.entries(incoming.headers).map(([name, value]) => `${name}: ${String(value)}\r\n`);
    const docker = connect(this.#dockerSocket);
    docker.write(`${incoming.method} ${incoming.url} HTTP/1.1\r\n${headers.join('')}\r\n`);
    docker.write(head);
    pipeline(socket, docker, socket, () => undefined);
  }
}

/** Returns the path without the API version and the query. */
const pathOf = ({ url = '' }: IncomingMessage): string => url.replace(/^\/v[\d.]+/, '').split('?')[0]!;
