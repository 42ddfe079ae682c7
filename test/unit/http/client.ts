/** A keep-alive HTTP client for tests that returns each response as raw text. */
import { connect, type Socket } from 'node:net';
import type { Harness } from './harness.ts';

export const getRequestText = (path: string, headers = ''): string =>
  `GET ${path} HTTP/1.1\r\nHost: h\r\n${headers}\r\n`;

export class Client {
  readonly socket: Socket;
  #received = '';
  #wake: () => void = () => undefined;
  isClosed = false;

  constructor({ port }: Harness) {
    this.socket = connect({ port, host: '127.0.0.1', noDelay: true });
    this.socket.setEncoding('latin1');
    this.socket.on('data', (text: string) => {
      this.#received += text;
      this.#wake();
    });
    this.socket.on('error', () => undefined);
    this.socket.on('close', () => {
      this.isClosed = true;
      this.#wake();
    });
  }

  /** The received text that has not been consumed yet. */
  get received(): string {
    return this.#received;
  }

  send(text: string): void {
    this.socket.write(text);
  }

  /** Returns the next complete response. */
  async nextResponse(): Promise<string> {
    const end = (): number => {
      const head = this.#received.indexOf('\r\n\r\n');
      return head < 0 ? Infinity : head + 4 + Number(/^Content-Length: (\d+)/m.exec(this.#received)?.[1]);
    };
    while (this.#received.length < end()) {
      if (this.isClosed) throw new Error(`closed without a complete response: ${JSON.stringify(this.#received)}`);
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    const length = end();
    const response = this.#received.slice(0, length);
    this.#received = this.#received.slice(length);
    return response;
  }

  async get(path: string, headers = ''): Promise<string> {
    this.send(getRequestText(path, headers));
    return await this.nextResponse();
  }

  /** Sends one request, so that the test does not depend on how the first request of a connection is handled. */
  async warmUp(path = '/v1/kv/warm'): Promise<void> {
    await this.get(path);
  }

  close(): void {
    this.socket.destroy();
  }
}
