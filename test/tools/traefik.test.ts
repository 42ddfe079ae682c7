// Traefik reads services and routing rules through the client agent. The backends run in the test process.
import { once } from 'node:events';
import { createServer, get, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Network } from '../helpers/agents/namespaces.ts';
import { programPath } from '../helpers/programs/conda-programs.ts';
import { testMs, ToolCluster } from './support/cluster.ts';
import { describeTool } from './support/programs.ts';

const proxyPort = 8000;

describeTool(['Traefik'], () => {
  const backends: Server[] = [];
  let network: Network;
  let cluster: ToolCluster;

  /** Starts a web server that responds with its name, and returns its port. */
  async function startBackend(name: string): Promise<number> {
    const server = createServer((_, response) => response.end(name));
    backends.push(server);
    await once(server.listen(0, network.ownAddress), 'listening');
    return (server.address() as AddressInfo).port;
  }

  /** Returns the body of a successful response from Traefik, or else its status code. */
  function fetchHost(host: string): Promise<string> {
    return new Promise((resolve, reject) => {
      get({ host: cluster.host.address, port: proxyPort, headers: { host }, agent: false }, (response) => {
        text(response).then((body) => resolve(response.statusCode === 200 ? body : `${response.statusCode}`), reject);
      }).on('error', reject);
    });
  }

  /**
   * Waits until requests for this host reach exactly these backends. Traefik balances round-robin, so three requests
   * reach all of them.
   */
  async function waitForBackends(host: string, ...names: readonly string[]): Promise<void> {
    await cluster.waitFor(`${host} to be routed to ${names.join()}`, async () => {
      const responses = new Set([await fetchHost(host), await fetchHost(host), await fetchHost(host)]);
      return [...responses].toSorted().join() === names.join();
    });
  }

  async function register(ID: string): Promise<void> {
    const Check = { CheckID: ID, TTL: '1h', Status: 'passing' };
    const endpoint = { Address: network.ownAddress, Port: await startBackend(ID) };
    await cluster.put('/v1/agent/service/register', {
      ID,
      Name: 'shop',
      ...endpoint,
      Tags: ['traefik.enable=true'],
      Check,
    });
  }

  async function setKeyBackend(name: string): Promise<void> {
    const url = `http://${network.ownAddress}:${await startBackend(name)}`;
    await cluster.put('/v1/kv/traefik/http/services/static/loadbalancer/servers/0/url', url);
  }

  beforeAll(async () => {
    network = new Network();
    cluster = new ToolCluster(network.addHost('traefik'));
    await cluster.start();
    const token = await cluster.createToken('traefik');
    await setKeyBackend('old');
    await cluster.put('/v1/kv/traefik/http/routers/static/service', 'static');
    await cluster.put('/v1/kv/traefik/http/routers/static/rule', 'Host(`static.test`)');
    cluster.startProgram([
      programPath('Traefik'),
      `--entrypoints.web.address=:${proxyPort}`,
      '--global.checknewversion=false',
      '--global.sendanonymoususage=false',
      '--providers.providersthrottleduration=10ms',
      `--providers.consulcatalog.endpoint.token=${token}`,
      '--providers.consulcatalog.exposedbydefault=false',
      '--providers.consulcatalog.defaultrule=Host(`{{ .Name }}.test`)',
      '--providers.consulcatalog.watch=true',
      '--providers.consul.endpoints=127.0.0.1:8500',
      `--providers.consul.token=${token}`,
    ]);
  }, testMs);
  afterAll(async () => {
    await cluster?.close();
    for (const server of backends) server.close();
    network?.close();
  });

  test('Traefik routes to the healthy instances of a service', async () => {
    await register('one');
    await register('two');
    await waitForBackends('shop.test', 'one', 'two');
    await cluster.put('/v1/agent/check/fail/one');
    await waitForBackends('shop.test', 'two');
    await cluster.put('/v1/agent/service/deregister/two');
    await waitForBackends('shop.test', '404');
    expect(cluster.deniedRequests).toEqual([]);
  });

  test('Traefik follows routing rules in the key-value store', async () => {
    await waitForBackends('static.test', 'old');
    await setKeyBackend('new');
    await waitForBackends('static.test', 'new');
    expect(cluster.deniedRequests).toEqual([]);
  });
});
