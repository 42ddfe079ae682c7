/**
 * Writes responses. It adds the headers common to all endpoints, compresses bodies, handles streams, and batches the
 * writes of one event loop iteration.
 */
import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { pipeline, Readable } from 'node:stream';
import { type Clock, type Logger, type Metrics, pacer } from '../interfaces/index.ts';
import type { Endpoint } from './endpoint.ts';
import type { Exchange } from './exchange.ts';
import type { HttpOptions } from './options.ts';
import { type Answer, type Body, bytesAtOnceMax, type Header, headerValue, type Sink } from './response.ts';
import { endOf, hangUp, type OnGone } from './transport/connections.ts';
import { answerLast } from './transport/lingering-close.ts';
import { SlowReaders } from './transport/slow-readers.ts';

/** The unsent bytes of a stream above which further lines are dropped. */
const streamBacklogBytesMax = 1024 * 1024;
/** Shorter responses are not watched: Node.js stops reading requests when this many bytes are unsent. */
const watchedBytesMin = 16 * 1024;

export class ReplyWriter {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #metrics: Metrics;
  readonly #onGone: OnGone;
  readonly #slowReaders: SlowReaders;
  #common: readonly Header[];
  #outbox: (() => void)[] = [];

  constructor(parts: {
    readonly options: HttpOptions;
    readonly clock: Clock;
    readonly logger: Logger;
    readonly metrics: Metrics;
    readonly onGone: OnGone;
  }) {
    this.#clock = parts.clock;
    this.#logger = parts.logger;
    this.#metrics = parts.metrics;
    this.#onGone = parts.onGone;
    this.#slowReaders = new SlowReaders(parts);
    this.#common = commonHeaders(parts.options);
  }

  /** The headers of every endpoint response. */
  get common(): readonly Header[] {
    return this.#common;
  }

  reload(options: HttpOptions): void {
    this.#common = commonHeaders(options);
  }

  /**
   * Records the request's metric and writes its response. A buffered response is written at the end of this event loop
   * iteration.
   */
  finish(exchange: Exchange, answer: Answer): void {
    const { response, socket, method, url, began, endpoint, observer } = exchange;
    observer?.onReady();
    if (endpoint !== null) this.#metrics.sample(metricName(method, endpoint), this.#clock.monotonicMs() - began);
    if (response.destroyed || socket.destroyed) return;
    this.#write(exchange, answer);
    if (this.#logger.wants?.('debug') === false) return;
    this.#logger.debug('Request finished', {
      method,
      url: hideTokens(url),
      from: endOf(socket),
      latency: `${(this.#clock.monotonicMs() - began).toFixed(3)}ms`,
    });
  }

  #write(exchange: Exchange, answer: Answer): void {
    const { incoming, response, socket, endpoint } = exchange;
    // Node.js writes a flat array of names and values without further processing.
    const headers: string[] = [];
    if (endpoint !== null) this.#addCommon(headers, answer);
    if (exchange.granted !== '') grant(headers, exchange);
    for (const [name, value] of answer.headers) headers.push(name, value);
    if (answer.close === true) headers.push('Connection', 'close');
    if (answer.stream !== undefined) {
      this.#writeStream(socket, response, answer.status, headers, answer.stream);
      return;
    }
    if (answer.pieces !== undefined) {
      response.writeHead(answer.status, headers);
      this.#slowReaders.watch(socket, response, { length: 0 });
      this.#writePieces(response, answer.pieces);
      return;
    }
    const { body } = answer;
    if (endpoint !== null && body !== null && body.length > 0 && acceptsGzip(incoming.headers['accept-encoding'])) {
      headers.push('Content-Encoding', 'gzip');
      const gzipped = body.gzipped();
      if (gzipped instanceof Promise) {
        gzipped.then(
          (compressed) => this.#post(exchange, answer, headers, compressed),
          (error: unknown) => {
            this.#logger.error('An answer could not be compressed', { error });
            hangUp(response);
          },
        );
      } else this.#post(exchange, answer, headers, gzipped);
      return;
    }
    this.#post(exchange, answer, headers, body);
  }

  /** Adds the common headers that the handler did not set itself. */
  #addCommon(headers: string[], answer: Answer): void {
    for (const [name, value] of this.#common) {
      if (!answer.headers.some(([own]) => own === name)) headers.push(name, value);
    }
  }

  /**
   * Queues a response for the end of this event loop iteration. Requests are then processed without a write system call
   * between them, and their clients wake together.
   */
  #post(exchange: Exchange, answer: Answer, headers: string[], body: Body | null): void {
    this.#outbox.push(() => this.#writeWhole(exchange, answer, headers, body));
    if (this.#outbox.length === 1) setImmediate(this.#flush);
  }

  readonly #flush = (): void => {
    const ready = this.#outbox;
    this.#outbox = [];
    for (const write of ready) write();
  };

  #writeWhole(exchange: Exchange, { status, close }: Answer, headers: string[], whole: Body | null): void {
    const { method, incoming, response, socket } = exchange;
    if (response.destroyed) return;
    headers.push('Content-Length', String(whole?.length ?? 0));
    const isLong = whole !== null && whole.length > bytesAtOnceMax;
    exchange.observer?.onWritten({
      status,
      headers,
      body: whole,
      closesConnection: close === true,
      metric: metricName(method, exchange.endpoint!),
    });
    response.writeHead(status, headers);
    const body = method === 'HEAD' ? null : whole;
    if (body !== null && body.length >= watchedBytesMin) this.#slowReaders.watch(socket, response, body);
    if (close === true) return answerLast(exchange, body?.bytes ?? null, { clock: this.#clock, onGone: this.#onGone });
    if (body === null) response.end();
    else if (isLong) this.#writePieces(response, slicesOf(body, this.#clock));
    else response.end(body.bytes);
    // Discard the unread rest of the body, so that the next request can be parsed.
    if (!incoming.complete) incoming.resume();
  }

  #writePieces(response: ServerResponse, pieces: AsyncIterable<Uint8Array>): void {
    pipeline(Readable.from(pieces), response, (error) => {
      if (error && !response.destroyed) this.#logger.error('An answer was cut off', { error });
    });
  }

  #writeStream(
    socket: Socket,
    response: ServerResponse,
    status: number,
    headers: string[],
    stream: (sink: Sink) => () => void,
  ): void {
    response.writeHead(status, headers);
    response.flushHeaders();
    const leave = stream({
      write: (line) => {
        if (response.destroyed) return false;
        if (response.writableLength > streamBacklogBytesMax) {
          this.#slowReaders.watch(socket, response, { length: streamBacklogBytesMax });
          return false;
        }
        response.write(line);
        return true;
      },
      close: () => hangUp(response),
    });
    let streaming = true;
    const end = (): void => {
      if (!streaming) return;
      streaming = false;
      leave();
      hangUp(response);
    };
    const forget = this.#onGone(socket, end);
    response.once('close', () => {
      forget();
      end();
    });
  }
}

