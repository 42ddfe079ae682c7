/** Small servers that act as targets. */
import { createServer as createHttpServer, type ServerResponse } from 'node:http';
import { createSecureServer, createServer as createHttp2Server, type ServerHttp2Stream } from 'node:http2';
import { createServer, type Server, type Socket } from 'node:net';
import type { KeyPair } from '../../../helpers/certificates.ts';
import type { CheckDefinition } from './expectations.ts';
import type { TargetHost } from './target-host.ts';

export const okServer = (): Server => createHttpServer((_request, response) => response.end('ok'));

/** Calls `respond` when the first bytes of a request have arrived. */
export const rawServer = (respond: (socket: Socket) => void): Server =>
  createServer((socket) => socket.once('data', () => respond(socket)));

export const silentServer = (): Server => rawServer(() => undefined);

/** Starts a server, and returns an HTTP check of it. */
export async function httpCheckOf(host: TargetHost, server: Server, path = '/'): Promise<CheckDefinition> {
  return { HTTP: `http://127.0.0.1:${await host.listen(server)}${path}` };
}

/** The values of `grpc.health.v1.HealthCheckResponse.ServingStatus`, by the service name that selects them. */
const servingStatuses: Readonly<Record<string, number>> = { '': 1, 'shop.v1.Cart': 1, starting: 0, stopped: 2 };
/** The service name follows the message's header of 5 bytes, and the field's tag and length. */
const serviceNameOffset = 7;
const grpcNotFound = '5';

export function grpcServer(keyPair?: KeyPair): Server {
  const server: Server = keyPair === undefined ? createHttp2Server() : createSecureServer(keyPair);
  return server.on('stream', (stream: ServerHttp2Stream) => {
    const chunks: Buffer[] = [];
    stream.on('error', () => undefined).on('data', (chunk: Buffer) => chunks.push(chunk));
    stream.on('end', () => {
      if (stream.closed || stream.destroyed) return;
      const status = servingStatuses[Buffer.concat(chunks).toString('utf8', serviceNameOffset)];
      const headers = { ':status': 200, 'content-type': 'application/grpc' };
      if (status === undefined) return stream.respond({ ...headers, 'grpc-status': grpcNotFound }, { endStream: true });
      stream.respond(headers, { waitForTrailers: true });
      stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
      stream.end(Buffer.from([0, 0, 0, 0, 2, 8, status]));
    });
  });
}

/** An HTTP server whose responses the test can change or delay. */
export class ControlledServer {
  status = 200;
  #held: ServerResponse[] | undefined;
  readonly server = createHttpServer((_request, response) => {
    if (this.#held === undefined) this.#respond(response);
    else this.#held.push(response);
  });

  get heldRequests(): number {
    return this.#held?.length ?? 0;
  }

  /** Delays all responses until {@link release}. */
  hold(): void {
    this.#held = [];
  }

  release(): void {
    for (const response of this.#held ?? []) this.#respond(response);
    this.#held = undefined;
  }

  #respond(response: ServerResponse): void {
    response.writeHead(this.status).end();
  }
}
