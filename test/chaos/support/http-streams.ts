/**
 * Generates valid and invalid HTTP byte streams for the response cache test. A stream contains popular, cacheable
 * requests. The text of those requests also appears inside bodies and headers, where the cache must not mistake it for
 * a request. The text can also follow the end of another request. Streams are split into chunks at arbitrary offsets.
 */
import { subscribe } from 'node:diagnostics_channel';
import { Duplex } from 'node:stream';
import type { FuzzRandom } from '../../helpers/fuzz/fuzz.ts';
import { ownKeys, indexPlaceholders, tokens } from './http-world.ts';

/** The bytes that a client sends, in the chunks in which they arrive. */
export interface ClientStream {
  readonly chunks: readonly Buffer[];
  /** The number of rounds that the client waits after each chunk. */
  readonly pauses: readonly number[];
  /**
   * The requests in the stream, or null if any of them may be incomplete or blocking. Each listed request must get the
   * same response as when it is sent alone.
   */
  readonly requests: readonly string[] | null;
}

/** The most frequently requested paths, which are cacheable. */
const popularPaths = [
  '/v1/kv/a',
  '/v1/health/service/web?passing',
  '/v1/agent/services',
  ...ownKeys.map((key) => `/v1/kv/${key}?raw`),
];
const paths = [
  ...popularPaths,
  '/v1/kv/a?raw',
  '/v1/kv/none',
  '/v1/kv/a?index=1',
  '/v1/kv/?recurse&keys',
  '/v1/health/service/web?index=1&wait=1s',
  '/v1/health/service/web?stale&dc=dc1',
  '/v1/catalog/services',
  '/v1/catalog/service/web?near=_agent',
  '/v1/status/leader',
  '/v1/kv/a?consistent',
  '/v1//kv/a',
  '/v1/kv/a?index=x',
  ...tokens.map((token) => `/v1/kv/a?token=${token}`),
];

const plainGet = (path: string): string => `GET ${path} HTTP/1.1\r\nHost: h\r\n\r\n`;
const withToken = tokens.map(
  (token) =>
    (path: string): string =>
      `GET ${path} HTTP/1.1\r\nHost: h\r\nX-Consul-Token: ${token}\r\n\r\n`,
);
const popularRequest = (random: FuzzRandom): string =>
  (random.chance(0.9) ? plainGet : random.pick(withToken))(random.pick(popularPaths));

/** Generators of well-formed request variants for a given path. */
const wellFormed: readonly ((path: string) => string)[] = [
  plainGet,
  ...withToken,
  (path) => `GET ${path} HTTP/1.0\r\nHost: h\r\nConnection: keep-alive\r\n\r\n`,
  (path) => `GET ${path} HTTP/1.1\r\nHost: h\r\nConnection: Keep-Alive\r\n\r\n`,
  (path) => `GET ${path} HTTP/1.1\r\nHost: h\r\nAccept-Encoding: gzip\r\n\r\n`,
  (path) => `GET ${path} HTTP/1.1\r\nHost: h\r\nOrigin: http://other.example\r\n\r\n`,
  (path) => `GET ${path} HTTP/1.1\r\nHost:h\r\nX: GET ${path} HTTP/1.1\r\n\r\n`,
  (path) => `HEAD ${path} HTTP/1.1\r\nHost: h\r\n\r\n`,
  (path) => `OPTIONS ${path} HTTP/1.1\r\nHost: h\r\n\r\n`,
  (path) =>
    `PUT /v1/kv/a?cas=77 HTTP/1.1\r\nHost: h\r\nContent-Length: ${plainGet(path).length}\r\n\r\n${plainGet(path)}`,
  (path) =>
    `PUT /v1/kv/a?cas=77 HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n` +
    `${plainGet(path).length.toString(16)}\r\n${plainGet(path)}\r\n0\r\n\r\n`,
];
const last: readonly ((path: string) => string)[] = [
  (path) => `GET ${path} HTTP/1.0\r\nHost: h\r\n\r\n`,
  (path) => `GET ${path} HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n`,
];
const unusual: readonly ((path: string) => string)[] = [
  ...last,
  (path) => `GET ${path} HTTP/1.1\r\nHost: h\r\nConnection: Upgrade\r\nUpgrade: x\r\n\r\n`,
  (path) => `GET ${path} HTTP/1.1\nHost: h\n\n`,
  (path) => `GET ${path} HTTP/1.1\r\nHost: h\r\nX: y\n\n`,
  (path) => `GET ${path} HTTP/1.1\r\nHost:h\r\nX: a\r\n b\r\n\r\n`,
  (path) => `GET ${path} HTTP/1.1\r\n\r\n`,
  (path) => `\r\nGET ${path} HTTP/1.1\r\nHost: h\r\n\r\n`,
  (path) => `FETCH ${path} HTTP/1.1\r\nHost: h\r\n\r\n`,
];

