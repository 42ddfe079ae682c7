/**
 * The short cut past Node's parser. On connections that ask for what may be remembered it reads each chunk first: a
 * question whose answer is known, or is being waited for by somebody else, goes no further.
 *
 * It is taken only when the parser stands between two messages and every answer before is complete. The first is known
 * after a chunk that was one whole GET and was read by the parser as exactly that, or when the first request was all that had
 * come on a connection (raw-request.ts). It is in doubt again with everything else the parser gets.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Clock, Metrics } from '../../interfaces/index.ts';
import type { Exchange } from '../exchange.ts';
import type { ApiRequest } from '../request.ts';
import { type Bystander, type Flight, SharedQueries } from './query-coalescer.ts';
import { isAllThatCame, isReadAs, mayBeQuestion, type Question, questionIn } from './raw-request.ts';
import { wholeAnswer } from './raw-response.ts';
import { type Recall, type Remembered, RememberedAnswers } from './response-cache.ts';

/** What the server counts of queries that come to it. */
const queryCounter: readonly string[] = ['rpc', 'query'];

/**
 * How long a question may stand beside another one that is about to be answered (ms). When thousands leave who have waited
 * for longer, none of them is worth a look at the state.
 */
const atOnceMs = 100;

interface Parts {
  readonly answers: RememberedAnswers;
  readonly queries: SharedQueries;
  readonly clock: Clock;
  readonly metrics: Metrics;
}

export class ShortCut {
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

  /** Sees every request that the parser has read, before anybody answers it. */
  see(incoming: IncomingMessage, response: ServerResponse): void {
    this.#lines.get(incoming.socket)?.see(incoming, response);
  }

  /** How long the client of a request has waited before the parser got it (ms). */
  waitedMs(incoming: IncomingMessage): number {
    return this.#parts.answers.questionOf(incoming)?.waitedMs ?? 0;
  }

  /** A request goes to its endpoint, whose answers may be remembered. */
  begin(exchange: Exchange, kind: Recall['kind'], asked: ApiRequest): void {
    const { incoming, response, method } = exchange;
    const { answers, queries } = this.#parts;
    if (method !== 'GET') return;
    const question = answers.questionOf(incoming);
    if (question !== undefined) {
      exchange.recall = answers.begin(question, kind, asked, incoming.headers);
      if (exchange.recall !== null) queries.begin(exchange.recall, response);
    } else if (answers.edition(kind) !== undefined) this.#open(exchange);
  }

  /** The answer has been made. */
  made(recall: Recall): void {
    this.#parts.queries.close(recall);
  }

  /**
   * The answer is written.
   * @param answer null when the connection is closed behind it.
   */
  tell(
    recall: Recall,
    answer: { readonly status: number; readonly headers: readonly string[]; readonly body: Uint8Array | null } | null,
    metric: readonly string[],
  ): void {
    const { answers, queries, clock, metrics } = this.#parts;
    if (answer === null) return void queries.answer(recall, null);
    // Most are neither remembered nor waited for by others.
    if (!queries.isShared(recall) && !answers.wants(recall, answer.status, answer.body)) return;
    const whole = wholeAnswer(answer.status, answer.headers, answer.body, Math.floor(clock.wallMs() / 1000));
    if (whole !== null) answers.keep(recall, whole, metric);
    const waitsMs = queries.answer(recall, whole);
    for (const waitedMs of waitsMs) metrics.sample(metric, waitedMs);
    if (waitsMs.length > 0) metrics.count(queryCounter, waitsMs.length);
  }

  /** Whether a connection on which nothing seems to happen waits for an answer. */
  isWaiting(socket: Socket): boolean {
    return this.#lines.get(socket)?.isStanding === true;
  }

  /** Other options are in force. */
  reload(): void {
    this.#parts.answers.clear();
  }

  /** Writes what is to be written; the server stops. */
  end(): void {
    this.#outbox.flush();
    this.#parts.queries.end();
  }

  /**
   * From now on reads what comes on a connection before the parser does. Not sooner than it is of use: Node.js has a quicker
   * way for connections on which nobody else listens.
   */
  #open(exchange: Exchange): void {
    const { socket, response } = exchange;
    if (this.#lines.has(socket)) return;
    // Listeners of this event get chunks, whatever their type says.
    const [parse, ...others] = socket.listeners('data') as ((chunk: Buffer) => void)[];
    if (parse === undefined || others.length > 0) return;
    const line = new Line(socket, parse, this.#parts, this.#outbox);
    line.begin(response, isAllThatCame(exchange, exchange.url));
    this.#lines.set(socket, line);
  }
}

/** Answers of one turn of the event loop are written together at its end, as all others are (response-writer.ts). */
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
  /** What the parser gets at this moment, if it is one whole GET. */
  #given: Question | null = null;
  /** The same, as the parser has read it. */
  #read: IncomingMessage | null = null;
  #isParserBetween = false;
  #response: ServerResponse | null = null;
  beside: Flight | null = null;
  /** Whether an answer has not been written yet. */
  isUnwritten = false;

  constructor(socket: Socket, parse: (chunk: Buffer) => void, { answers, queries }: Parts, outbox: Outbox) {
    this.#socket = socket;
    this.#parse = (chunk) => parse.call(socket, chunk);
    this.#answers = answers;
    this.#queries = queries;
    this.#outbox = outbox;
    socket.on('data', this.#take);
    socket.removeListener('data', parse);
    // Node.js closes its half when the client has, unless it knows of an answer that is under way.
    socket.prependListener('end', () => this.#clientIsDone());
    socket.once('close', () => void queries.leave(this));
  }

  /**
   * The parser has read a request before this was here.
   * @param isAll whether it is whole, and nothing came behind it.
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
    // Who goes on asking while an answer is waited for is served in turn, and that the parser's side does.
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

  /** Whether nothing is under way here but what the outbox has. */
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
    // Set within the call above.
    const read = this.#read as IncomingMessage | null;
    this.#isParserBetween = read?.complete === true;
    this.#read = null;
  }

  #clientIsDone(): void {
    if (this.isUnwritten) this.#outbox.flush();
    const own = this.#queries.leave(this);
    // It waits for nothing any more, but is told what can be told at once.
    if (own !== undefined && own.waitedMs < atOnceMs) this.ask(own);
  }
}
