/**
 * Runs a mixed cluster of Consul and Portolan servers and clients on the hosts of a test network, all with the same
 * command line. A test can kill, pause and restart each member, and query it over HTTP and DNS.
 */
import { type ChildProcess, execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:http';
import { join, resolve } from 'node:path';
import type { Answer, RecordType } from 'dns-packet';
import { waitUntil } from '../wait.ts';
import { AgentLauncher } from './agent-launcher.ts';
import { queryDns, type RequestOptions, sendRequest, type TestResponse } from './agent-requests.ts';
import { bundle } from './bundle.ts';
import { copyProgram } from './copy-program.ts';
import type { Host, Network } from './namespaces.ts';

const root = resolve(import.meta.dirname, '../../..');
/** The folder that keeps the logs of failed tests. */
const keptLogs = join(root, '.cache/cluster-logs');

export const ports = { http: 8500, dns: 8600, server: 8300, serfLan: 8301, serfWan: 8302 } as const;

/** The timeout of a graceful shutdown (ms). Leaving a cluster takes up to 15 s. */
const stopLimitMs = 30_000;
/** The timeout for a new cluster to elect a leader, or for a client to join (ms). */
const formLimitMs = 60_000;
/** The default timeout of an HTTP request (ms). */
const responseLimitMs = 15_000;
const commandLimitMs = 60_000;

/** Which program a member runs. */
export type Kind = 'consul' | 'portolan';

export interface MemberOptions {
  readonly name: string;
  readonly kind: Kind;
  readonly server: boolean;
  /** Settings that override the cluster's. */
  readonly config?: Readonly<Record<string, unknown>>;
  readonly env?: Readonly<Record<string, string>>;
  /** Restarts the member this long after it exits on its own, as a supervisor would (ms). The default is no restart. */
  readonly restartMs?: number;
  /** The last octet of the member's address. The default is the next free one. */
  readonly number?: number;
}

export interface ClusterOptions {
  readonly network: Network;
  /** The path of the Consul binary. */
  readonly consul: string;
  /** Settings of every member. */
  readonly config?: Readonly<Record<string, unknown>>;
  /** Settings of every server. */
  readonly serverConfig?: Readonly<Record<string, unknown>>;
}

export type HttpResponse = Omit<TestResponse, 'json'>;

export interface CommandResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

export class Member extends AgentLauncher {
  readonly name: string;
  readonly kind: Kind;
  readonly server: boolean;
  readonly host: Host;
  readonly dataDir: string;
  readonly logFile: string;
  readonly nodeId: string = randomUUID();
  readonly #command: readonly string[];
  readonly #config: () => Readonly<Record<string, unknown>>;
  readonly #env: Readonly<Record<string, string>>;
  readonly #http = new Agent({ keepAlive: true });
  readonly #restartMs: number | undefined;
  /** The latest run, until the test stops it. */
  #run: ChildProcess | undefined;

  /** @param shared returns the cluster-wide settings, and is called at each start. */
  constructor(
    host: Host,
    options: MemberOptions,
    command: readonly string[],
    shared: () => Readonly<Record<string, unknown>>,
  ) {
    const logFile = join(host.directory, 'log');
    super(logFile);
    this.name = options.name;
    this.kind = options.kind;
    this.server = options.server;
    this.host = host;
    this.dataDir = join(host.directory, 'data');
    this.logFile = logFile;
    this.#command = command;
    this.#env = options.env ?? {};
    this.#restartMs = options.restartMs;
    this.#config = () => ({
      node_name: options.name,
      node_id: this.nodeId,
      server: options.server,
      data_dir: this.dataDir,
      bind_addr: host.address,
      client_addr: '0.0.0.0',
      ...shared(),
      ...options.config,
    });
  }

  get address(): string {
    return this.host.address;
  }

  /** The process ID, or 0 after the test has stopped the member. */
  override get pid(): number {
    return this.#run?.pid ?? 0;
  }

  get running(): boolean {
    return this.#run !== undefined && this.isRunning;
  }

  /** True if the process has exited on its own and will not be restarted. */
  get hasExitedForGood(): boolean {
    return this.#run !== undefined && !this.running && this.#restartMs === undefined;
  }

  /** The end of the log, for failure messages. */
  get logTail(): string {
    return `${this.name}: …${this.log.slice(-3000)}`;
  }

  /** The current resident memory of the process, in bytes. */
  get residentBytes(): number {
    return Number(/^VmRSS:\s+(\d+) kB/m.exec(readFileSync(`/proc/${this.pid}/status`, 'utf8'))?.[1]) * 1024;
  }

  /** The total time that the process has waited for a CPU (ms), or 0 if the kernel does not report it. */
  get cpuWaitMs(): number {
    const file = `/proc/${this.pid}/schedstat`;
    return existsSync(file) ? Number(readFileSync(file, 'utf8').split(' ')[1]) / 1e6 : 0;
  }

  /**
   * Starts the member without waiting for it to be ready.
   * @param config overrides the member's settings for this start and for automatic restarts.
   */
  start(config: Readonly<Record<string, unknown>> = {}): void {
    if (this.running) throw new Error(`${this.name} is already running`);
    const file = join(this.host.directory, 'config.json');
    writeFileSync(file, JSON.stringify({ ...this.#config(), ...config }, null, 2));
    const child = this.spawn([...this.#command, 'agent', `-config-file=${file}`], {
      netns: this.host.netnsPath,
      cwd: this.host.directory,
      env: { ...process.env, ...this.#env },
    });
    this.#run = child;
    const restartMs = this.#restartMs;
    if (restartMs === undefined) return;
    child.once('exit', () => {
      setTimeout(() => {
        // Do not restart if the test has stopped or restarted the member in the meantime.
        if (this.#run === child) this.start(config);
      }, restartMs);
    });
  }

  /**
   * Shuts the member down gracefully.
   * @returns the exit code, or null if a signal ended the process.
   */
  stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<number | null> {
    return this.end(signal);
  }

  /** Suspends the process to simulate a stalled machine. */
  pause(): void {
    this.signal('SIGSTOP');
  }

  resume(): void {
    this.signal('SIGCONT');
  }

  override end(signal: NodeJS.Signals, limitMs = stopLimitMs): Promise<number | null> {
    this.#run = undefined;
    this.#http.destroy();
    return super.end(signal, limitMs);
  }

  /**
   * Sends one HTTP request, and resolves for any status.
   * @throws if the connection fails or times out.
   */
  request(method: string, path: string, options: RequestOptions = {}): Promise<HttpResponse> {
    const target = { host: this.address, port: ports.http, agent: this.#http };
    return sendRequest(target, method, path, { timeoutMs: responseLimitMs, ...options });
  }

  /**
   * Returns the parsed JSON body.
   * @throws if the status is not 200.
   */
  async get<T>(path: string, options: RequestOptions = {}): Promise<T> {
    return this.#json<T>('GET', path, options);
  }

  async put<T>(path: string, body?: string | object, options: RequestOptions = {}): Promise<T> {
    return this.#json<T>('PUT', path, { ...options, ...(body === undefined ? {} : { body }) });
  }

  async #json<T>(method: string, path: string, options: RequestOptions): Promise<T> {
    const { status, text } = await this.request(method, path, options);
    if (status !== 200) throw new Error(`${this.name}: ${method} ${path}: ${status} ${text.trim()}`);
    return (text === '' ? undefined : JSON.parse(text)) as T;
  }

  /** Sends a DNS query over UDP and returns the answer section. */
  async dns(name: string, type: RecordType): Promise<readonly Answer[]> {
    return (await queryDns({ host: this.address, port: ports.dns }, name, type)).answers ?? [];
  }
}

interface MemberRecord {
  readonly Name: string;
  readonly Status: number;
}

/** The value of `Status` in the member list for a member that is alive. */
const alive = 1;

export class Cluster {
  readonly network: Network;
  readonly #consul: string;
  readonly #config: Readonly<Record<string, unknown>>;
  readonly #serverConfig: Readonly<Record<string, unknown>>;
  readonly #bundle: string;
  readonly #members = new Map<string, Member>();
  #keepsLogs = false;

  constructor({ network, consul, config = {}, serverConfig = {} }: ClusterOptions) {
    this.network = network;
    this.#consul = consul;
    this.#config = config;
    this.#serverConfig = serverConfig;
    this.#bundle = join(network.directory, 'portolan.js');
    // Use a copy, so that a concurrent build does not affect the test.
    if (existsSync(bundle)) copyProgram(bundle, this.#bundle);
  }

  get members(): readonly Member[] {
    return [...this.#members.values()];
  }

  get servers(): readonly Member[] {
    return this.members.filter(({ server }) => server);
  }

  get clients(): readonly Member[] {
    return this.members.filter(({ server }) => !server);
  }

  member(name: string): Member {
    const found = this.#members.get(name);
    if (found === undefined) throw new Error(`no member ${name}`);
    return found;
  }

  /** Returns the command that starts a program of this kind. */
  command(kind: Kind): readonly string[] {
    return kind === 'consul' ? [this.#consul] : [process.execPath, this.#bundle];
  }

  /** Adds a member on a new host without starting it. */
  add(options: MemberOptions): Member {
    const host = this.network.addHost(options.name, options.number);
    const settings = (): Readonly<Record<string, unknown>> => ({
      disable_update_check: true,
      disable_host_node_id: true,
      log_level: 'DEBUG',
      ports: { grpc: -1 },
      // The lowest Raft multiplier makes elections finish within a second or two.
      performance: { raft_multiplier: 1 },
      retry_join: this.servers.filter((other) => other.host !== host).map(({ address }) => address),
      retry_interval: '1s',
      ...this.#config,
      ...(options.server ? this.#serverConfig : {}),
    });
    const member = new Member(host, options, this.command(options.kind), settings);
    this.#members.set(options.name, member);
    return member;
  }

  /** Starts the members and waits until each one reports a leader and lists the others as alive. */
  async startAll(all: readonly Member[] = this.members): Promise<void> {
    for (const member of all) if (!member.running) member.start();
    await this.waitUntilFormed(all);
  }

  /** Waits until each member of `all` reports a leader and lists all of them as alive. */
  async waitUntilFormed(all: readonly Member[] = this.members, limitMs = formLimitMs): Promise<void> {
    let missing = '';
    await waitUntil(
      () => `the cluster to form: ${missing}\n${all.map(({ logTail }) => logTail).join('\n')}`,
      async () => {
        for (const member of all) {
          if (member.hasExitedForGood) throw new Error(`${member.name} exited unexpectedly\n${member.logTail}`);
          missing = `${member.name} reports no leader`;
          if ((await leaderOf(member)) === undefined) return false;
          const records = await member.get<MemberRecord[]>('/v1/agent/members').catch(() => []);
          const statuses = new Map(records.map(({ Name, Status }) => [Name, Status]));
          const absent = all.find(({ name }) => statuses.get(name) !== alive);
          missing = `${member.name} gives ${absent?.name} the status ${statuses.get(absent?.name ?? '')}`;
          if (absent !== undefined) return false;
        }
        return true;
      },
      limitMs,
    );
  }

  /** Waits until a majority of the servers report the same leader, and returns it. */
  async leader(limitMs = formLimitMs): Promise<Member> {
    return waitUntil(
      () => `a leader\n${this.servers.map(({ logTail }) => logTail).join('\n')}`,
      async () => {
        const votes = await Promise.all(
          this.servers.filter(({ running }) => running).map((server) => leaderOf(server)),
        );
        const found = this.servers.filter(
          ({ address, running }) =>
            running && votes.filter((vote) => vote === address).length > this.servers.length / 2,
        );
        return found[0];
      },
      limitMs,
    );
  }

  /** Runs a CLI command of the given program against `member`, on that member's host. */
  cli(member: Member, kind: Kind, args: readonly string[], input = ''): Promise<CommandResult> {
    const argv = [`--net=${member.host.netnsPath}`, ...this.command(kind), ...args];
    return new Promise((resolve) => {
      const child = execFile(
        'nsenter',
        argv,
        {
          cwd: member.host.directory,
          timeout: commandLimitMs,
          env: { ...process.env, CONSUL_HTTP_ADDR: '127.0.0.1:8500' },
        },
        (error, stdout, stderr) => {
          const code = error === null ? 0 : typeof error.code === 'number' ? error.code : -1;
          resolve({ code, stdout, stderr });
        },
      );
      // Write errors are ignored, because a command that does not read stdin may already have exited.
      child.stdin?.on('error', () => undefined);
      child.stdin?.end(input);
    });
  }

  /** Keeps the logs when the cluster closes. Call it when a test has failed. */
  keepLogs(): void {
    this.#keepsLogs = true;
  }

  async close(): Promise<void> {
    await Promise.all(this.members.map((member) => member.kill()));
    const folder = join(keptLogs, this.network.directory.split('/').pop()!);
    rmSync(folder, { recursive: true, force: true });
    if (this.#keepsLogs) {
      mkdirSync(folder, { recursive: true });
      for (const { name, logFile } of this.members) {
        if (existsSync(logFile)) copyFileSync(logFile, join(folder, `${name}.log`));
      }
      console.log(`cluster: logs of the failed test are in ${folder}`);
    }
    this.network.close();
  }
}

/** Returns the address of the leader that a member reports, without the port. */
async function leaderOf(member: Member): Promise<string | undefined> {
  const leader = await member.get<string>('/v1/status/leader', { timeoutMs: 1_000 }).catch(() => '');
  return leader === '' ? undefined : leader.slice(0, leader.lastIndexOf(':'));
}