/** Generators of valid and invalid requests. */
const messages: readonly ((random: FuzzRandom) => string)[] = [
  (random) => plainGet(random.pick(paths)),
  (random) => random.pick(wellFormed)(random.pick(paths)),
  (random) => random.pick(unusual)(random.pick(paths)),
  // This generator creates bodies that contain HTTP requests.
  (random) =>
    withBody(
      random,
      'PUT',
      '/v1/kv/a?cas=77',
      Array.from({ length: random.integer(3) }, () => plainGet(random.pick(paths))).join(''),
    ),
  (random) => withBody(random, 'GET', random.pick(paths), plainGet(random.pick(paths))),
  // The first generator embeds a request in a header. The second creates a request whose body never arrives.
  (random) => `GET ${random.pick(paths)} HTTP/1.1\r\nHost: h\r\nX: ${plainGet(random.pick(paths))}`,
  (random) => `PUT /v1/kv/a?cas=77 HTTP/1.1\r\nHost: h\r\nContent-Length: ${random.integer(200)}\r\n\r\n`,
];

function withBody(random: FuzzRandom, method: string, path: string, body: string): string {
  const head = `${method} ${path} HTTP/1.1\r\nHost: h\r\n`;
  if (random.chance(0.6)) {
    // Some requests declare the wrong length.
    const length = body.length + (random.chance(0.1) ? random.integer(40) - 20 : 0);
    const expectHeader = random.chance(0.1) ? 'Expect: 100-continue\r\n' : '';
    return `${head}${expectHeader}Content-Length: ${Math.max(0, length)}\r\n\r\n${body}`;
  }
  const cut = random.integer(body.length + 1);
  const chunks = [body.slice(0, cut), body.slice(cut), ''];
  const text = chunks
    .filter((chunk, at) => chunk !== '' || at === 2)
    .map((chunk) => `${chunk.length.toString(16)}\r\n${chunk}\r\n`)
    .join('');
  return `${head}Transfer-Encoding: chunked\r\n\r\n${text}`;
}

/** Returns a stream of well-formed, non-blocking requests. */
export function wellFormedStream(random: FuzzRandom): ClientStream {
  const requests = Array.from({ length: 3 + random.integer(16) }, () =>
    random.chance(0.95) ? popularRequest(random) : random.pick(wellFormed)(random.pick(paths)),
  );
  if (random.chance(0.1)) requests.splice(random.integer(requests.length), 1, random.pick(last)(random.pick(paths)));
  return { ...splitIntoChunks(random, requests, 0.04), requests };
}

const blockingQuery = (random: FuzzRandom): string =>
  (random.chance(0.9) ? plainGet : random.pick(withToken))(
    random.pick([
      `/v1/kv/a?raw&index=${indexPlaceholders.kv}`,
      `/v1/health/service/web?index=${indexPlaceholders.service}`,
    ]) + `&wait=${random.pick([1, 3, 3, 3])}s`,
  );

/** Returns a stream with any kind of request. */
export function anyStream(random: FuzzRandom): ClientStream {
  const texts = Array.from({ length: 2 + random.integer(12) }, () =>
    random.chance(0.1) ? blockingQuery(random) : (random.chance(0.8) ? popularRequest : random.pick(messages))(random),
  );
  return { ...splitIntoChunks(random, texts, 0.15), requests: null };
}

/**
 * Returns a stream of blocking queries. They are drawn from a small set, so that several clients wait on the same
 * query.
 */
