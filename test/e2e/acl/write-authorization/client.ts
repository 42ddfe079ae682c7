/** An HTTP client that reuses its connections and needs less CPU time than `fetch`. A run sends about 30,000 requests. */
import { Agent, request } from 'node:http';
import { managementToken } from '../../../helpers/agents/acl.ts';

interface Response {
  readonly status: number;
  readonly body: Buffer;
}

export class Client {
  readonly #agent = new Agent({ keepAlive: true });
  readonly #port: number;

  constructor(port: number) {
    this.#port = port;
  }

  /** A string or a buffer is sent unchanged, and any other body is sent as JSON. */
  send(method: string, path: string, token: string, body: unknown = ''): Promise<Response> {
    const payload = typeof body === 'string' || Buffer.isBuffer(body) ? body : JSON.stringify(body);
    const headers = { 'X-Consul-Token': token, 'Content-Length': Buffer.byteLength(payload) };
    return new Promise((resolve, reject) => {
      const options = { host: '127.0.0.1', port: this.#port, agent: this.#agent, method, path, headers };
      const outgoing = request(options, (response) => {
        const chunks: Buffer[] = [];
        response.on('data', (chunk: Buffer) => chunks.push(chunk));
        response.on('end', () => resolve({ status: response.statusCode ?? 0, body: Buffer.concat(chunks) }));
        response.on('error', reject);
      });
      outgoing.on('error', reject).end(payload);
    });
  }

  /** Sends a request with the management token. @throws Error unless the status is 200. */
  async manage(method: string, path: string, body?: unknown): Promise<Buffer> {
    const response = await this.send(method, path, managementToken, body);
    if (response.status !== 200) throw new Error(`${method} ${path}: ${response.status} ${response.body.toString()}`);
    return response.body;
  }

  /** Returns the JSON body of a GET request. A list that does not exist is returned as an empty list. */
  async read<T>(path: string, token = managementToken): Promise<T> {
    const { status, body } = await this.send('GET', path, token);
    if (status !== 200 && status !== 404) throw new Error(`GET ${path}: ${status} ${body.toString()}`);
    return JSON.parse(status === 404 ? '[]' : body.toString()) as T;
  }

  close(): void {
    this.#agent.destroy();
  }
}
