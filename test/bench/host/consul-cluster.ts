/** Runs a Consul cluster beside the agents of `compose/host`, with TLS, ACLs and gossip encryption. */
import { execFile } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { ComposeCluster } from '../../engine/calls-by-name/compose-cluster.ts';
import type { Machine } from '../../engine/production/machine.ts';

/** Portolan has the default ports. */
export const ports = { server: 18300, serf_lan: 18301, serf_wan: 18302, http: 18500, dns: 18600 } as const;

export interface CheckedService {
  readonly name: string;
  readonly address: string;
  readonly port: number;
  readonly check: { readonly http: string; readonly interval: string };
}

export class ConsulCluster {
  readonly #program: string;
  readonly #cluster: ComposeCluster;
  readonly #certificates: string;
  readonly #token = randomUUID();
  readonly #gossipKey = randomBytes(32).toString('base64');

  private constructor(program: string, cluster: ComposeCluster) {
    this.#program = program;
    this.#cluster = cluster;
    this.#certificates = join(cluster.directory, 'consul-certificates');
  }

  static async create(program: string, cluster: ComposeCluster): Promise<ConsulCluster> {
    const consul = new ConsulCluster(program, cluster);
    const cwd = consul.#certificates;
    await mkdir(cwd);
    for (const command of ['ca create', 'cert create -server', 'cert create -client']) {
      await promisify(execFile)(program, ['tls', ...command.split(' ')], { cwd });
    }
    return consul;
  }

  /** Returns the configuration of a server for a host of Portolan's servers, and of a client agent for any other. */
  configOf(host: Machine): object {
    const servers = this.#cluster.hosts;
    const isServer = servers.includes(host);
    const certificate = join(this.#certificates, `dc1-${isServer ? 'server' : 'client'}-consul-0`);
    const tokens = { agent: this.#token, default: this.#token, ...(isServer && { master: this.#token }) };
    return {
      ...(isServer && { server: true, bootstrap_expect: servers.length }),
      data_dir: 'consul-data',
      bind_addr: host.address,
      ports,
      retry_join: servers.map(({ address }) => `${address}:${ports.serf_lan}`),
      retry_interval: '1s',
      disable_update_check: true,
      encrypt: this.#gossipKey,
      ca_file: join(this.#certificates, 'consul-agent-ca.pem'),
      cert_file: `${certificate}.pem`,
      key_file: `${certificate}-key.pem`,
      verify_incoming_rpc: true,
      verify_outgoing: true,
      verify_server_hostname: true,
      acl: { enabled: true, default_policy: 'deny', tokens },
      ui: true,
      telemetry: { prometheus_retention_time: '10m' },
    };
  }

  /** Starts an agent without a container. It ends with its host. */
  async startAgent(host: Machine, services: readonly CheckedService[]): Promise<void> {
    await host.sh(
      'printf %s "$2" >consul.json; setsid "$1" agent -config-file=consul.json >consul.log 2>&1 &',
      this.#program,
      JSON.stringify({ ...this.configOf(host), services }),
    );
  }

  /** Reads from the HTTP API of a host. */
  async read<T>(host: Machine, path: string): Promise<T> {
    return JSON.parse(await host.sh('curl -sSf --noproxy "*" "$1"', `http://127.0.0.1:${ports.http}/v1/${path}`));
  }
}
