/**
 * Sends requests from the network namespace of a host or container. Tests use it to reach endpoints that they cannot
 * reach directly, and to verify that an address is reachable from that location.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type Answer, decode, encode, type RecordType } from 'dns-packet';
import type { TestEngine } from '../../helpers/engine/dockerd.ts';

/** The request timeout, in ms. It is long enough for a busy machine. */
const requestTimeoutMs = 15_000;
/**
 * The UDP payload size for DNS queries, in bytes. Several instances and their addresses fit in one datagram of this
 * size.
 */
const dnsPayloadMax = 4096;

export interface Endpoint {
  readonly protocol: 'tcp' | 'udp';
  readonly address: string;
  readonly port: number;
}

export class NamespaceClient {
  readonly #child: ChildProcess;
  readonly #waiting = new Map<number, { done: (data: Buffer) => void; fail: (error: Error) => void }>();
  #nextId = 0;

  /** @param netns The path of a network namespace file. */
  constructor(netns: string) {
    const program = join(import.meta.dirname, 'namespace-client-process.mjs');
    const child = spawn('nsenter', [`--net=${netns}`, process.execPath, program], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    createInterface({ input: child.stdout }).on('line', (line) => {
      const { id, data, error } = JSON.parse(line) as { id: number; data?: string; error?: string };
      const waiting = this.#waiting.get(id);
      this.#waiting.delete(id);
      if (data === undefined) waiting?.fail(new Error(error));
      else waiting?.done(Buffer.from(data, 'base64'));
    });
    child.on('exit', () => {
      for (const { fail } of this.#waiting.values()) fail(new Error(`the client in ${netns} has exited`));
    });
    child.stdin.on('error', () => undefined);
    this.#child = child;
  }

  /** Creates a client in the network namespace of a running container. */
  static async in(engine: TestEngine, container: string): Promise<NamespaceClient> {
    return new NamespaceClient(`/proc/${await engine.docker('inspect', '-f', '{{.State.Pid}}', container)}/ns/net`);
  }

  /** Sends data and returns the response: everything until the TCP connection closes, or one UDP datagram. */
  exchange(endpoint: Endpoint, data: string | Uint8Array): Promise<Buffer> {
    const id = this.#nextId++;
    const line = { id, ...endpoint, data: Buffer.from(data).toString('base64'), limitMs: requestTimeoutMs };
    return new Promise((done, fail) => {
      if (this.#child.exitCode !== null) throw new Error('this client has exited');
      this.#waiting.set(id, { done, fail });
      this.#child.stdin!.write(`${JSON.stringify(line)}\n`);
    });
  }

  /** Returns the body of the HTTP or UDP response, or the error message if the request fails. */
  async probe(endpoint: Endpoint): Promise<string> {
    const { protocol, address, port } = endpoint;
    const response = protocol === 'tcp' ? this.page(address, port) : this.exchange(endpoint, '?');
    return (await response.catch((error: Error) => error.message)).toString().trim();
  }

  /** Returns the body of an HTTP response. Rejects unless the status is 200. */
  async page(address: string, port: number, path = '/'): Promise<string> {
    const request = `GET ${path} HTTP/1.0\r\nHost: ${address}\r\n\r\n`;
    const text = (await this.exchange({ protocol: 'tcp', address, port }, request)).toString();
    const split = text.indexOf('\r\n\r\n');
    if (!/^HTTP\/1\.\d 200 /.test(text) || split < 0)
      throw new Error(`not a page: ${JSON.stringify(text.slice(0, 200))}`);
    return text.slice(split + 4);
  }

  async json<T>(address: string, port: number, path: string): Promise<T> {
    return JSON.parse(await this.page(address, port, path)) as T;
  }

  /** Sends a DNS query and returns the answer and additional sections. */
  async dns(
    server: { readonly address: string; readonly port: number },
    name: string,
    type: RecordType,
  ): Promise<{ readonly answers: readonly Answer[]; readonly additionals: readonly Answer[] }> {
    const query = encode({
      type: 'query',
      id: 1,
      questions: [{ type, name }],
      additionals: [
        {
          type: 'OPT',
          name: '.',
          udpPayloadSize: dnsPayloadMax,
          extendedRcode: 0,
          ednsVersion: 0,
          flags: 0,
          flag_do: false,
          options: [],
        },
      ],
    });
    const { answers = [], additionals = [] } = decode(await this.exchange({ protocol: 'udp', ...server }, query));
    return { answers, additionals };
  }

  async close(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const ended = once(this.#child, 'exit');
    this.#child.kill();
    await ended;
  }
}
