/** Responds to requests that the HTTP parser rejects. */
import type { Duplex } from 'node:stream';
import type { Clock } from '../../base/interfaces/index.ts';
import type { ByteString } from '../../base/lib/index.ts';
import { notAllowed } from '../dispatch.ts';
import type { Endpoint } from '../endpoint.ts';
import { percentDecode } from '../query-string.ts';
import { empty, type Header, textType, withDefaultHeaders } from '../response.ts';
import { type HttpParseError, incompleteCode } from './listeners.ts';

/** How long the connection stays open so that the client can read the error. */
const lingerMs = 500;

const badRequest = '400 Bad Request';
/** Status lines by Node.js error code. */
const statusByErrorCode: Readonly<Record<string, string>> = {
  HPE_HEADER_OVERFLOW: '431 Request Header Fields Too Large',
  ERR_HTTP_REQUEST_TIMEOUT: '408 Request Timeout',
};

/**
 * Writes the error response for a request that Node's HTTP parser rejected. A request with an unknown method gets a 405
 * or 404, as in Consul, instead of a generic 400.
 */
export function respondToParseError(
  error: HttpParseError,
  socket: Duplex,
  deps: {
    readonly clock: Clock;
    readonly endpointAt: (path: ByteString) => Endpoint | null;
    readonly configured: readonly Header[];
    readonly common: readonly Header[];
  },
): void {
  if (!socket.writable) return;
  // The socket is destroyed after a delay, because closing it immediately could reset the connection before the client
  // has read the response.
  deps.clock.after(lingerMs, () => socket.destroy());
  const packet = Buffer.isBuffer(error.rawPacket) ? error.rawPacket.toString('latin1') : '';
  const line = /^([A-Z]+) (\/\S*) HTTP\/1\.[01]\r?\n/.exec(packet);
  if (error.code !== 'HPE_INVALID_METHOD' || line === null) {
    const status = statusByErrorCode[error.code ?? ''] ?? badRequest;
    const headers = withDefaultHeaders(deps.configured, [
      ['Content-Type', textType],
      ['Connection', 'close'],
    ]);
    const body = status + (status === badRequest ? explanationOf(error, packet) : '');
    socket.end(Buffer.concat([encodeHead(status, headers), Buffer.from(body)]));
    return;
  }
  const [, method = '', url = ''] = line;
  const path = percentDecode(url.split('?', 1)[0]!);
  const endpoint = path === null ? null : deps.endpointAt(path);
  const response = endpoint === null ? empty(404) : notAllowed(endpoint, method);
  const headers = withDefaultHeaders(endpoint === null ? deps.configured : deps.common, [
    ...response.headers,
    ['Content-Length', String(response.body?.bytes.length ?? 0)],
    ['Connection', 'close'],
  ]);
  const phrase = response.status === 405 ? 'Method Not Allowed' : 'Not Found';
  const head = encodeHead(`${response.status} ${phrase}`, headers);
  socket.end(Buffer.concat([head, response.body?.bytes ?? new Uint8Array()]));
}

function encodeHead(status: string, headers: readonly Header[]): Buffer {
  const lines = headers.map(([name, value]) => `${name}: ${value}\r\n`).join('');
  return Buffer.from(`HTTP/1.1 ${status}\r\n${lines}\r\n`, 'latin1');
}

/** Returns the suffix that says why a request is malformed. It never repeats the request, which can hold a token. */
function explanationOf({ code, reason }: HttpParseError, packet: string): string {
  if (code === incompleteCode) return ': the request is incomplete';
  // A client of another protocol gets the same text as from Consul.
  if (code === 'HPE_INVALID_METHOD' && !/^.* HTTP\//.test(packet)) return '';
  if (code === 'HPE_INVALID_URL' || /^[A-Z]+ \/\S* [^\r\n]* HTTP\/1\.[01]\r?\n/.test(packet)) {
    return ': the URL is invalid; percent-encode spaces and non-ASCII characters';
  }
  const [head = ''] = packet.split('\r\n\r\n', 1);
  if (/^[A-Z]+ \//.test(head) && /(?<!\r)\n/.test(head)) return ': each line must end with CR LF, not only with LF';
  return reason === undefined ? '' : `: ${reason}`;
}
