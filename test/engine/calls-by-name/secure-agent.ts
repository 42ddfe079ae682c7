/** A server or a client agent in a network namespace, with TLS and with ACLs that deny by default. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { Agent } from 'node:http';
import { join } from 'node:path';
import { AgentLauncher } from '../../helpers/agents/agent-launcher.ts';
import { hasLeader, sendRequest } from '../../helpers/agents/agent-requests.ts';
import { bundle } from '../../helpers/agents/bundle.ts';
import { waitUntil } from '../../helpers/wait.ts';

export const managementToken = '5f0c9c1e-7d3b-4a53-9d0e-1c2b3a4d5e6f';
/** It may read all nodes and services. */
export const lookupToken = '5f0c9c1e-7d3b-4a53-9d0e-000000000002';
const lookupRules = 'node_prefix "" { policy = "read" } service_prefix "" { policy = "read" }';

export interface SecureAgentOptions {
  readonly role: 'server' | 'client';
  /** The directory from {@link createCertificates}. The agent keeps its data there. */
  readonly directory: string;
  /** The path of the network namespace file. */
  readonly netns: string;
  /** The address at which the test reaches the API. */
  readonly address: string;
  readonly config?: object;
  readonly env?: Readonly<Record<string, string>>;
  /** The default is the built agent. */
  readonly program?: readonly string[];
}

export function createCertificates(directory: string): void {
  for (const args of ['ca create', 'cert create -server', 'cert create -client']) {
    execFileSync(process.execPath, [bundle, 'tls', ...args.split(' ')], { cwd: directory });
  }
}

export const certificateFilesOf = (directory: string, role: SecureAgentOptions['role']) => ({
  ca_file: join(directory, 'consul-agent-ca.pem'),
  cert_file: join(directory, `dc1-${role}-consul-0.pem`),
  key_file: join(directory, `dc1-${role}-consul-0-key.pem`),
});

export class SecureAgent extends AgentLauncher {
  readonly #options: SecureAgentOptions;
  readonly #target: { readonly host: string; readonly port: number; readonly agent: Agent };

  constructor(options: SecureAgentOptions) {
    super(join(options.directory, `${options.role}.log`));
    this.#options = options;
    this.#target = { host: options.address, port: 8500, agent: new Agent({ keepAlive: true, timeout: 2000 }) };
  }

  /** Starts the process and returns at once. */
  launch(): void {
    const { role, directory, netns, address, config, env } = this.#options;
    const { program = [process.execPath, bundle] } = this.#options;
    const isServer = role === 'server';
    const tokens = { agent: managementToken, ...(isServer ? { master: managementToken } : { default: lookupToken }) };
    const file = join(directory, `${role}.json`);
    const settings = {
      ...{ node_name: role, data_dir: join(directory, role), bind_addr: address, client_addr: '0.0.0.0' },
      ...(isServer && { server: true, bootstrap: true, performance: { raft_multiplier: 1 } }),
      ...certificateFilesOf(directory, role),
      ...{ verify_incoming_rpc: true, verify_outgoing: true, verify_server_hostname: true },
      acl: { enabled: true, default_policy: 'deny', tokens },
      telemetry: { prometheus_retention_time: '10m', disable_hostname: true },
      ...{ leave_on_terminate: false, disable_update_check: true, retry_interval: '1s' },
      ...config,
    };
    writeFileSync(file, JSON.stringify(settings));
    this.spawn([...program, 'agent', `-config-file=${file}`], { netns, env: { PATH: process.env['PATH'], ...env } });
  }

  async start(): Promise<void> {
    this.launch();
    await this.waitUntilReady('a leader', () => hasLeader(this.#target));
  }

  /** Creates {@link lookupToken}, with which the client agent reads the catalog. */
  async createLookupToken(): Promise<void> {
    const policy = { Name: 'lookup', Rules: lookupRules };
    await waitUntil('the ACL system', () => this.api('acl/policy', policy).catch(() => false as const));
    await this.api('acl/token', { SecretID: lookupToken, Policies: [{ Name: policy.Name }] });
  }

  /** Sends GET, or PUT if there is a body. Returns the text of a response that is not JSON. @throws Error */
  async api<T>(path: string, body?: unknown): Promise<T> {
    const request = { body, headers: { 'X-Consul-Token': managementToken } };
    const response = await sendRequest(this.#target, body === undefined ? 'GET' : 'PUT', `/v1/${path}`, request);
    if (response.status !== 200) throw new Error(`${path}: ${response.status} ${response.text}`);
    return (response.json ?? response.text) as T;
  }

  /** Returns the value of a Prometheus metric without labels. */
  async gauge(name: string): Promise<number> {
    const text = await this.api<string>('agent/metrics?format=prometheus');
    return Number(new RegExp(`^${name} (.+)$`, 'm').exec(text)?.[1]);
  }
}
