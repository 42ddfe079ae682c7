/** The fuzzer's HTTP and DNS client. It reuses HTTP connections and one UDP socket to reach a high request rate. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { Agent, request } from 'node:http';
import { decode, type DecodedPacket, encode, type RecordType } from 'dns-packet';
import { managementToken } from '../../helpers/fuzz/credentials.ts';
import { loopback } from './targets.ts';

/** The response timeout, in ms, with a margin for a busy machine. */
const responseTimeoutMs = 60_000;
/**
 * The size limit for response headers is raised, because a redirect repeats the URL of the request, which can exceed
 * the default limit of the Node.js client.
 */
const headerBytesMax = 4 * 2 ** 20;
const dnsTimeoutMs = 10_000;

export interface Response {
  readonly status: number;
  readonly bytes: Buffer;
  readonly text: string;
}

export interface Request {
  readonly method: string;
  readonly path: string;
  readonly body?: string | Buffer | undefined;
  readonly token?: string | undefined;
  readonly isChunked?: boolean;
}

export class Client {
  readonly #agent = new Agent({ keepAlive: true });
  readonly #udp = createSocket('udp4');
  readonly #queries = new Map<number, (message: Buffer) => void>();
  #nextQueryId = 0;
  ports = { http: 0, dns: 0 };

  static async create(): Promise<Client> {
    const client = new Client();
    client.#udp.on('message', (message) => client.#queries.get(message.readUInt16BE(0))?.(message));
    await once(client.#udp.bind(0, loopback), 'listening');
    return client;
  }

  get udpAddress(): string {
    return `${loopback}:${this.#udp.address().port}`;
  }

  send({ method, path, body, token = managementToken, isChunked = false }: Request): Promise<Response> {
    const length = isChunked ? { 'Transfer-Encoding': 'chunked' } : { 'Content-Length': Buffer.byteLength(body ?? '') };
    const headers = { 'X-Consul-Token': token, ...(method === 'GET' ? {} : length) };
    return new Promise((resolve, reject) => {
      const options = { host: loopback, port: this.ports.http, method, path, headers, agent: this.#agent };
      const outgoing = request({ ...options, maxHeaderSize: headerBytesMax }, (response) => {
        const chunks: Buffer[] = [];
        response.on('data', (chunk: Buffer) => chunks.push(chunk)).on('error', reject);
        response.on('end', () => {
          const bytes = Buffer.concat(chunks);
          resolve({ status: response.statusCode ?? 0, bytes, text: bytes.toString() });
        });
      });
      const timer = setTimeout(() => outgoing.destroy(new Error('no HTTP response')), responseTimeoutMs);
      outgoing.on('close', () => clearTimeout(timer));
      outgoing.on('error', reject).end(body);
    });
  }

  /** @throws Error unless the status is 200. */
  async require(method: string, path: string, body?: object): Promise<Response> {
    const payload = body === undefined || Buffer.isBuffer(body) ? body : JSON.stringify(body);
    const response = await this.send({ method, path, body: payload });
    if (response.status !== 200)
      throw new Error(`${method} ${path}: ${response.status} ${response.text.slice(0, 500)}`);
    return response;
  }

  async resolve(name: string, type: RecordType): Promise<DecodedPacket> {
    const id = this.#nextQueryId++ & 0xffff;
    let timer: NodeJS.Timeout | undefined;
    try {
      const message = await new Promise<Buffer>((resolve, reject) => {
        this.#queries.set(id, resolve);
        timer = setTimeout(() => reject(new Error(`no DNS response for ${name}`)), dnsTimeoutMs);
        this.#udp.send(encode({ type: 'query', id, flags: 0, questions: [{ type, name }] }), this.ports.dns, loopback);
      });
      return decode(message);
    } finally {
      clearTimeout(timer);
      this.#queries.delete(id);
    }
  }

  closeConnections(): void {
    this.#agent.destroy();
  }

  close(): void {
    this.closeConnections();
    this.#udp.close();
  }
}

/** Whether a name can be sent in a DNS query. */
export function isDnsName(name: string): boolean {
  const isLabel = (label: string): boolean => label !== '' && Buffer.byteLength(label) < 64;
  return Buffer.byteLength(name) < 254 && name.split('.').every(isLabel);
}
