// Compares edge cases of the HTTP API with Consul 1.8.7, and tests newer API features in clusters with its servers.
import { generateKeyPairSync } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { TestAgent } from '../helpers/agents/test-agent.ts';
import { freePorts } from '../helpers/free-ports.mjs';
import { waitUntil } from '../helpers/wait.ts';
import { describeWith, realConsul } from '../helpers/programs/clients.ts';
import { RealCluster, type RealMember } from './support/real-cluster.ts';

const token = 'aaaaaaaa-0000-4000-8000-000000000001';
const shared = {
  acl: { enabled: true, default_policy: 'allow', tokens: { master: token, default: token } },
  connect: { enabled: true },
};
const Ports = [
  { Name: 'admin', Port: 9090, Default: false },
  { Name: 'http', Port: 8080, Default: true },
];
const hexId = '0123456789abcdef0123456789abcdef0123';

const urlOf = (agent: TestAgent): string => `http://127.0.0.1:${agent.ports.http}`;

async function send(
  url: string,
  method: string,
  path: string,
  body?: unknown,
): Promise<{ status: number; text: string }> {
  const payload = typeof body === 'string' || body instanceof Uint8Array ? body : JSON.stringify(body);
  const response = await fetch(url + path, { method, ...(body === undefined ? {} : { body: payload }) });
  return { status: response.status, text: await response.text() };
}

async function waitForText(url: string, path: string, expected: string): Promise<void> {
  const textOf = async (): Promise<string> => (await send(url, 'GET', path).catch(() => undefined))?.text ?? '';
  await waitUntil(`${expected} in ${path}`, async () => (await textOf()).includes(expected), 90_000);
}

