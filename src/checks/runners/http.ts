/**
 * HTTP checks open a new connection for each run and follow redirects. Status 2xx is passing, 429 is warning and any
 * other is critical. The output is the end of the body. The request headers match Consul's, because servers log and
 * filter by them.
 */
import { request as httpRequest, type ClientRequest, type IncomingMessage, type OutgoingHttpHeaders } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { isIP } from 'node:net';
import type { Duplex, Readable } from 'node:stream';
import { createGunzip } from 'node:zlib';
import type { Clock } from '../../interfaces/index.ts';
import { TailBuffer, hostPort, redactUrl } from '../../lib/index.ts';
import type { CheckStatus } from '../../model/index.ts';
import type { CheckResult, CheckRunner } from '../runner.ts';
import { dialErrorText } from './dial-error.ts';
import { runProbe } from './network-probe.ts';
import { type CheckTls, secureContextOf } from './tls-options.ts';

export const userAgentDefault = 'Consul Health Check';
const redirectsMax = 10;
/** Reading stops after this many bytes of the decompressed body, so that an endless response does not occupy the CPU. */
const bodyBytesMax = 8 * 1024 * 1024;

export interface HttpCheckOptions {
  readonly url: string;
  readonly method: string;
  readonly header: Readonly<Record<string, readonly string[]>>;
  readonly body: string;
  /** Treats a redirect as the final response. */
  readonly disableRedirects?: boolean;
  readonly timeoutMs: number;
  readonly outputBytesMax: number;
  readonly skipVerify: boolean;
  readonly serverName: string | undefined;
  readonly userAgent: string;
  readonly tls: CheckTls;
  readonly clock: Clock;
}

export function httpRunner(options: HttpCheckOptions): CheckRunner {
  const { method } = options;
  const url = redactUrl(options.url);
  const failure = (reason: string): CheckResult => ({
    status: 'critical',
    output: `${method.slice(0, 1)}${method.slice(1).toLowerCase()} ${JSON.stringify(url)}: ${reason}`,
  });
  return {
    run(report, signal) {
      const tail = new TailBuffer(options.outputBytesMax);
      let response: IncomingMessage | undefined;
      // Once the headers have arrived, the status code decides, even if the body does not end in time.
      const result = (): CheckResult => {
        if (response === undefined) {
          return failure('context deadline exceeded (Client.Timeout exceeded while awaiting headers)');
        }
        const { statusCode = 0, statusMessage = '' } = response;
        const body = Buffer.from(tail.bytes()).toString('utf8');
        return {
          status: statusOf(statusCode),
          output: `HTTP ${method} ${url}: ${statusCode} ${statusMessage} Output: ${body}`,
        };
      };
      return runProbe({ ...options, onTimeout: result, report, signal }, (end) => {
        const abort = new AbortController();
        const exchange = async (): Promise<void> => {
          response = await requestWithRedirects(options, abort.signal);
          await readTail(response, tail);
        };
        exchange().then(
          () => end(result()),
          (error: Error) => end(failure(error.message)),
        );
        return () => abort.abort();
      });
    },
  };
}

function statusOf(code: number): CheckStatus {
  if (code >= 200 && code <= 299) return 'passing';
  return code === 429 ? 'warning' : 'critical';
}

async function requestWithRedirects(options: HttpCheckOptions, signal: AbortSignal): Promise<IncomingMessage> {
  let url = parseUrl(options.url);
  let { method, body } = options;
  const first = url;
  for (let redirects = 0; redirects <= redirectsMax; redirects++) {
    const response = await send({ ...options, method, body }, url, url.host === first.host, signal);
    const code = response.statusCode ?? 0;
    const { location } = response.headers;
    const isRedirect = [301, 302, 303, 307, 308].includes(code) && location !== undefined;
    if (!isRedirect || options.disableRedirects === true) return response;
    response.destroy();
    url = parseUrl(new URL(location, url).href);
    if (code < 307) {
      method = method === 'HEAD' ? 'HEAD' : 'GET';
      body = '';
    }
  }
  throw new Error(`stopped after ${redirectsMax} redirects`);
}

