/**
 * HTTP checks open a new connection for each run and follow redirects. Status 2xx is passing, 429 is warning and any
 * other is critical. The output is the end of the body. The request headers match Consul's, because servers log and
 * filter by them. The check of a container follows redirects only within its own host and port, because the container
 * chooses the redirect and the output is published.
 */
import {
  request as httpRequest,
  type ClientRequest,
  type IncomingMessage,
  type OutgoingHttpHeaders,
  type RequestOptions,
} from 'node:http';
import { request as httpsRequest } from 'node:https';
import { connect, type LookupFunction } from 'node:net';
import type { Duplex, Readable } from 'node:stream';
import { createGunzip } from 'node:zlib';
import type { Clock } from '../../../base/interfaces/index.ts';
import { TailBuffer, hostPort, redactUrlAndQuery } from '../../../base/lib/index.ts';
import { tailText } from '../output-limit.ts';
import type { CheckStatus } from '../../../base/model/index.ts';
import type { CheckResult, CheckRunner } from '../runner.ts';
import { dialErrorText } from './dial-error.ts';
import { runProbe } from './network-probe.ts';
import { type CheckTls, secureContextOf, serverNameOptions } from './tls-options.ts';

export const userAgentDefault = 'Consul Health Check';
const redirectsMax = 10;
const redirectCodes: readonly number[] = [301, 302, 303, 307, 308];
/** The length at which the target of a redirect is cut in the output, in characters. A DNS name has at most 253. */
const targetLengthMax = 300;
/**
 * Reading stops after this many bytes of the decompressed body, so that an endless response does not occupy the CPU.
 */
const bodyBytesMax = 8 * 1024 * 1024;

export interface HttpCheckOptions {
  readonly url: string;
  readonly method: string;
  readonly header: Readonly<Record<string, readonly string[]>>;
  readonly body: string;
  /** Treats a redirect as the final response. */
  readonly disableRedirects?: boolean;
  /** Treats a redirect to another host or port as a passing response. */
  readonly staysOnTarget?: boolean;
  /** Replaces the system's resolver. */
  readonly lookup?: LookupFunction | undefined;
  readonly timeoutMs: number;
  readonly outputBytesMax: number;
  readonly skipVerify: boolean;
  readonly serverName: string | undefined;
  readonly userAgent: string;
  readonly tls: CheckTls;
  readonly clock: Clock;
}

/**
 * The state of one check run, including its current request. The request is cancelled with `destroy` instead of an
 * AbortSignal. A signal would be slow, because it would create two errors with stack traces after every successful
 * check.
 */
interface Run {
  request?: ClientRequest;
  /** The `host:port` of that request. */
  address?: string;
  isEnded: boolean;
  /** The target of the last redirect that was followed, without its credentials, parameters and query. */
  redirectedTo?: string;
  /** The origin of a redirect that `staysOnTarget` has stopped. */
  stoppedAt?: string;
}

export function httpRunner(options: HttpCheckOptions): CheckRunner {
  const { method, clock, timeoutMs } = options;
  const url = redactUrlAndQuery(options.url);
  const failure = (reason: string, run: Run): CheckResult => ({
    status: 'critical',
    output: `${method.slice(0, 1)}${method.slice(1).toLowerCase()} ${JSON.stringify(url)}: ${reason}${redirectNote(run)}`,
  });
  return {
    endsByTimeout: true,
    run(report, signal) {
      const tail = new TailBuffer(options.outputBytesMax);
      const run: Run = { isEnded: false };
      let response: IncomingMessage | undefined;
      // Once the headers have arrived, the status code determines the check's status, even if the body times out.
      const result = (): CheckResult => {
        if (response === undefined) {
          // This tells a blocked connection from a slow program.
          const dial = run.request?.socket?.connecting === true ? `: dial tcp ${run.address}: i/o timeout` : '';
          return failure(`context deadline exceeded (Client.Timeout exceeded while awaiting headers)${dial}`, run);
        }
        const { statusCode = 0, statusMessage = '' } = response;
        const summary = `HTTP ${method} ${url}: ${statusCode} ${statusMessage}`;
        if (run.stoppedAt !== undefined) {
          return { status: 'passing', output: `${summary} (the redirect to ${run.stoppedAt} was not followed)` };
        }
        const body = tailText(tail.bytes(), tail.bytesTotal);
        const status = statusOf(statusCode);
        return { status, output: `${summary}${status === 'passing' ? '' : redirectNote(run)} Output: ${body}` };
      };
      return runProbe({ clock, timeoutMs, onTimeout: result, report, signal }, (end) => {
        const exchange = async (): Promise<void> => {
          response = await requestWithRedirects(options, run);
          await readTail(response, tail);
        };
        exchange().then(
          () => end(result()),
          (error: Error) => end(failure(error.message, run)),
        );
        return () => {
          run.isEnded = true;
          run.request?.destroy();
        };
      });
    },
  };
}

const redirectNote = ({ redirectedTo }: Run): string =>
  redirectedTo === undefined ? '' : ` (after a redirect to ${redirectedTo})`;

function statusOf(code: number): CheckStatus {
  if (code >= 200 && code <= 299) return 'passing';
  return code === 429 ? 'warning' : 'critical';
}