export function blockingStream(random: FuzzRandom): ClientStream {
  const texts = [popularRequest(random), popularRequest(random)];
  for (let left = 1 + random.integer(5); left > 0; left--) texts.push(blockingQuery(random));
  const chunks = texts.map((text) => Buffer.from(text, 'latin1'));
  return { chunks, pauses: chunks.map((_, at) => 1 + (at < 2 ? 0 : random.integer(10))), requests: null };
}

/** @param batchingChance the probability that separate requests arrive in one chunk. */
function splitIntoChunks(
  random: FuzzRandom,
  texts: readonly string[],
  batchingChance: number,
): Omit<ClientStream, 'requests'> {
  const whole = Buffer.from(texts.join(''), 'latin1');
  const cuts = new Set<number>([0]);
  if (random.chance(1 - batchingChance)) {
    // Split between requests, as happens when a client waits for each response. Sometimes also split at the start of a
    // request that is embedded in another one.
    let at = 0;
    for (const text of texts) {
      if (random.chance(1 - batchingChance)) cuts.add(at);
      const inner = text.indexOf('GET ', 1);
      if (inner > 0 && random.chance(0.5)) cuts.add(at + inner);
      at += text.length;
    }
  }
  if (random.chance(batchingChance * 2))
    for (let left = random.integer(4); left > 0; left--) cuts.add(random.integer(whole.length));
  const ends = [...cuts].sort((a, b) => a - b);
  const chunks = ends.map((start, index) => whole.subarray(start, ends[index + 1] ?? whole.length));
  const isPatient = random.chance(1 - batchingChance);
  const pauses = chunks.map(() => (isPatient || random.chance(0.3) ? 1 + Math.floor(random.next() ** 4 * 4) : 0));
  return { chunks, pauses };
}

/** The size of a slow client's write buffer, in bytes. It holds about one response. */
const slowBytesMax = 400;

/** The server's end of an in-memory connection. It records the server's output as text. */
export class MemorySocket extends Duplex {
  /**
   * Counts the server's writes and closes on all of these sockets, so that a test can detect when the server is idle.
   */
  static activity = 0;
  /** The number of requests that the server's parser has read from this connection. */
  requests = 0;
  /** Mirrors `Socket.bytesRead`. */
  bytesRead = 0;
  #text = '';
  /** Whether the server has ended or destroyed the connection. */
  isClosed = false;
  readonly #isSlow: boolean;
  #isReading = true;
  #written: (() => void) | null = null;

  /** @param isSlow whether the client has a small buffer and reads nothing until {@link catchUp}. */
  constructor(isSlow = false) {
    super({ allowHalfOpen: true, decodeStrings: false, ...(isSlow ? { writableHighWaterMark: slowBytesMax } : {}) });
    this.#isSlow = isSlow;
  }

  /** Returns the output since the last call, without `Date` headers. */
  received(): string {
    const text = this.#text;
    this.#text = '';
    return text === '' ? '' : text.replaceAll(/\r\nDate: .{29}/g, '');
  }

  send(chunk: Buffer): void {
    if (this.#isSlow) this.#isReading = false;
    if (this.destroyed) return;
    this.bytesRead += chunk.length;
    this.push(chunk);
  }

  /** Resumes reading until the next `send`. */
  catchUp(): void {
    this.#isReading = true;
    const written = this.#written;
    this.#written = null;
    written?.();
  }

  /** Half-closes the connection from the client's side. */
  finish(): void {
    if (!this.destroyed) this.push(null);
  }

  override _read(): void {}

  override _write(chunk: Buffer | string, _encoding: string, done: () => void): void {
    MemorySocket.activity++;
    this.#text += typeof chunk === 'string' ? chunk : chunk.toString('latin1');
    if (this.#isReading) done();
    else this.#written = done;
  }

  override _final(done: () => void): void {
    MemorySocket.activity++;
    this.isClosed = true;
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    MemorySocket.activity++;
    this.isClosed = true;
    done(error);
  }
}

subscribe('http.server.request.start', (message) => {
  const { socket } = message as { readonly socket: Duplex };
  if (socket instanceof MemorySocket) socket.requests++;
});