/**
 * Splits a body into time-sliced writes. The kernel copies data synchronously for as long as the client reads it, so
 * one write of tens of megabytes would block the event loop.
 */
async function* slicesOf({ pieces }: Body, clock: Clock): AsyncGenerator<Uint8Array> {
  const pause = pacer(clock);
  for (const piece of pieces) {
    for (let at = 0; at < piece.length; at += bytesAtOnceMax) {
      yield piece.subarray(at, at + bytesAtOnceMax);
      await pause();
    }
  }
}

/** Adds the CORS headers that let a cross-origin page read the response and send any header (Fetch standard). */
function grant(headers: string[], { granted, method, incoming }: Exchange): void {
  // A configured header names a different origin, and browsers accept only one.
  for (let at = headers.length - 2; at >= 0; at -= 2) {
    if (headers[at] === 'Access-Control-Allow-Origin') headers.splice(at, 2);
  }
  headers.push('Access-Control-Allow-Origin', granted, 'Vary', 'Origin', 'Access-Control-Expose-Headers', '*');
  if (method !== 'OPTIONS') return;
  const asked = incoming.headers['access-control-request-headers'];
  headers.push('Access-Control-Allow-Methods', 'GET, PUT, POST, DELETE');
  if (asked !== undefined) headers.push('Access-Control-Allow-Headers', headerValue(asked));
}

/** Capitalizes each word of a header name, as Go does. */
function canonicalName(name: string): string {
  return name
    .split('-')
    .map((word) => word.slice(0, 1).toUpperCase() + word.slice(1).toLowerCase())
    .join('-');
}

/**
 * A valid header name (RFC 9110 §5.6.2). Other names are omitted, as in Consul, because Node.js would throw an uncaught
 * error.
 */
const headerName = /^[\w!#$%&'*+.^`|~-]+$/;
/** Headers that delimit the body. A configured value would truncate responses. */
const framingHeaders: readonly string[] = ['Content-Length', 'Transfer-Encoding'];

function commonHeaders(options: HttpOptions): readonly Header[] {
  return [
    ['Vary', 'Accept-Encoding'],
    ...Object.entries(options.responseHeaders)
      .map(([name, value]): Header => [canonicalName(name), headerValue(value)])
      .filter(([name]) => headerName.test(name) && !framingHeaders.includes(name)),
    ...(options.translateWanAddrs ? [['X-Consul-Translate-Addresses', 'true'] as const] : []),
  ];
}

const metricNames = new WeakMap<Endpoint, Map<string, readonly string[]>>();

/** Returns a name such as `http.GET.v1.kv._`, where `_` replaces the variable part of the path. */
function metricName(method: string, endpoint: Endpoint): readonly string[] {
  let byMethod = metricNames.get(endpoint);
  if (byMethod === undefined) metricNames.set(endpoint, (byMethod = new Map<string, readonly string[]>()));
  let name = byMethod.get(method);
  if (name === undefined) {
    const segments = endpoint.pattern.split('/').slice(1);
    byMethod.set(method, (name = ['http', method, ...segments.map((segment) => segment || '_')]));
  }
  return name;
}

/** Redacts tokens for the log. */
function hideTokens(url: string): string {
  return url.replaceAll(/([?&;]token=)[^&;]*/g, '$1<hidden>');
}

/** Returns whether `Accept-Encoding` lists `gzip` without `q=0`. */
function acceptsGzip(header: string | string[] | undefined): boolean {
  if (typeof header !== 'string' || !header.includes('gzip')) return false;
  return header.split(',').some((coding) => {
    const [name, ...parameters] = coding.split(';').map((part) => part.trim());
    return name === 'gzip' && !parameters.some((parameter) => /^q=0(?:\.0*)?$/.test(parameter));
  });
}
