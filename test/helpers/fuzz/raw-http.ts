/** An HTTP client that sends arbitrary bytes and reads complete responses, one request at a time on one connection. */
import { connect, type Socket } from 'node:net';

interface RawResponse {
  readonly status: number;
  readonly body: Buffer;
}

/** A response, or the reason why there was none. */
export type RawOutcome = RawResponse | 'closed' | 'silent';

export class RawHttp {
  readonly #port: number;
  #socket: Socket | undefined;
  #received: Buffer = Buffer.alloc(0);
  #wake: (() => void) | undefined;

  constructor(port: number) {
    this.#port = port;
  }

  /**
   * @param bytes the raw request.
   * @param isHead whether the response has no body.
   * @param hangUp whether to half-close the connection after the request.
   * @param limitMs the timeout for the whole response, after which the connection is closed.
   */
  async request(bytes: Uint8Array, limitMs: number, isHead = false, hangUp = false): Promise<RawOutcome> {
    this.#socket ??= this.#connected();
    const socket = this.#socket;
    this.#received = Buffer.alloc(0);
    if (hangUp) socket.end(bytes);
    else socket.write(bytes);
    let silent = false;
    const timer = setTimeout(() => {
      silent = true;
      this.#wake?.();
    }, limitMs);
    try {
      for (;;) {
        const closed = this.#socket !== socket;
        const response = parseResponse(this.#received, isHead, closed);
        if (response !== undefined) {
          if (response.last || hangUp) this.close();
          return response;
        }
        if (closed) return 'closed';
        if (silent) {
          this.close();
          return 'silent';
        }
        await new Promise<void>((wake) => (this.#wake = wake));
      }
    } finally {
      clearTimeout(timer);
    }
  }

  close(): void {
    this.#socket?.destroy();
    this.#socket = undefined;
  }

  #connected(): Socket {
    const socket = connect(this.#port, '127.0.0.1');
    const ended = (): void => {
      socket.destroy();
      if (this.#socket === socket) this.#socket = undefined;
      this.#wake?.();
    };
    socket.setNoDelay(true);
    socket.on('error', ended);
    socket.on('end', ended);
    socket.on('close', ended);
    socket.on('data', (chunk: Buffer) => {
      if (this.#socket !== socket) return;
      this.#received = this.#received.length === 0 ? chunk : Buffer.concat([this.#received, chunk]);
      this.#wake?.();
    });
    return socket;
  }
}

/**
 * Parses the response at the start of `bytes`. Returns undefined if it is incomplete. `last` means that the connection
 * cannot be reused.
 */
function parseResponse(bytes: Buffer, isHead: boolean, closed: boolean): (RawResponse & { last: boolean }) | undefined {
  const headEnd = bytes.indexOf('\r\n\r\n');
  if (headEnd < 0) return undefined;
  const head = bytes.toString('latin1', 0, headEnd);
  const status = Number(/^HTTP\/1\.[01] (\d{3})/.exec(head)?.[1] ?? Number.NaN);
  if (Number.isNaN(status)) throw new Error(`not an HTTP response: ${head.slice(0, 200)}`);
  const rest = bytes.subarray(headEnd + 4);
  if (status === 100) return parseResponse(rest, isHead, closed);
  const last = /^connection: close\r?$/im.test(head);
  if (isHead || status === 204 || status === 304) return { status, body: Buffer.alloc(0), last };
  const length = /^content-length: (\d+)\r?$/im.exec(head)?.[1];
  if (length !== undefined) {
    return rest.length < Number(length) ? undefined : { status, body: rest.subarray(0, Number(length)), last };
  }
  if (/^transfer-encoding: chunked\r?$/im.test(head)) {
    const parts: Buffer[] = [];
    for (let at = 0; ;) {
      const line = rest.indexOf('\r\n', at);
      if (line < 0) return undefined;
      const size = Number.parseInt(rest.toString('latin1', at, line), 16);
      if (rest.length < line + 2 + size + 2) return undefined;
      if (size === 0) return { status, body: Buffer.concat(parts), last };
      parts.push(rest.subarray(line + 2, line + 2 + size));
      at = line + 2 + size + 2;
    }
  }
  return closed ? { status, body: rest, last: true } : undefined;
}
