// Runs Traefik and Vault with their Consul settings. Traefik reads services and routing rules from the agent. Vault
// stores its secrets there, holds a lock and registers itself.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, request, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { AgentProcess } from '../../helpers/agents/agent-process.ts';
import { freePort, freePorts } from '../../helpers/free-ports.mjs';
import { waitUntil } from '../../helpers/wait.ts';
import { describeWith, otherClient } from '../../helpers/programs/clients.ts';
import { Program } from '../../helpers/programs/program.ts';

const directory = mkdtempSync(join(tmpdir(), 'portolan-traefik-vault-'));
let agent: AgentProcess;
let address: string;

beforeAll(async () => {
  const ports = { http: await freePort(), dns: await freePort() };
  address = `127.0.0.1:${ports.http}`;
  agent = new AgentProcess({ ports, args: ['-registrator=false'] });
  await agent.start();
});
afterAll(async () => {
  await agent?.close();
  rmSync(directory, { recursive: true, force: true });
});

describeWith('Traefik', { traefik: otherClient('traefik') }, ({ traefik }) => {
  let program: Program;
  let web: number;
  const backends: Server[] = [];

  /**
   * Starts a web server that responds with its name.
   * @returns its port.
   */
  const backend = async (name: string): Promise<number> => {
    const server = createServer((_, response) => response.end(name));
    backends.push(server);
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    return (server.address() as AddressInfo).port;
  };
  const fetchHost = (host: string): Promise<string> =>
    new Promise((resolve) => {
      const sent = request({ host: '127.0.0.1', port: web, headers: { host }, agent: false }, (response) => {
        let text = '';
        response.on('data', (chunk: Buffer) => (text += chunk.toString()));
        response.on('end', () => resolve(response.statusCode === 200 ? text : `${response.statusCode}`));
      });
      sent.on('error', () => resolve('unreachable'));
      sent.end();
    });
  /** Waits until requests to this host reach these backends, and no other. */
  const reaches = async (host: string, ...wanted: string[]): Promise<void> => {
    let responses: string[] = [];
    await waitUntil(
      () => `${host} to be routed to ${wanted.join()}, not ${responses.join()}\n${program.log}`,
      async () => {
        // Three requests reach all backends, because Traefik balances round-robin.
        responses = [...new Set([await fetchHost(host), await fetchHost(host), await fetchHost(host)])].sort();
        return responses.join() === wanted.join();
      },
    );
  };
  const put = async (path: string, body?: unknown): Promise<void> => {
    expect(await agent.request('PUT', path, body)).toMatchObject({ status: 200 });
  };
  const register = (ID: string, Port: number): Promise<void> => {
    const Check = { CheckID: `check-${ID}`, TTL: '10m', Status: 'passing' };
    return put('/v1/agent/service/register', { ID, Name: 'shop', Port, Tags: ['traefik.enable=true'], Check });
  };

  beforeAll(async () => {
    web = await freePort();
    program = new Program(
      traefik,
      [
        `--entrypoints.web.address=127.0.0.1:${web}`,
        '--global.checknewversion=false',
        '--global.sendanonymoususage=false',
        '--providers.providersthrottleduration=10ms',
        `--providers.consulcatalog.endpoint.address=${address}`,
        '--providers.consulcatalog.exposedbydefault=false',
        '--providers.consulcatalog.defaultrule=Host(`{{ .Name }}.test`)',
        '--providers.consulcatalog.watch=true',
        `--providers.consul.endpoints=${address}`,
      ],
      directory,
    );
  });
  afterAll(async () => {
    await program?.close();
    for (const server of backends) server.close();
  });

  test('Traefik sends requests to the healthy instances of a service', async () => {
    await register('one', await backend('one'));
    await reaches('shop.test', 'one');
    await register('two', await backend('two'));
    await reaches('shop.test', 'one', 'two');
    await put('/v1/agent/check/fail/check-one');
    await reaches('shop.test', 'two');
    await put('/v1/agent/service/deregister/two');
    await reaches('shop.test', '404');
  });

  test('Traefik applies routing rules from the key-value store', async () => {
    const set = async (key: string, value: string): Promise<void> => {
      const url = `http://${address}/v1/kv/traefik/http/${key}`;
      expect((await fetch(url, { method: 'PUT', body: value })).status).toBe(200);
    };
    const url = 'services/keys/loadbalancer/servers/0/url';
    await set(url, `http://127.0.0.1:${await backend('three')}`);
    await set('routers/keys/service', 'keys');
    await set('routers/keys/rule', 'Host(`keys.test`)');
    await reaches('keys.test', 'three');
    await set(url, `http://127.0.0.1:${await backend('four')}`);
    await reaches('keys.test', 'four');
  });
});