function parseUrl(text: string): URL {
  const url = new URL(text);
  if (url.protocol === 'http:' || url.protocol === 'https:') return url;
  throw new Error(`unsupported protocol scheme ${JSON.stringify(url.protocol.slice(0, -1))}`);
}

function send(options: HttpCheckOptions, url: URL, sameHost: boolean, signal: AbortSignal): Promise<IncomingMessage> {
  const host = url.hostname.replace(/^\[|\]$/g, '');
  const secure = url.protocol === 'https:';
  return new Promise((resolve, reject) => {
    let request: ClientRequest;
    try {
      request = (secure ? httpsRequest : httpRequest)({
        host,
        port: url.port === '' ? (secure ? 443 : 80) : Number(url.port),
        path: `${url.pathname}${url.search}`,
        method: options.method,
        headers: headersOf(options, url, sameHost),
        agent: false,
        signal,
        ...(url.username === ''
          ? {}
          : { auth: `${decodeURIComponent(url.username)}:${decodeURIComponent(url.password)}` }),
        ...(secure
          ? { secureContext: secureContextOf(options.tls, options.skipVerify), rejectUnauthorized: !options.skipVerify }
          : {}),
        // SNI uses the host of the URL, even if a Host header names another.
        ...(secure ? { servername: options.serverName ?? (isIP(host) === 0 ? host : '') } : {}),
      });
    } catch (error) {
      reject(error);
      return;
    }
    request.once('response', resolve);
    // Node.js emits these events instead of `response` for status 101 and for the CONNECT method.
    for (const event of ['upgrade', 'connect']) {
      request.once(event, (response: IncomingMessage, socket: Duplex) => {
        socket.destroy();
        resolve(response.destroy());
      });
    }
    request.once('close', () => reject(new Error('EOF')));
    request.on('error', (error) => {
      const target = hostPort(host, url.port === '' ? (secure ? 443 : 80) : Number(url.port));
      reject(new Error(dialErrorText(error, target), { cause: error }));
    });
    request.end(options.body);
  });
}

function headersOf(options: HttpCheckOptions, url: URL, sameHost: boolean): OutgoingHttpHeaders {
  const headers: Record<string, string | string[]> = {
    Host: url.host,
    'User-Agent': options.userAgent,
    Accept: 'text/plain, text/*, */*',
    'Accept-Encoding': 'gzip',
  };
  const names = new Map(Object.keys(headers).map((name) => [name.toLowerCase(), name]));
  for (const [name, values] of Object.entries(options.header)) {
    const lower = name.toLowerCase();
    if (!sameHost && ['authorization', 'cookie', 'www-authenticate', 'host'].includes(lower)) continue;
    const value = lower === 'host' ? (values[0] ?? url.host) : [...values];
    const known = names.get(lower);
    if (known !== undefined) delete headers[known];
    headers[name] = value;
  }
  if (options.body !== '') headers['Content-Length'] = String(Buffer.byteLength(options.body));
  headers['Connection'] = 'close';
  return headers;
}

/** Reads the end of the body. As in Consul, a truncated body does not change the status. */
async function readTail(response: IncomingMessage, tail: TailBuffer): Promise<void> {
  if (response.destroyed) return;
  const zipped = response.headers['content-encoding'] === 'gzip';
  const body: Readable = zipped ? response.pipe(createGunzip()) : response;
  // An error of the response is passed to the gunzip stream explicitly, because `pipe` does not forward errors.
  if (zipped) response.once('error', (error) => body.destroy(error));
  try {
    for await (const chunk of body as AsyncIterable<Buffer>) {
      tail.push(chunk);
      if (tail.bytesTotal >= bodyBytesMax) return;
    }
  } catch {
    // A read error is ignored, and the bytes received so far become the check's output.
  }
}
