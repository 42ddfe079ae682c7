/**
 * Serves a GET without Node's HTTP parser if it hits the response cache or matches a blocking query in flight. On
 * connections that have requested a cacheable endpoint, the fast path reads each chunk before the parser does.
 *
 * The fast path applies only when the parser is between two messages and all earlier responses are complete. The parser
 * is known to be between messages after a chunk that was exactly one GET and was parsed as such, or when the first
 * request accounts for all bytes received on the connection (raw-request.ts). Any other input makes its state unknown
 * again.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Clock, Metrics } from '../../interfaces/index.ts';
import type { Exchange, ResponseObserver, WrittenResponse } from '../exchange.ts';
import type { ApiRequest } from '../request.ts';
import { bytesAtOnceMax } from '../response.ts';
import type { FastPath } from './fast-path-interface.ts';
import { type Bystander, type Flight, SharedQueries } from './query-coalescer.ts';
import { isAllThatCame, isReadAs, mayBeQuestion, type Question, questionIn } from './raw-request.ts';
import { wholeAnswer } from './raw-response.ts';
import { type Recall, type Remembered, RememberedAnswers } from './response-cache.ts';

/** The metric with which the server counts incoming queries. */
const queryCounter: readonly string[] = ['rpc', 'query'];

/**
 * If a client half-closes its connection, its coalesced request still runs if it has waited less than this (ms),
 * because the response may be imminent. The limit avoids a state read per client when thousands of long-waiting clients
 * disconnect.
 */
const atOnceMs = 100;

interface Parts {
  readonly answers: RememberedAnswers;
  readonly queries: SharedQueries;
  readonly clock: Clock;
  readonly metrics: Metrics;
}

export class CachingFastPath implements FastPath {
  readonly #parts: Parts;
  readonly #lines = new WeakMap<Socket, Line>();
  readonly #outbox: Outbox;

  constructor(
    parts: ConstructorParameters<typeof RememberedAnswers>[0] & { readonly clock: Clock; readonly metrics: Metrics },
  ) {
    const { clock, metrics } = parts;
    const answers = new RememberedAnswers(parts);
    this.#parts = { answers, queries: new SharedQueries({ answers, clock }), clock, metrics };
    this.#outbox = new Outbox(this.#parts);
  }

  onParsed(incoming: IncomingMessage, response: ServerResponse): void {
    this.#lines.get(incoming.socket)?.see(incoming, response);
  }

