/** Creates a server from the secrets of `cluster init`, and connects to its RPC port over TLS. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type ClusterSecret, decodeClusterSecret } from '../../../src/base/config/index.ts';
import type { Stream } from '../../../src/base/interfaces/index.ts';
import { TcpNetwork } from '../../../src/platform/net/tcp-network.ts';
import { createTlsClient } from '../../../src/platform/net/tls-streams.ts';
import { createRpcDialer, type RpcDial } from '../../../src/cluster/rpc/index.ts';
import { bundle } from '../../helpers/agents/bundle.ts';
import { TestAgent, type TestAgentOptions } from '../../helpers/agents/test-agent.ts';
import type { KeyPair } from '../../helpers/certificates.ts';

export interface ClusterSecrets {
  readonly file: string;
  readonly server: Extract<ClusterSecret, { readonly kind: 'server' }>;
  readonly adminToken: string;
}

/** Runs `cluster init`, which creates the folder `secrets` in `directory`. */
export async function initCluster(directory: string, servers: number): Promise<ClusterSecrets> {
  const folder = join(directory, 'secrets');
  await promisify(execFile)(process.execPath, [bundle, 'cluster', 'init', `-servers=${servers}`, folder]);
  const file = join(folder, 'server.secret');
  const server = decodeClusterSecret(readFileSync(file, 'utf8'), file);
  if (server.kind !== 'server') throw new Error(`${file} is not a server secret`);
  return { file, server, adminToken: readFileSync(join(folder, 'admin.token'), 'utf8').trim() };
}

/** Creates a server without starting it. */
export function createSecureServer(secrets: ClusterSecrets, options: TestAgentOptions = {}): Promise<TestAgent> {
  // The mode `client` adds no settings, so the secret decides the role and the number of servers.
  return TestAgent.create({ ...options, mode: 'client', args: [`-cluster-secret-file=${secrets.file}`] });
}

/** @param identity The client certificate. By default none is presented. */
export function dialTls(
  agent: TestAgent,
  secrets: ClusterSecrets,
  selector: Parameters<RpcDial>[1],
  identity?: KeyPair,
): Promise<Stream> {
  const client = createTlsClient({ identity: () => ({ ca: secrets.server.ca, cert: '', key: '', ...identity }) });
  const tls = { client, verify: true, serverName: () => 'server.dc1.consul' };
  const to = { name: 'server', datacenter: 'dc1', address: '127.0.0.1', port: agent.ports.server };
  return createRpcDialer({ network: new TcpNetwork(), tls })(to, selector);
}