describeWith('Vault', { vault: otherClient('vault') }, ({ vault }) => {
  interface VaultResponse {
    readonly status: number;
    readonly keys?: readonly string[];
    readonly root_token?: string;
    readonly data?: { readonly colour: string };
  }
  /** The status codes of `/v1/sys/health`. */
  const active = 200;
  const standby = 429;
  const uninitialized = 501;

  const programs: Program[] = [];
  let ports: readonly [number, number];
  let root: string;
  const call = async (port: number, method: string, path: string, body?: object): Promise<VaultResponse> => {
    const response = await fetch(`http://127.0.0.1:${port}/v1/${path}`, {
      method,
      headers: root === undefined ? {} : { 'X-Vault-Token': root },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    const text = await response.text();
    return { ...(text === '' ? {} : (JSON.parse(text) as object)), status: response.status };
  };
  const health = (port: number): Promise<number> =>
    call(port, 'GET', 'sys/health').then(
      ({ status }) => status,
      () => 0,
    );
  const waitForHealthStatus = (port: number, wanted: number): Promise<unknown> =>
    waitUntil(
      () => `health ${wanted} of a Vault\n${programs.map(({ log }) => log).join('\n')}`,
      async () => (await health(port)) === wanted,
    );
  /** Waits until the SRV records of a name have exactly these ports. */
  const resolvesTo = async (name: string, ...wanted: number[]): Promise<void> => {
    await waitUntil(`${name} to resolve to ${wanted.join()}`, async () => {
      const found = (await agent.dns(name, 'SRV')).map((answer) => (answer.type === 'SRV' ? answer.data.port : 0));
      return found.length === wanted.length && wanted.every((port) => found.includes(port));
    });
  };

  beforeAll(async () => {
    const [first, second, ...inner] = await freePorts(4);
    ports = [first!, second!];
    for (const [i, port] of ports.entries()) {
      const file = join(directory, `vault-${i}.json`);
      const listener = { address: `127.0.0.1:${port}`, cluster_address: `127.0.0.1:${inner[i]}`, tls_disable: true };
      const configuration = {
        storage: { consul: { address, path: 'vault/' } },
        service_registration: { consul: { address } },
        listener: { tcp: listener },
        api_addr: `http://127.0.0.1:${port}`,
        cluster_addr: `https://127.0.0.1:${inner[i]}`,
        disable_mlock: true,
      };
      writeFileSync(file, JSON.stringify(configuration));
      programs.push(new Program(vault, ['server', '-config', file], directory));
    }
    await Promise.all(ports.map((port) => waitForHealthStatus(port, uninitialized)));
  });
  afterAll(async () => {
    await Promise.all(programs.map((program) => program.close()));
  });

  test("with the agent as Vault's storage backend, active.vault.service.consul resolves to the Vault that holds the lock", async () => {
    const [first, second] = ports;
    const { keys, root_token } = await call(first, 'PUT', 'sys/init', { secret_shares: 1, secret_threshold: 1 });
    await call(first, 'PUT', 'sys/unseal', { key: keys![0] });
    await waitForHealthStatus(first, active);
    await call(second, 'PUT', 'sys/unseal', { key: keys![0] });
    await waitForHealthStatus(second, standby);
    root = root_token!;
    await resolvesTo('vault.service.consul', first, second);
    await resolvesTo('active.vault.service.consul', first);

    expect((await call(first, 'POST', 'sys/mounts/kv', { type: 'kv' })).status).toBe(204);
    expect((await call(first, 'POST', 'kv/secret', { colour: 'red' })).status).toBe(204);
    await call(first, 'PUT', 'sys/step-down');
    await waitForHealthStatus(second, active);
    await resolvesTo('active.vault.service.consul', second);
    expect((await call(second, 'GET', 'kv/secret')).data).toEqual({ colour: 'red' });
  });
});