async function requestWithRedirects(options: HttpCheckOptions, run: Run): Promise<IncomingMessage> {
  let url = parseUrl(options.url);
  let current = options;
  const first = url;
  for (let redirects = 0; redirects <= redirectsMax; redirects++) {
    const response = await send(current, url, url.host === first.host, run);
    const code = response.statusCode ?? 0;
    const location = redirectCodes.includes(code) ? response.headers.location : undefined;
    if (location === undefined || options.disableRedirects === true || run.isEnded) return response;
    response.destroy();
    const next = new URL(location, url);
    if (options.staysOnTarget === true && !isSameTarget(next, first)) {
      run.stoppedAt = `${next.protocol}//${next.host}`.slice(0, targetLengthMax);
      return response;
    }
    run.redirectedTo = `${next.protocol}//${next.host}${next.pathname.split(';')[0]}`.slice(0, targetLengthMax);
    url = parseUrl(next.href);
    if (code < 307) current = { ...options, method: current.method === 'HEAD' ? 'HEAD' : 'GET', body: '' };
  }
  throw new Error(`stopped after ${redirectsMax} redirects`);
}

const portOf = (url: URL): number => Number(url.port || (url.protocol === 'https:' ? 443 : 80));

function isSameTarget(a: URL, b: URL): boolean {
  return a.hostname === b.hostname && portOf(a) === portOf(b);
}

function parseUrl(text: string): URL {
  const url = new URL(text);
  if (url.protocol === 'http:' || url.protocol === 'https:') return url;
  throw new Error(`unsupported protocol scheme ${JSON.stringify(url.protocol.slice(0, -1))}`);
}

function send(options: HttpCheckOptions, url: URL, sameHost: boolean, run: Run): Promise<IncomingMessage> {
  const host = url.hostname.replace(/^\[|\]$/g, '');
  const secure = url.protocol === 'https:';
  const port = portOf(url);
  return new Promise((resolve, reject) => {
    const { method, lookup } = options;
    // Unused options are omitted, because Node.js copies all of them several times for each request.
    const target: RequestOptions = {
      host,
      port,
      path: `${url.pathname}${url.search}`,
      method,
      headers: headersOf(options, url, sameHost),
    };
    if (url.username !== '') target.auth = `${decodeURIComponent(url.username)}:${decodeURIComponent(url.password)}`;
    // Plain HTTP uses a directly opened socket. Setting up a connection pool for one request wastes CPU time.
    if (!secure) target.createConnection = () => connect({ host, port, lookup, noDelay: true });
    const request = secure ? requestOverTls(target, host, options) : httpRequest(target);
    run.request = request;
    run.address = hostPort(host, port);
    let hasResponse = false;
    request.on('response', (response) => {
      hasResponse = true;
      resolve(response);
    });
    request.on('close', () => {
      if (!hasResponse) reject(new Error('EOF'));
    });
    // Node.js emits these events instead of `response` for status 101 and for the CONNECT method.
    const onTakeOver = (response: IncomingMessage, socket: Duplex): void => {
      socket.destroy();
      resolve(response.destroy());
    };
    request.on('upgrade', onTakeOver).on('connect', onTakeOver);
    request.on('error', (error) => reject(new Error(dialErrorText(error, hostPort(host, port)), { cause: error })));
    request.end(options.body);
  });
}

function requestOverTls(target: RequestOptions, host: string, options: HttpCheckOptions): ClientRequest {
  const tls = {
    secureContext: secureContextOf(options.tls, options.skipVerify),
    rejectUnauthorized: !options.skipVerify,
    // The TLS server name (SNI) is the host of the URL, even if the check sets a different Host header.
    ...serverNameOptions(options.serverName ?? host),
  };
  return httpsRequest({ ...target, ...tls, lookup: options.lookup, agent: false });
}

/** The headers that a configured header replaces, by their names in lower case. */
const defaultHeaderNames: ReadonlyMap<string, string> = new Map(
  ['Host', 'User-Agent', 'Accept', 'Accept-Encoding'].map((name) => [name.toLowerCase(), name]),
);

function headersOf(options: HttpCheckOptions, url: URL, sameHost: boolean): OutgoingHttpHeaders {
  const headers: Record<string, string | string[]> = {
    Host: url.host,
    'User-Agent': options.userAgent,
    Accept: 'text/plain, text/*, */*',
    'Accept-Encoding': 'gzip',
  };
  for (const [name, values] of Object.entries(options.header)) {
    const lower = name.toLowerCase();
    if (!sameHost && ['authorization', 'cookie', 'www-authenticate', 'host'].includes(lower)) continue;
    const value = lower === 'host' ? (values[0] ?? url.host) : [...values];
    const known = defaultHeaderNames.get(lower);
    if (known !== undefined) delete headers[known];
    headers[name] = value;
  }
  if (options.body !== '') headers['Content-Length'] = String(Buffer.byteLength(options.body));
  headers['Connection'] = 'close';
  return headers;
}

/**
 * Reads the response body and keeps its last bytes in `tail`. As in Consul, a body that is cut off by a connection
 * error does not change the check's status.
 */
function readTail(response: IncomingMessage, tail: TailBuffer): Promise<void> {
  if (response.destroyed) return Promise.resolve();
  const zipped = response.headers['content-encoding'] === 'gzip';
  const body: Readable = zipped ? response.pipe(createGunzip()) : response;
  // An error of the response is passed to the gunzip stream explicitly, because `pipe` does not forward errors.
  if (zipped) response.once('error', (error) => body.destroy(error));
  return new Promise((resolve) => {
    body.on('data', (chunk: Buffer) => {
      tail.push(chunk);
      if (tail.bytesTotal >= bodyBytesMax) body.destroy();
    });
    // After a read error, the bytes received so far become the check's output.
    const done = (): void => resolve();
    body.on('end', done).on('error', done).on('close', done);
  });
}
