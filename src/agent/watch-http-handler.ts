/** Calls the HTTP handler of a watch. Its response has the same limits as that of an HTTP check. */
import type { RequestOptions } from 'node:http';
import { connect, isIP, type Socket } from 'node:net';
import { unescape } from 'node:querystring';
import { connect as connectTls } from 'node:tls';
import { type ClientOptions, goNetError } from '../api-client/index.ts';
import type { WatchHandler } from '../base/config/index.ts';
import type { Clock } from '../base/interfaces/index.ts';
import { redactUrlAndQuery, withTimeout } from '../base/lib/index.ts';
import { limitTlsOverhead, readBody, sendRequest } from '../host/checks/index.ts';

export type HttpHandler = Extract<WatchHandler, { kind: 'http' }>;

export interface HandlerCall {
  readonly json: string;
  readonly index: string;
  /** How much of the start of the response's body is returned. */
  readonly outputBytesMax: number;
  readonly clock: Clock;
  readonly systemTrust: NonNullable<ClientOptions['systemTrust']>;
  readonly signal: AbortSignal;
}

export interface HandlerResponse {
  readonly status: number;
  readonly output: Uint8Array;
}

/** @throws Error if there is no response. */
export async function callHttpHandler(handler: HttpHandler, call: HandlerCall): Promise<HandlerResponse> {
  const { method, timeoutMs } = handler;
  const url = new URL(handler.url);
  const isSecure = url.protocol === 'https:';
  const port = Number(url.port || (isSecure ? 443 : 80));
  const socket = connect({ host: withoutBrackets(url.hostname), port, noDelay: true });
  const connected = new Promise((resolve, reject) => socket.once('connect', resolve).on('error', reject));
  let connection = socket;
  const exchange = async (): Promise<HandlerResponse> => {
    await connected;
    if (isSecure) connection = startTls(socket, url, handler, call);
    const response = await sendRequest(connection, requestOf(url, handler, call), call.json);
    const output = Buffer.alloc(call.outputBytesMax);
    let length = 0;
    await readBody(response, { push: (chunk) => (length += chunk.copy(output, length)) });
    return { status: response.statusCode ?? 0, output: output.subarray(0, length) };
  };
  const timeoutError = (): Error =>
    new Error('context deadline exceeded (Client.Timeout exceeded while awaiting headers)');
  try {
    return await withTimeout(call.clock, timeoutMs, timeoutError, call.signal, exchange);
  } catch (error) {
    const verb = method.charAt(0) + method.slice(1).toLowerCase();
    const shownUrl = redactUrlAndQuery(url.origin + requestTarget(handler.url));
    throw new Error(`${verb} "${shownUrl}": ${goNetError(error)}`, { cause: error });
  } finally {
    connection.destroy();
    socket.destroy();
  }
}

function startTls(socket: Socket, url: URL, { header, tlsSkipVerify }: HttpHandler, call: HandlerCall): Socket {
  // As in the HTTPS client of Node.js, a configured Host header names the server.
  const hostHeader = Object.entries(header).findLast(([name]) => name.toLowerCase() === 'host')?.[1][0];
  const name = withoutBrackets(hostHeader?.replace(/:\d*$/, '') || url.hostname);
  const secure = connectTls({
    socket,
    host: withoutBrackets(url.hostname),
    servername: isIP(name) === 0 ? name : '',
    rejectUnauthorized: !tlsSkipVerify,
    ...(!tlsSkipVerify && call.systemTrust()),
  });
  limitTlsOverhead(call.clock, socket, secure);
  return secure;
}

function requestOf({ host, username, password }: URL, handler: HttpHandler, call: HandlerCall): RequestOptions {
  return {
    method: handler.method,
    path: requestTarget(handler.url),
    ...(username !== '' && { auth: `${unescape(username)}:${unescape(password)}` }),
    headers: {
      Host: host,
      'User-Agent': 'portolan',
      'Accept-Encoding': 'gzip',
      // After `close`, a server that responds early may discard the part of the body that it has not read yet.
      Connection: 'keep-alive',
      'Content-Length': Buffer.byteLength(call.json),
      'Content-Type': 'application/json',
      'X-Consul-Index': call.index,
      ...Object.fromEntries(Object.entries(handler.header).map(([name, values]) => [name, values.join(', ')])),
    },
  };
}

const withoutBrackets = (host: string): string => host.replace(/^\[(.*)\]$/, '$1');

/**
 * Returns the path and query of a URL as they were written. `URL` would resolve dot segments and escape quotes. Only
 * characters that a request line cannot contain are escaped.
 */
function requestTarget(url: string): string {
  const target = url
    .trim()
    .replace(/^[^:]*:\/*[^/?#]*/, '')
    .replace(/#.*/s, '')
    .replaceAll(/[^!-~]+/g, encodeURIComponent);
  return target.startsWith('/') ? target : `/${target}`;
}
