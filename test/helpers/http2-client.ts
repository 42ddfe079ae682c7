/** An HTTP/2 client for tests of the HTTPS listener on loopback. */
import { once } from 'node:events';
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
  type SecureClientSessionOptions,
} from 'node:http2';

export interface Http2Response {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly bytes: Buffer;
  readonly text: string;
}

export class Http2Client {
  readonly session: ClientHttp2Session;
  /** The error codes of the GOAWAY frames received so far. */
  readonly goawayCodes: number[] = [];
  readonly closed: Promise<void>;

  private constructor(session: ClientHttp2Session) {
    this.session = session;
    session.on('error', () => undefined).on('goaway', (code) => this.goawayCodes.push(code));
    this.closed = new Promise((resolve) => session.once('close', resolve));
  }

  /** Connects and waits for the server's settings. The certificate's host name is not checked. */
  static async connect(port: number, options: SecureClientSessionOptions): Promise<Http2Client> {
    const session = connect(`https://127.0.0.1:${port}`, { checkServerIdentity: () => undefined, ...options });
    const client = new Http2Client(session);
    await Promise.race([
      once(session, 'remoteSettings'),
      client.closed.then(() => Promise.reject(new Error('the server closed the connection'))),
    ]);
    return client;
  }

  /** Starts a request. The caller sends the body, unless the method is GET, HEAD or DELETE. */
  open(method: string, path: string, headers: OutgoingHttpHeaders = {}, signal?: AbortSignal): ClientHttp2Stream {
    const stream = this.session.request({ ':method': method, ':path': path, ...headers }, signal && { signal });
    return stream.on('error', () => undefined);
  }

  get(path: string, headers?: OutgoingHttpHeaders): Promise<Http2Response> {
    return responseOf(this.open('GET', path, headers));
  }

  put(path: string, body: string | Buffer, headers?: OutgoingHttpHeaders): Promise<Http2Response> {
    const stream = this.open('PUT', path, { 'content-length': Buffer.byteLength(body), ...headers });
    return responseOf(stream.end(body));
  }

  /** Resolves when the server has processed all frames sent so far. */
  async roundTrip(): Promise<void> {
    await this.get('/v1/status/leader');
  }
}

/** Reads a whole response. It rejects if the stream is reset first. */
export function responseOf(stream: ClientHttp2Stream): Promise<Http2Response> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let headers: IncomingHttpHeaders | undefined;
    const fail = (): void => reject(new Error(`the stream was reset with code ${stream.rstCode}`));
    stream.once('response', (received) => (headers = received));
    stream.on('data', (chunk: Buffer) => chunks.push(chunk));
    stream.once('close', fail).once('end', () => {
      if (headers === undefined || (stream.rstCode ?? 0) !== 0) return fail();
      const bytes = Buffer.concat(chunks);
      resolve({ status: Number(headers[':status']), headers, bytes, text: bytes.toString() });
    });
  });
}
