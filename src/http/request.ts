/** A request as handlers see it: routed, with its query decoded; the body is read only when a handler asks for it. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Clock } from '../interfaces/index.ts';
import { type ByteString, byteStringToUtf8, type SharedBudget } from '../lib/index.ts';
import type { Query } from './query-string.ts';
import type { BodyLimit } from './transport/body-limits.ts';
import { addressOf, type OnGone } from './transport/connections.ts';
import { readBody } from './transport/read-body.ts';

/** Why a wait for a client ended: it has gone, or has closed its half of the connection, or the server stops. */
export class ClientGone extends Error {
  constructor() {
    super('the client has gone or the HTTP server stops');
    this.name = 'ClientGone';
  }
}

/** A request and its answer as Node.js has them. */
export interface HttpMessages {
  readonly incoming: IncomingMessage;
  readonly response: ServerResponse;
  /** Kept, because a request whose body was given up has lost its own. */
  readonly socket: Socket;
  /** As the client wrote it. */
  readonly method: string;
}

/** What requests need of the agent and of the server. */
export interface RequestContext {
  readonly clock: Clock;
  readonly onGone: OnGone;
  /** The agent's own token, for requests that bring none. */
  readonly defaultToken: () => string;
  /** The limit of the route. */
  readonly bodyLimit: () => BodyLimit;
  readonly unfinishedBodies: SharedBudget;
}

export class ApiRequest {
  readonly #messages: HttpMessages;
  readonly #context: RequestContext;
  /** Decoded path, bytes. */
  readonly path: ByteString;
  /** What follows the endpoint's prefix, bytes; "" for exact paths. */
  readonly suffix: ByteString;
  readonly query: Query;
  readonly pretty: boolean;
  /** How long its client has been kept waiting before it came here, as somebody else's question was to answer it, too. */
  readonly waitedMs: number;
  #signal: AbortSignal | null = null;

  constructor(
    messages: HttpMessages,
    parts: Pick<ApiRequest, 'path' | 'suffix' | 'query' | 'pretty' | 'waitedMs'>,
    context: RequestContext,
  ) {
    this.#messages = messages;
    this.#context = context;
    this.path = parts.path;
    this.suffix = parts.suffix;
    this.query = parts.query;
    this.pretty = parts.pretty;
    this.waitedMs = parts.waitedMs;
  }

  get method(): string {
    return this.#messages.method;
  }

  /** By which a long body is made in turns. */
  get clock(): Clock {
    return this.#context.clock;
  }

  /** What follows the endpoint's prefix as text: a service or node name, an ID. */
  get name(): string {
    return byteStringToUtf8(this.suffix);
  }

  /** @param name in lower case. "" when it is not there. */
  header(name: Lowercase<string>): string {
    const value = this.#messages.incoming.headers[name];
    return Array.isArray(value) ? value.join(', ') : (value ?? '');
  }

  /** Address of the other end of the connection, "" when it has none or is gone. */
  get remoteAddress(): string {
    return addressOf(this.#messages.socket);
  }

  /** Bytes announced by Content-Length, null when the body is chunked or there is none. */
  get contentLength(): number | null {
    const length = this.#messages.incoming.headers['content-length'];
    return length === undefined ? null : Number(length);
  }

  /** ACL token of the request, else the agent's default; "" when none. */
  get token(): string {
    return this.ownToken || this.#context.defaultToken();
  }

  /** The token that came with the request, "" when none. */
  get ownToken(): string {
    const given = this.query.get('token') || this.header('x-consul-token');
    if (given !== '') return given;
    const authorization = this.header('authorization');
    if (authorization === '') return '';
    const [scheme = '', value = ''] = authorization.trim().split(/\s+/);
    return scheme.toLowerCase() === 'bearer' ? value : '';
  }

  /** Whether the client has gone before its answer. */
  get abandoned(): boolean {
    // Of a pipeline only the response whose turn it is learns of the end itself.
    return this.#messages.response.destroyed || this.#messages.socket.destroyed;
  }

  /** Aborted with {@link ClientGone} when the client goes away before its answer, or the server stops. */
  get signal(): AbortSignal {
    if (this.#signal === null) {
      const controller = new AbortController();
      const abort = (): void => controller.abort(new ClientGone());
      if (this.abandoned) abort();
      const forget = this.#context.onGone(this.#messages.socket, abort);
      this.#messages.response.once('close', () => {
        forget();
        if (!this.#messages.response.writableFinished) abort();
      });
      this.#signal = controller.signal;
    }
    return this.#signal;
  }

  /** The body piece by piece, for who can take any size. */
  get pieces(): AsyncIterable<Uint8Array> {
    // Who gives up half-way still has to answer, and the connection would go with the rest of the body.
    return { [Symbol.asyncIterator]: () => this.#messages.incoming.iterator({ destroyOnReturn: false }) };
  }

  /**
   * Reads the whole body.
   * @throws HttpError 413 beyond the limits of the route, 429 if too many bodies are unfinished.
   */
  async body(): Promise<Uint8Array> {
    const { bodyLimit, unfinishedBodies } = this.#context;
    const source = { incoming: this.#messages.incoming, contentLength: this.contentLength, client: this.remoteAddress };
    const body = await readBody(source, bodyLimit(), unfinishedBodies);
    if (body === null) throw new ClientGone();
    return body;
  }
}
