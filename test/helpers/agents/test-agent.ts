/** Runs the built agent with a real data directory and any configuration, for end-to-end tests on loopback. */
import { type ChildProcess, spawn } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type IncomingHttpHeaders, request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { decode, type DecodedPacket, encode, type RecordType } from 'dns-packet';
import { freePorts } from '../free-ports.mjs';
import { waitUntil } from '../wait.ts';
import { bundle } from './bundle.ts';

/** The timeout of a start or a graceful stop on a busy machine, in ms. */
const transitionTimeoutMs = 60_000;
/** The timeout of a DNS query on a busy machine, in ms. */
const dnsTimeoutMs = 10_000;

export interface TestAgentOptions {
  /** The kind of agent. The default, `server`, is a single server with its log on disk. */
  readonly mode?: 'server' | 'client' | 'dev';
  /** Configuration keys, which override the defaults of this helper. */
  readonly config?: object;
  readonly args?: readonly string[];
  readonly nodeArgs?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

export interface TestResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
  readonly json: unknown;
}

type Ports = Readonly<Record<'http' | 'dns' | 'server' | 'serf_lan' | 'serf_wan', number>>;

export class TestAgent {
  readonly directory = mkdtempSync(join(tmpdir(), 'portolan-agent-'));
  readonly dataDir = join(this.directory, 'data');
  readonly configFile = join(this.directory, 'config.json');
  readonly ports: Ports;
  readonly #options: TestAgentOptions;
  #child: ChildProcess | undefined;
  /** Standard output and standard error of all runs. */
  log = '';

  private constructor(options: TestAgentOptions, ports: Ports) {
    this.#options = options;
    this.ports = ports;
    this.configure(options.config ?? {});
  }

  /** Creates an agent without starting it. */
  static async create(options: TestAgentOptions = {}): Promise<TestAgent> {
    const [http, dns, server, lan, wan] = await freePorts(5);
    return new TestAgent(options, { http: http!, dns: dns!, server: server!, serf_lan: lan!, serf_wan: wan! });
  }

  static async start(options: TestAgentOptions = {}): Promise<TestAgent> {
    const agent = await TestAgent.create(options);
    try {
      await agent.start();
    } catch (error) {
      await agent.close();
      throw error;
    }
    return agent;
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  get exitCode(): number | null {
    return this.#child?.exitCode ?? null;
  }

  get isRunning(): boolean {
    return this.#child !== undefined && this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** The command line after the Node.js executable. */
  get argv(): string[] {
    const { mode = 'server', args = [], nodeArgs = [] } = this.#options;
    const modeArgs = mode === 'dev' ? ['-dev'] : [];
    return [...nodeArgs, bundle, 'agent', ...modeArgs, `-config-file=${this.configFile}`, ...args];
  }

  /** Replaces the configuration file; the agent reads it at the next start or reload. */
  configure(config: object): void {
    const { mode = 'server' } = this.#options;
    const defaults = {
      node_name: `node-${this.ports.http}`,
      bind_addr: '127.0.0.1',
      data_dir: this.dataDir,
      ...(mode === 'server' ? { server: true, bootstrap: true, performance: { raft_multiplier: 1 } } : {}),
    };
    const ports = { ...this.ports, grpc: -1, ...(config as { ports?: object }).ports };
    writeFileSync(this.configFile, JSON.stringify({ ...defaults, ...config, ports }));
  }

  /** Starts the process and returns at once. */
  launch(): void {
    const env = { ...process.env, ...this.#options.env };
    const child = spawn(process.execPath, this.argv, { env, stdio: ['ignore', 'pipe', 'pipe'] });
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk: Buffer) => (this.log += chunk.toString()));
    }
    this.#child = child;
  }

  /** Starts the process and waits until it reports a leader. */
  async start(): Promise<void> {
    this.launch();
    await waitUntil(
      () => `a leader\n${this.log}`,
      async () => {
        if (!this.isRunning) throw new Error(`the agent exited with code ${this.exitCode}\n${this.log}`);
        const response = await this.get('/v1/status/leader').catch(() => undefined);
        return response?.status === 200 && response.json !== '';
      },
      transitionTimeoutMs,
    );
  }

  /** Sends a signal and waits for the exit. Returns the exit code, or null if a signal ended the process. */
  async stop(signal: NodeJS.Signals = 'SIGKILL'): Promise<number | null> {
    const child = this.#child;
    if (child === undefined || !this.isRunning) return this.exitCode;
    const exited = once(child, 'exit');
    child.kill(signal);
    const timer = setTimeout(() => child.kill('SIGKILL'), transitionTimeoutMs);
    await exited;
    clearTimeout(timer);
    return child.exitCode;
  }

  async restart(): Promise<void> {
    await this.stop();
    await this.start();
  }

  /** Kills the process and deletes its files. */
  async close(): Promise<void> {
    await this.stop();
    rmSync(this.directory, { recursive: true, force: true });
  }

  get(path: string, token?: string): Promise<TestResponse> {
    return this.request('GET', path, undefined, token);
  }

  put(path: string, body?: unknown, token?: string): Promise<TestResponse> {
    return this.request('PUT', path, body, token);
  }

  /** A string or a buffer is sent unchanged; any other body is sent as JSON. */
  request(method: string, path: string, body?: unknown, token?: string): Promise<TestResponse> {
    const payload =
      body === undefined || typeof body === 'string' || Buffer.isBuffer(body) ? body : JSON.stringify(body);
    const headers = token === undefined ? {} : { 'X-Consul-Token': token };
    return new Promise((resolve, reject) => {
      const target = { host: '127.0.0.1', port: this.ports.http, method, path, headers, agent: false };
      const outgoing = request(target, (response) => {
        text(response).then((content) => {
          resolve({
            status: response.statusCode ?? 0,
            headers: response.headers,
            text: content,
            json: tryJson(content),
          });
        }, reject);
      });
      outgoing.on('error', reject);
      outgoing.end(payload);
    });
  }

  /** Sends one DNS query over UDP. */
  async dns(name: string, type: RecordType): Promise<DecodedPacket> {
    const socket = createSocket('udp4');
    try {
      socket.send(encode({ type: 'query', id: 1, flags: 0, questions: [{ type, name }] }), this.ports.dns, '127.0.0.1');
      const [message] = await once(socket, 'message', { signal: AbortSignal.timeout(dnsTimeoutMs) });
      return decode(message as Buffer);
    } finally {
      socket.close();
    }
  }
}

function tryJson(content: string): unknown {
  try {
    return JSON.parse(content);
  } catch {
    return undefined;
  }
}
