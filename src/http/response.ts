/**
 * What a handler gives back. Handlers decide status, headers and body; spelling, compression and the headers that
 * belong to every answer are the server's work.
 */
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import { createGzip, gzip, gzipSync } from 'node:zlib';
import { encodeGoJson } from '../codec/index.ts';

export type Header = readonly [name: string, value: string];

/** Compressing less than this blocks the event loop shorter than a trip to the thread pool takes (bytes). */
const gzipSyncBytesMax = 16 * 1024;
/** Fast, because answers are compressed for every request of the usual clients. */
const gzipOptions = { level: 1 };

/** Bytes of a body that are written in one piece: it takes a fraction of a millisecond. */
export const bytesAtOnceMax = 512 * 1024;

/** The bytes of an answer; may be shared by many answers, so the compressed form is made once. */
export class Body {
  /**
   * One, unless the body is too long to be written at once. A copy of tens of megabytes in one piece would hold others
   * up, and so much memory beside the heap makes V8 collect garbage.
   */
  readonly pieces: readonly Uint8Array[];
  readonly length: number;
  #gzipped: Body | Promise<Body> | null = null;

  constructor(content: string | Uint8Array | readonly Uint8Array[]) {
    if (Array.isArray(content)) {
      const pieces = content as readonly Uint8Array[];
      this.length = pieces.reduce((sum, { length }) => sum + length, 0);
      this.pieces = this.length > bytesAtOnceMax ? pieces : [Buffer.concat(pieces)];
    } else {
      const bytes = typeof content === 'string' ? Buffer.from(content, 'utf8') : (content as Uint8Array);
      this.length = bytes.length;
      this.pieces = [bytes];
    }
  }

  /** All in one piece; a copy where there are more. */
  get bytes(): Uint8Array {
    return this.pieces.length === 1 ? this.pieces[0]! : Buffer.concat(this.pieces);
  }

  gzipped(): Body | Promise<Body> {
    if (this.#gzipped === null) {
      if (this.length <= gzipSyncBytesMax) this.#gzipped = new Body(gzipSync(this.bytes, gzipOptions));
      else {
        this.#gzipped = this.#gzipping().then((compressed) => {
          this.#gzipped = compressed;
          return compressed;
        });
      }
    }
    return this.#gzipped;
  }

  async #gzipping(): Promise<Body> {
    if (this.pieces.length === 1) return new Body(await promisify(gzip)(this.bytes, gzipOptions));
    const compressed: Uint8Array[] = [];
    await pipeline(this.pieces, createGzip(gzipOptions), async (chunks: AsyncIterable<Uint8Array>) => {
      for await (const chunk of chunks) compressed.push(chunk);
    });
    return new Body(compressed);
  }
}

/** Where a streamed answer is written. */
export interface Sink {
  /** False once the client reads slower than lines come: the caller should leave lines out. */
  write(text: string): boolean;
  /** Ends the stream and closes its connection. */
  close(): void;
}

export interface Answer {
  readonly status: number;
  readonly headers: readonly Header[];
  readonly body: Body | null;
  /**
   * Takes the place of `body`: an endless answer, whose headers go out at once and which is never compressed. Returns
   * what is to be called when the client goes away.
   */
  readonly stream?: (sink: Sink) => () => void;
  /** Takes the place of `body`: an answer of any size, which is never compressed here. Cut off when it fails. */
  readonly pieces?: AsyncIterable<Uint8Array>;
  /** Close the connection afterwards, because the rest of the request was not read. */
  readonly close?: boolean;
}

export const textType = 'text/plain; charset=utf-8';
const jsonHeader: Header = ['Content-Type', 'application/json'];

/**
 * Any text as the value of a header: bytes as they are in UTF-8, blanks for what would end the line. Node.js refuses
 * others, at a point where only the process can end.
 */
export function headerValue(text: string): string {
  const bytes = Buffer.from(text).toString('latin1');
  // oxlint-disable-next-line no-control-regex -- finding control characters is the purpose
  return bytes.replaceAll(/[\0-\x08\x0a-\x1f\x7f]/g, ' ');
}

/** An answer without body. */
export function empty(status = 200, headers: readonly Header[] = []): Answer {
  return { status, headers, body: null };
}

export function text(status: number, content: string, headers: readonly Header[] = []): Answer {
  if (content === '') return empty(status, headers);
  return { status, headers: [['Content-Type', textType], ...headers], body: new Body(content) };
}

/** Something that knows the layout asked for: a request. */
export interface WithLayout {
  readonly pretty: boolean;
}

export function json(layout: WithLayout, value: unknown, headers: readonly Header[] = [], status = 200): Answer {
  return jsonBody(new Body(encodeGoJson(value, layout)), headers, status);
}

/** Like {@link json}, of a value that was encoded before or, when it is long, is being encoded. */
export function jsonBody(body: Body, headers?: readonly Header[], status?: number): Answer;
export function jsonBody(body: Body | Promise<Body>, headers?: readonly Header[]): Answer | Promise<Answer>;
export function jsonBody(
  body: Body | Promise<Body>,
  headers: readonly Header[] = [],
  status = 200,
): Answer | Promise<Answer> {
  if (body instanceof Promise) return body.then((made) => jsonBody(made, headers, status));
  return { status, headers: [jsonHeader, ...headers], body };
}

/** A request that is refused: becomes a text answer. */
export class HttpError extends Error {
  readonly status: number;
  readonly headers: readonly Header[];
  readonly close: boolean;

  constructor(status: number, message: string, options: { headers?: readonly Header[]; close?: boolean } = {}) {
    super(message);
    this.name = 'HttpError';
    this.status = status;
    this.headers = options.headers ?? [];
    this.close = options.close ?? false;
  }
}

/** Refusals of Consul's generic helper carry this prefix. */
export function badRequest(message: string): HttpError {
  return new HttpError(400, `Bad request: ${message}`);
}
