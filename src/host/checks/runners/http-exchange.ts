/** Sends one HTTP request to a server that is not trusted, and reads its response in bounded time and memory. */
import { request as httpRequest, type IncomingMessage, type RequestOptions } from 'node:http';
import type { Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { ResponseBudget } from './response-budget.ts';
import { SocketStream } from './socket-stream.ts';

/** The size limit of a response's headers, in bytes. It is below Go's 10 MiB, because many checks run at once. */
const headerBytesMax = 1024 * 1024;
/** The limit of interim (1xx) responses. It allows a slow server to report its progress each second for minutes. */
const interimResponsesMax = 256;
/** Reading stops after this many bytes of the decompressed body, so that an endless one does not occupy the CPU. */
const bodyBytesMax = 8 * 1024 * 1024;
/** The same for the body as it is sent, in bytes. Compressed data and the framing of chunks can decode to nothing. */
const encodedBodyBytesMax = bodyBytesMax + 1024 * 1024;
/** The same for the number of the body's chunks, because each takes time. Those that the parser joins count once. */
const chunksMax = 32_768;
/** The same for consecutive bytes that only frame the body. Folded trailers take quadratic time to parse. */
const framingBytesMax = 8 * 1024;

/**
 * Resolves when the headers of the final response have arrived. The caller must destroy the socket in the end.
 * @param options is changed, because a copy would slow down each check.
 * @param budget is shared by the requests of one run.
 */
export function sendRequest(
  socket: Socket,
  options: RequestOptions,
  body: string,
  budget = new ResponseBudget(),
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const stream = new SocketStream(socket, budget);
    options.createConnection = () => stream;
    // Go accepts bare line feeds and folded headers. A connection has one request, so none can be smuggled.
    options.insecureHTTPParser = true;
    options.maxHeaderSize = headerBytesMax;
    // If the request is invalid, the client never adds its own listener.
    stream.on('error', reject);
    const request = httpRequest(options);
    let interimResponses = 0;
    request.on('information', () => {
      if (++interimResponses === interimResponsesMax + 1)
        stream.destroy(new Error('too many 1xx informational responses'));
    });
    let hasResponse = false;
    request.on('response', (response) => {
      hasResponse = true;
      resolve(response);
    });
    request.on('close', () => {
      if (!hasResponse) reject(new Error('EOF'));
    });
    // Node.js emits these events instead of `response` for status 101 and for the CONNECT method.
    const onTakeOver = (response: IncomingMessage): void => resolve(response.destroy());
    request.on('upgrade', onTakeOver).on('connect', onTakeOver).on('error', reject);
    // With a string as the body, Node.js would encode the headers a second time.
    request.end(body === '' ? undefined : Buffer.from(body));
  });
}

/** Ends the response early if it is expensive to decode. */
function limitEncodedBody(response: IncomingMessage): void {
  const stream = response.socket;
  let chunks = 0;
  let readBytes = 0;
  response.on('data', (chunk: Buffer) => {
    readBytes += chunk.length;
    if (++chunks > chunksMax) stream.destroy();
  });
  let encodedBytes = 0;
  let decodedBytes = response.readableLength;
  let framingBytes = 0;
  // The parser's listener is the first one, so it has already processed these bytes.
  stream.on('data', ({ length }: Buffer) => {
    const decodedBefore = decodedBytes;
    decodedBytes = readBytes + response.readableLength;
    framingBytes = decodedBytes === decodedBefore ? framingBytes + length : 0;
    encodedBytes += length;
    if (encodedBytes > encodedBodyBytesMax || framingBytes > framingBytesMax) stream.destroy();
  });
}

/**
 * Passes the decompressed body of a response from {@link sendRequest} to `sink`. It must be called at once, because
 * it applies the limits of the body. As in Consul, it is no error if the body is cut off.
 * @param sink Node.js keeps the response until a major collection, so a closure here would keep the whole run too.
 */
export function readBody(response: IncomingMessage, sink: { push(chunk: Buffer): unknown }): Promise<void> {
  if (response.destroyed) return Promise.resolve();
  const zipped = response.headers['content-encoding'] === 'gzip';
  // A plain body is not decoded, so the limits of its size and of the reads suffice.
  if (!response.complete && (zipped || 'transfer-encoding' in response.headers)) limitEncodedBody(response);
  const body: Readable = zipped ? response.pipe(createGunzip()) : response;
  // An error of the response is passed to the gunzip stream explicitly, because `pipe` does not forward errors.
  if (zipped) response.once('error', (error) => body.destroy(error));
  return new Promise((resolve) => {
    let bytes = 0;
    body.on('data', (chunk: Buffer) => {
      sink.push(chunk);
      bytes += chunk.length;
      if (bytes >= bodyBytesMax) body.destroy();
    });
    const done = (): void => resolve();
    body.on('end', done).on('error', done).on('close', done);
  });
}