describeWith('Consul 1.8.7 next to Portolan', { consul: realConsul() }, ({ consul }) => {
  let cluster: RealCluster;
  let real: RealMember;
  let ours: TestAgent;
  let client: TestAgent;

  beforeAll(async () => {
    const [server = 0, http = 0, serfLan = 0, serfWan = 0, dns = 0] = await freePorts(5);
    cluster = new RealCluster(consul, { server, http, serfLan, serfWan, dns }, shared);
    real = cluster.start('real', '127.0.0.1', { server: true, bootstrap: true }, []);
    ours = await TestAgent.start({ config: shared });
    for (const url of [real.http, urlOf(ours)]) await waitForText(url, '/v1/connect/ca/roots', 'BEGIN');
    await waitForText(real.http, '/v1/acl/tokens', 'AccessorID');
    client = await TestAgent.start({ mode: 'client', config: { ...shared, retry_join: [`127.0.0.1:${serfLan}`] } });
  }, 180_000);
  afterAll(() => Promise.all([cluster?.close(), ours?.close(), client?.close()]));

  const caConfig = { Provider: 'consul', Config: { LeafCertTTL: '72h', IntermediateCertTTL: '8760h' } };
  test.each<[string, string, unknown?]>([
    ...['session/info', 'query', 'connect/intentions', 'acl/token', 'acl/policy', 'acl/role', 'acl/binding-rule'].map(
      (path): [string, string] => ['GET', `/v1/${path}/${hexId}`],
    ),
    ['PUT', `/v1/session/destroy/${hexId}`],
    ['PUT', `/v1/session/renew/${hexId}`],
    ['PUT', `/v1/kv/key?acquire=${hexId}`],
    ['PUT', '/v1/connect/ca/configuration', { ...caConfig, State: { a: 'b' } }],
    ['PUT', '/v1/connect/ca/configuration', { ...caConfig, State: {} }],
    ['POST', '/v1/acl/rules/translate', '# one\n// two\nkey "a" { policy = "read" }'],
    [
      'POST',
      '/v1/acl/rules/translate',
      'key "a" {\n  # one\n  policy = "read"\n}\n# two\nkeyring = "read" # three\n# end',
    ],
    ['PUT', '/v1/agent/service/register', { Name: 'a', TaggedAddresses: { wan_ipv6: { Address: '10.0.0.1' } } }],
    ['PUT', '/v1/agent/service/register', { Name: 'a', TaggedAddresses: { lan_ipv6: { Address: '10.0.0.1' } } }],
  ])('Portolan responds to %s %s as Consul does (body %j)', async (method, path, body) => {
    expect(await send(urlOf(ours), method, path, body)).toEqual(await send(real.http, method, path, body));
  });

  test('a service-resolver entry without settings counts as the default resolver in the discovery chain', async () => {
    for (const url of [real.http, urlOf(ours)]) {
      for (const settings of [{ ConnectTimeout: '1s' }, {}]) {
        await send(url, 'PUT', '/v1/config', { Kind: 'service-resolver', Name: 'plain', ...settings });
        const { text } = await send(url, 'GET', '/v1/discovery-chain/plain');
        expect(text.includes('"Default":true')).toBe(!('ConnectTimeout' in settings));
      }
    }
  });

  test('with Consul servers, ?filter on the service list works, and a blocking query notices a change of node metadata', async () => {
    const node = { Node: 'external', Address: '10.0.0.1' };
    await client.put('/v1/catalog/register', { ...node, Service: { Service: 'metrics', Tags: ['scrape'] } });
    const pathOf = (filter: string): string => `/v1/catalog/services?filter=${encodeURIComponent(filter)}`;
    for (const mode of ['', '&cached']) {
      expect((await client.get(pathOf('scrape in ServiceTags') + mode)).json).toEqual({ metrics: ['scrape'] });
    }
    const path = pathOf('NodeMeta.rack == a');
    let response = await client.get(path);
    expect(response.json).toEqual({});
    const matched = waitUntil('the service to match', async () => {
      response = await client.get(`${path}&index=${String(response.headers['x-consul-index'])}`);
      return response.text.includes('metrics');
    });
    await client.put('/v1/catalog/register', { ...node, NodeMeta: { rack: 'a' } });
    expect(await matched).toBe(true);
  });

  test('Consul servers store the default port of a multi-port service', async () => {
    await client.put('/v1/agent/service/register', { Name: 'multi', Ports });
    await waitForText(real.http, '/v1/catalog/service/multi', '"ServicePort":8080');
    expect((await client.dns('multi.service.consul', 'SRV')).answers).toMatchObject([{ data: { port: 8080 } }]);
  });

  const register = (Service: string): Promise<unknown> =>
    ours.put('/v1/catalog/register', { Node: 'external', Address: '10.0.0.1', Service: { Service, Ports } });

  async function restoreOnConsul(): Promise<void> {
    const snapshot = new Uint8Array(await (await fetch(`${urlOf(ours)}/v1/snapshot`)).arrayBuffer());
    expect(await send(real.http, 'PUT', '/v1/snapshot', snapshot)).toEqual({ status: 200, text: '' });
  }

  test('Consul restores a snapshot with a multi-port service and keeps the default port', async () => {
    await register('saved');
    await restoreOnConsul();
    await waitForText(real.http, '/v1/catalog/service/saved', '"ServicePort":8080');
  }, 180_000);

  test('Consul signs certificates with a root that Portolan has rotated', async () => {
    const PrivateKey = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({
      type: 'sec1',
      format: 'pem',
    });
    const rotated = { ...caConfig, Config: { ...caConfig.Config, PrivateKey } };
    expect((await ours.put('/v1/connect/ca/configuration', rotated)).status).toBe(200);
    await restoreOnConsul();
    const { ActiveRootID } = (await ours.get('/v1/connect/ca/roots')).json as { ActiveRootID: string };
    await waitForText(real.http, '/v1/connect/ca/roots', `"ActiveRootID":"${ActiveRootID}"`);
    await waitForText(real.http, '/v1/agent/connect/ca/leaf/web', 'CertPEM');
  }, 180_000);

  test('a Consul follower of a Portolan leader stores the default port of a multi-port service', async () => {
    const follower = cluster.start('follower', '127.0.0.2', {
      server: true,
      retry_join: [`127.0.0.1:${ours.ports.serf_lan}`],
    });
    await waitForText(urlOf(ours), '/v1/operator/raft/configuration', 'follower');
    await register('replicated');
    await waitForText(follower.http, '/v1/catalog/service/replicated?stale', '"ServicePort":8080');
  }, 300_000);
});
