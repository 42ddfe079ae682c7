/** Runs the built agent, `dist/portolan.js`, in a child process for black-box tests. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Answer, RecordType } from 'dns-packet';
import { freePorts } from '../free-ports.mjs';
import { AgentLauncher } from './agent-launcher.ts';
import { hasLeader, queryDns, sendRequest, type TestResponse } from './agent-requests.ts';
import { bundle } from './bundle.ts';

export interface AgentProcessOptions {
  /** Each agent of a test run needs its own ports. */
  readonly ports: { readonly http: number; readonly dns: number };
  /** The address that the agent serves on. */
  readonly address?: string;
  /** The path of the network namespace file, or "" for the machine's default namespace. */
  readonly netns?: string;
  readonly env?: Readonly<Record<string, string>>;
  readonly args?: readonly string[];
  /** Another program that accepts the same command line. The default is Portolan. */
  readonly program?: string;
}

export class AgentProcess extends AgentLauncher {
  readonly #options: AgentProcessOptions;
  readonly #directory = mkdtempSync(join(tmpdir(), 'portolan-agent-'));
  /** The gossip and server RPC ports. They stay the same across restarts. */
  #clusterPorts: readonly number[] | undefined;

  constructor(options: AgentProcessOptions) {
    super();
    this.#options = options;
  }

  get address(): string {
    return this.#options.address ?? '127.0.0.1';
  }

  get dataDir(): string {
    return join(this.#directory, 'data');
  }

  /** True if the process is not running. */
  get exited(): boolean {
    return !this.isRunning;
  }

  /** The port that other agents join. It is available after the first start. */
  get gossipPort(): number {
    return this.#clusterPorts![0]!;
  }

  /** Starts the agent and waits until it reports a leader. */
  async start(): Promise<void> {
    await this.launch();
    await this.waitUntilReady('a leader', () => hasLeader({ host: this.address, port: this.#options.ports.http }));
  }

  /** Starts the agent without waiting for it to be ready. */
  async launch(): Promise<void> {
    const { ports, netns, env = {}, args = [], program } = this.#options;
    this.#clusterPorts ??= await freePorts(2);
    const [serfLan, server] = this.#clusterPorts;
    const command = [
      ...(program === undefined ? [process.execPath, bundle] : [program]),
      'agent',
      '-dev',
      '-log-level=debug',
      `-http-port=${ports.http}`,
      `-dns-port=${ports.dns}`,
      '-grpc-port=-1',
      `-serf-lan-port=${serfLan}`,
      `-server-port=${server}`,
      // The WAN gossip port is disabled, because these agents never join a WAN pool.
      '-serf-wan-port=-1',
      `-client=${this.address === '127.0.0.1' ? '127.0.0.1' : '0.0.0.0'}`,
      `-data-dir=${this.dataDir}`,
      ...args,
    ];
    this.spawn(command, { netns, env: { ...process.env, ...env } });
  }

  /** Kills the agent and deletes its files. */
  async close(): Promise<void> {
    await this.kill();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  get(path: string): Promise<TestResponse> {
    return this.request('GET', path);
  }

  /** Sends `body` as JSON, even if it is a string. */
  request(method: string, path: string, body?: unknown): Promise<TestResponse> {
    return sendRequest({ host: this.address, port: this.#options.ports.http }, method, path, {
      body: JSON.stringify(body),
    });
  }

  /** Sends a DNS query over UDP and returns the answer section. */
  async dns(name: string, type: RecordType): Promise<readonly Answer[]> {
    return (await queryDns({ host: this.address, port: this.#options.ports.dns }, name, type)).answers ?? [];
  }
}
