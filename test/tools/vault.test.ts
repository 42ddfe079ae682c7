// Two Vault servers use the client agent for storage, leader election and service registration.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Network } from '../helpers/agents/namespaces.ts';
import { programPath } from '../helpers/programs/conda-programs.ts';
import type { Program } from '../helpers/programs/program.ts';
import { testMs, ToolCluster } from './support/cluster.ts';
import { describeTool } from './support/programs.ts';

interface VaultResponse {
  readonly status: number;
  readonly keys?: readonly string[];
  readonly root_token?: string;
  readonly data?: object;
}

/** The status codes of `/v1/sys/health`. */
const health = { active: 200, standby: 429, uninitialized: 501 } as const;
const [first, second] = [8200, 8210];

describeTool(['Vault'], () => {
  const servers = new Map<number, Program>();
  let network: Network;
  let cluster: ToolCluster;
  let rootToken = '';

  async function call(port: number, method: string, path: string, body?: object): Promise<VaultResponse> {
    const response = await fetch(`http://${cluster.host.address}:${port}/v1/${path}`, {
      method,
      headers: { 'X-Vault-Token': rootToken },
      ...(body && { body: JSON.stringify(body) }),
    });
    const text = await response.text();
    return { ...(text === '' ? {} : (JSON.parse(text) as object)), status: response.status };
  }

  async function waitForState(port: number, state: keyof typeof health): Promise<void> {
    await cluster.waitFor(
      `Vault on port ${port} to be ${state}`,
      async () => (await call(port, 'GET', 'sys/health')).status === health[state],
    );
  }

  /** Waits until the only healthy instance with this tag has this port. */
  async function waitForTag(tag: 'active' | 'standby', port: number): Promise<void> {
    await cluster.waitFor(`the tag ${tag} on port ${port}`, async () => {
      const found = await cluster.get<{ Service: { Port: number } }[]>(`/v1/health/service/vault?passing&tag=${tag}`);
      return found.length === 1 && found[0]!.Service.Port === port;
    });
  }

  beforeAll(async () => {
    network = new Network();
    cluster = new ToolCluster(network.addHost('vault'));
    await cluster.start();
    const consul = { address: '127.0.0.1:8500', token: await cluster.createToken('vault') };
    const { address } = cluster.host;
    for (const port of [first, second]) {
      const file = cluster.writeFile(`vault-${port}.json`, {
        // A session TTL of 10 s is the minimum that the servers accept. A short TTL releases the lock of a killed Vault
        // server sooner.
        storage: { consul: { ...consul, path: 'vault/', session_ttl: '10s' } },
        service_registration: { consul },
        listener: { tcp: { address: `${address}:${port}`, tls_disable: true } },
        api_addr: `http://${address}:${port}`,
        cluster_addr: `https://${address}:${port + 1}`,
        disable_mlock: true,
      });
      servers.set(port, cluster.startProgram([programPath('Vault'), 'server', '-config', file]));
    }
    for (const port of servers.keys()) await waitForState(port, 'uninitialized');
  }, testMs);
  afterAll(async () => {
    await cluster?.close();
    network?.close();
  });

  test('Vault elects an active server and stores a secret', async () => {
    const { keys, root_token } = await call(first, 'PUT', 'sys/init', { secret_shares: 1, secret_threshold: 1 });
    rootToken = root_token!;
    await call(first, 'PUT', 'sys/unseal', { key: keys![0] });
    await waitForState(first, 'active');
    await call(second, 'PUT', 'sys/unseal', { key: keys![0] });
    await waitForState(second, 'standby');
    await waitForTag('active', first);
    await waitForTag('standby', second);

    expect(await call(first, 'POST', 'sys/mounts/kv', { type: 'kv' })).toMatchObject({ status: 204 });
    expect(await call(first, 'POST', 'kv/secret', { colour: 'red' })).toMatchObject({ status: 204 });
    expect(await cluster.get('/v1/kv/vault/logical/?keys')).not.toEqual([]);
  });

  test('the standby takes over with the same secrets after the active server is killed', async () => {
    await servers.get(first)!.kill();
    await waitForState(second, 'active');
    await waitForTag('active', second);
    expect((await call(second, 'GET', 'kv/secret')).data).toEqual({ colour: 'red' });
    expect(cluster.deniedRequests).toEqual([]);
  });
});