  onRequest(exchange: Exchange, request: ApiRequest): ResponseObserver | null {
    const { incoming, response, method, endpoint } = exchange;
    const { answers, queries } = this.#parts;
    const kind = endpoint?.remembered;
    if (kind === undefined || method !== 'GET') return null;
    const rawRequest = answers.questionOf(incoming);
    if (rawRequest === undefined) {
      if (answers.edition(kind) !== undefined) this.#open(exchange);
      return null;
    }
    request.waitedMs = rawRequest.waitedMs;
    const cacheable = answers.begin(rawRequest, kind, request, incoming.headers);
    if (cacheable === null) return null;
    queries.begin(cacheable, response);
    return new ResponseSharer(cacheable, this.#parts);
  }

  isWaiting(socket: Socket): boolean {
    return this.#lines.get(socket)?.isStanding === true;
  }

  /** Clears the cache after the options have changed. */
  reload(): void {
    this.#parts.answers.clear();
  }

  /** Flushes pending responses and closes waiting connections when the server stops. */
  end(): void {
    this.#outbox.flush();
    this.#parts.queries.end();
  }

  /**
   * Starts reading a connection's chunks before the parser does. This is deferred until it is useful, because Node.js
   * has a faster code path for sockets without other `data` listeners.
   */
  #open(exchange: Exchange): void {
    const { socket, response } = exchange;
    if (this.#lines.has(socket)) return;
    // `data` listeners receive chunks, although `listeners()` is typed more loosely.
    const [parse, ...others] = socket.listeners('data') as ((chunk: Buffer) => void)[];
    if (parse === undefined || others.length > 0) return;
    const line = new Line(socket, parse, this.#parts, this.#outbox);
    line.begin(response, isAllThatCame(exchange, exchange.url));
    this.#lines.set(socket, line);
  }
}

/** Stores the response to a cacheable request and delivers it to the requests that wait for it. */
class ResponseSharer implements ResponseObserver {
  readonly #request: Recall;
  readonly #deps: Parts;

  constructor(request: Recall, deps: Parts) {
    this.#request = request;
    this.#deps = deps;
  }

  onReady(): void {
    this.#deps.queries.close(this.#request);
  }

  onWritten({ status, headers, body, closesConnection, metric }: WrittenResponse): void {
    const request = this.#request;
    const { answers, queries, clock, metrics } = this.#deps;
    // These responses are not shared. Each waiter gets its own, one after another.
    if (closesConnection || (body?.length ?? 0) > bytesAtOnceMax) return void queries.answer(request, null);
    const bytes = body?.bytes ?? null;
    // Most responses are neither cached nor shared with waiters.
    if (!queries.isShared(request) && !answers.wants(request, status, bytes)) return;
    const serialized = wholeAnswer(status, headers, bytes, Math.floor(clock.wallMs() / 1000));
    if (serialized !== null) answers.keep(request, serialized, metric);
    const waitsMs = queries.answer(request, serialized);
    for (const waitedMs of waitsMs) metrics.sample(metric, waitedMs);
    if (waitsMs.length > 0) metrics.count(queryCounter, waitsMs.length);
  }
}

/** Batches the cached responses of one event loop iteration and writes them at its end, as response-writer.ts does. */
class Outbox {
  readonly #parts: Parts;
  #ready: { readonly line: Line; readonly answer: Remembered }[] = [];
  #beganMs = 0;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  push(line: Line, answer: Remembered): void {
    line.isUnwritten = true;
    if (this.#ready.push({ line, answer }) > 1) return;
    this.#beganMs = this.#parts.clock.monotonicMs();
    setImmediate(this.flush);
  }

  readonly flush = (): void => {
    const ready = this.#ready;
    if (ready.length === 0) return;
    this.#ready = [];
    const { answers, clock, metrics } = this.#parts;
    const tookMs = clock.monotonicMs() - this.#beganMs;
    let queries = 0;
    for (const { line, answer } of ready) {
      if (answer.kind === 'cluster') queries++;
      metrics.sample(answer.metric, tookMs);
      line.isUnwritten = false;
      line.answer(answers.bytesOf(answer));
    }
    if (queries > 0) metrics.count(queryCounter, queries);
  };
}

class Line implements Bystander {
  readonly #socket: Socket;
  readonly #parse: (chunk: Buffer) => void;
  readonly #answers: RememberedAnswers;
  readonly #queries: SharedQueries;
  readonly #outbox: Outbox;
  /** The chunk being parsed, if it is exactly one GET. */
  #given: Question | null = null;
  /** The parser's result for that chunk. */
  #read: IncomingMessage | null = null;
  #isParserBetween = false;
  #response: ServerResponse | null = null;
  beside: Flight | null = null;
  /** Whether a cached response is queued but not yet written. */
  isUnwritten = false;

  constructor(socket: Socket, parse: (chunk: Buffer) => void, { answers, queries }: Parts, outbox: Outbox) {
    this.#socket = socket;
    this.#parse = (chunk) => parse.call(socket, chunk);
    this.#answers = answers;
    this.#queries = queries;
    this.#outbox = outbox;
    socket.on('data', this.#take);
    socket.removeListener('data', parse);
    // Node.js closes the socket when the client half-closes it, unless Node.js itself has a response in progress.
    socket.prependListener('end', () => this.#clientIsDone());
    socket.once('close', () => void queries.leave(this));
  }

  /**
   * Records the request that was parsed before the fast path attached to the connection.
   * @param isAll whether the request is complete and no bytes followed it.
   */
  begin(response: ServerResponse, isAll: boolean): void {
    this.#response = response;
    this.#isParserBetween = isAll;
  }

  see(incoming: IncomingMessage, response: ServerResponse): void {
    this.#response = response;
    if (this.#given === null || !isReadAs(this.#given.text, incoming)) return;
    this.#answers.note(incoming, this.#given);
    this.#read = incoming;
  }

  get isStanding(): boolean {
    return this.beside !== null;
  }

  answer(bytes: Buffer): void {
    if (this.#socket.writable) this.#socket.write(bytes);
  }

  ask(question: Question): void {
    this.#parseNext(question.bytes, question);
  }

  end(): void {
    this.#socket.destroy();
  }

  readonly #take = (chunk: Buffer): void => {
    const own = this.#queries.leave(this);
    // Pipelined requests must be handled in order, so the waiting request goes to the parser first.
    if (own !== undefined) this.ask(own);
    else if (mayBeQuestion(chunk) && this.#isIdle()) {
      const known = this.#answers.find(chunk);
      if (known !== undefined) {
        this.#outbox.push(this, known);
        return;
      }
      if (!this.isUnwritten && this.#queries.join(this, chunk)) return;
    }
    const text = questionIn(chunk);
    this.#parseNext(chunk, text === null ? null : { bytes: chunk, text, waitedMs: 0, isLeft: false });
  };

  /** Returns whether no request is in progress, apart from queued cached responses. */
  #isIdle(): boolean {
    if (!this.#isParserBetween || this.#socket.writableNeedDrain) return false;
    return this.#response === null || this.#response.destroyed;
  }

  #parseNext(chunk: Buffer, question: Question | null): void {
    if (this.isUnwritten) this.#outbox.flush();
    this.#given = question;
    this.#read = null;
    this.#parse(chunk);
    this.#given = null;
    // The `#parse` call above sets this field, which TypeScript cannot see.
    const read = this.#read as IncomingMessage | null;
    this.#isParserBetween = read?.complete === true;
    this.#read = null;
  }

  #clientIsDone(): void {
    if (this.isUnwritten) this.#outbox.flush();
    const own = this.#queries.leave(this);
    // The request can no longer block, but it still gets a response if one is available immediately.
    if (own !== undefined && own.waitedMs < atOnceMs) this.ask(own);
  }
}
