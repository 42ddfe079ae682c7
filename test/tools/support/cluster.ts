/**
 * Runs a server and a client agent with default-deny ACLs in one network namespace. The third-party programs under test
 * connect only to the client agent.
 */
import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { denyByDefault, managementToken, primaryAcl, type Token } from '../../helpers/agents/acl.ts';
import { bundle } from '../../helpers/agents/bundle.ts';
import { Member, type MemberOptions } from '../../helpers/agents/cluster.ts';
import { Host } from '../../helpers/agents/namespaces.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { Program } from '../../helpers/programs/program.ts';
import { documentedPolicy } from './compatibility-page.ts';

/** The timeout of every wait and command, in ms. It allows for a busy machine. */
const waitMs = 180_000;
/** The timeout of a test or hook, which may wait several times, in ms. */
export const testMs = 600_000;

/** The server's gossip port. The client has the default port on the same address. */
const serverGossipPort = 8311;
/** How much of each log a failure message shows, in characters. */
const logTailLength = 4000;
/**
 * Long gossip probe timeouts. An agent that stalls on a busy machine must not be marked as failed, because that would
 * end the sessions of the programs under test.
 */
const slowProbes = { probe_interval: '30s', probe_timeout: '15s' };
const asManagement = { 'X-Consul-Token': managementToken };

interface CommandOutput {
  readonly code: number;
  /** Standard output, followed by standard error. */
  readonly output: string;
}

export class ToolCluster {
  readonly host: Host;
  readonly client: Member;
  readonly #server: Member;
  readonly #programs: Program[] = [];

  /** @param clientConfig additional settings of the client agent. */
  constructor(host: Host, clientConfig: Readonly<Record<string, unknown>> = {}) {
    this.host = host;
    const ports = { serf_lan: serverGossipPort, serf_wan: -1, http: -1, dns: -1, grpc: -1 };
    this.#server = this.#member({ name: 'server', server: true }, { bootstrap: true, acl: primaryAcl, ports });
    this.client = this.#member(
      { name: 'client', server: false, config: clientConfig },
      { acl: denyByDefault, retry_join: [`${host.address}:${serverGossipPort}`], retry_interval: '1s' },
    );
  }

  #member(options: Omit<MemberOptions, 'kind'>, settings: Readonly<Record<string, unknown>>): Member {
    const { address, netns, switchPort } = this.host;
    const directory = join(this.host.directory, options.name);
    mkdirSync(directory, { recursive: true });
    const host = new Host(options.name, address, directory, netns, switchPort);
    const shared = { primary_datacenter: 'dc1', disable_update_check: true, gossip_lan: slowProbes, ...settings };
    return new Member(host, { ...options, kind: 'portolan' }, [process.execPath, bundle], () => shared);
  }

  /** Starts both agents and waits until the client is in the catalog. */
  async start(): Promise<void> {
    this.#server.start();
    this.client.start();
    await this.waitFor('the ACL system', () => this.get<object>('/v1/acl/token/self'));
    const TemplatedPolicies = [{ TemplateName: 'builtin/node', TemplateVariables: { Name: this.client.name } }];
    const { SecretID } = await this.put<Token>('/v1/acl/token', { TemplatedPolicies });
    await this.put('/v1/agent/token/agent', { Token: SecretID });
    await this.waitFor('the client in the catalog', async () => {
      const checks = await this.get<readonly unknown[]>(`/v1/health/node/${this.client.name}`);
      return checks.length > 0;
    });
  }

  /** Sends a GET request with the management token. */
  get<T>(path: string): Promise<T> {
    return this.client.get<T>(path, { headers: asManagement, timeoutMs: waitMs });
  }

  /** Sends a PUT request with the management token. */
  put<T>(path: string, body?: string | object): Promise<T> {
    return this.client.put<T>(path, body, { headers: asManagement, timeoutMs: waitMs });
  }

  /** Creates the ACL policy that docs/reference/compatibility.md shows under this name. */
  async createPolicy(Name: string): Promise<void> {
    await this.put('/v1/acl/policy', { Name, Rules: documentedPolicy(Name) });
  }

  /** Returns the secret of a new token that has only the documented policy with this name. */
  async createToken(Name: string): Promise<string> {
    await this.createPolicy(Name);
    return (await this.put<Token>('/v1/acl/token', { Policies: [{ Name }] })).SecretID;
  }

  /** Writes a file in the host's directory and returns its path. An object is written as JSON. */
  writeFile(name: string, content: string | object): string {
    const path = join(this.host.directory, name);
    writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content));
    return path;
  }

  /** Starts a program in the namespace. {@link close} kills it. */
  startProgram(command: readonly string[]): Program {
    const args = [`--net=${this.host.netnsPath}`, ...command];
    const program = new Program({ path: 'nsenter', env: this.#environment() }, args, this.host.directory);
    this.#programs.push(program);
    return program;
  }

  /** Runs a command in the namespace until it exits. */
  async run(command: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<CommandOutput> {
    const options = { cwd: this.host.directory, env: { ...this.#environment(), ...env }, timeout: waitMs };
    try {
      const { stdout, stderr } = await promisify(execFile)(
        'nsenter',
        [`--net=${this.host.netnsPath}`, ...command],
        options,
      );
      return { code: 0, output: stdout + stderr };
    } catch (error) {
      const { code, stdout = '', stderr = '' } = error as { code?: unknown; stdout?: string; stderr?: string };
      return { code: typeof code === 'number' ? code : -1, output: stdout + stderr };
    }
  }

  /** Programs inherit none of the developer's credentials or proxies, and do not check for updates. */
  #environment(): NodeJS.ProcessEnv {
    return { PATH: process.env['PATH'], HOME: this.host.directory, CHECKPOINT_DISABLE: '1' };
  }

  /** Polls until `condition` has a result. It retries after errors, and a timeout shows the last error and the logs. */
  waitFor<T>(what: string, condition: () => Promise<T | undefined | false>): Promise<T> {
    let lastError = '';
    const logs = (): readonly string[] =>
      [this.#server, this.client, ...this.#programs].map(({ log }) => log.slice(-logTailLength));
    return waitUntil<T>(
      () => [what, lastError, ...logs()].join('\n\n'),
      () =>
        condition().catch((error: unknown) => {
          lastError = String(error);
          return undefined;
        }),
      waitMs,
    );
  }

  /** Returns the client's log lines about requests that lacked a permission. */
  get deniedRequests(): readonly string[] {
    return this.client.log.split('\n').filter((line) => /Request error.*Permission denied/.test(line));
  }

  async close(): Promise<void> {
    await Promise.all([...this.#programs, this.client, this.#server].map((process) => process.kill()));
  }
}
