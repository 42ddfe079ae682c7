// The memory of a server and of a client levels off under a workload that never uses a name twice.
import { createPublicKey, generateKeyPairSync, sign } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { manage, managementToken, primaryAcl, type Token, waitForAcls } from '../helpers/agents/acl.ts';
import { ContainerHost } from '../helpers/agents/container-host.ts';
import { TestAgent } from '../helpers/agents/test-agent.ts';
import { waitUntil } from '../helpers/wait.ts';
import { HeapGauge } from '../helpers/fuzz/fuzz.ts';

const perRound = { containers: 120, dnsLookups: 1600, httpLookups: 400, keys: 200, logins: 250 };
/** The rounds that fill every cache of the workload. The largest one remembers the indexes of 32,768 services. */
const warmUpRounds = 18;
/** The number of names for which a server caches DNS responses. The rounds alone would not fill this cache. */
const serverCacheNames = 16_384;
const measuredRounds = 12;
/** About 23,000 operations lie between the compared samples, so a leak of 100 bytes in each exceeds this growth. */
const growthBytesMax = 2_000_000;
const concurrency = 8;

const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const gauge = new HeapGauge();
let server: TestAgent;
let host: ContainerHost;
let serial = 0;

const uniqueName = (): string => `name-${serial++}`;

async function repeat(count: number, work: (at: number) => Promise<void>): Promise<void> {
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: concurrency }, worker));
}

beforeAll(async () => {
  const acl = { ...primaryAcl, tokens: { ...primaryAcl.tokens, default: managementToken } };
  server = await TestAgent.start({ env: gauge.env, config: { acl, log_level: 'warn' } });
  await waitForAcls(server);
}, 120_000);

afterAll(async () => {
  await Promise.all([host?.close(), server?.close()]);
  gauge.close();
});

test('a key that is read amid other traffic keeps only its own response in memory', async () => {
  const count = 100;
  const keys = Array.from({ length: 2 * count }, uniqueName);
  await repeat(keys.length, async (at) => {
    await server.put(`/v1/kv/read/${keys[at]}`, 'value');
  });
  await server.put('/v1/kv/other', 'x'.repeat(2500));
  const readEach = async (names: readonly string[]): Promise<number> => {
    for (const name of names) {
      expect((await server.get(`/v1/kv/read/${name}`)).status).toBe(200);
      // These responses are not cached, and they use up Node's shared buffer pool between two reads.
      for (let other = 0; other < 3; other++) await server.get('/v1/kv/other?recurse&consistent');
    }
    return (await gauge.usage(server)).external;
  };
  const before = await readEach(keys.slice(0, count));
  expect(((await readEach(keys.slice(count))) - before) / count).toBeLessThan(4096);
}, 120_000);

async function runContainers(): Promise<void> {
  await repeat(perRound.containers, async () => {
    const name = uniqueName();
    const labels = { SERVICE_ID: name, SERVICE_NAME: name, SERVICE_CHECK_TTL: '1h' };
    await host.register(name, { name, ports: { 80: 9 }, labels });
    const isListed = async (): Promise<boolean> =>
      (await host.agent.get(`/v1/health/service/${name}`)).text.includes(name);
    await waitUntil(`${name} in the catalog`, isListed);
    await host.agent.dns(`${name}.service.consul`, 'SRV');
    host.engine.remove(name);
    // Without this lookup, the client would keep the instance for an outage, in a table that takes 137 rounds to fill.
    await waitUntil(`${name} to leave the catalog`, async () => !(await isListed()));
  });
}

async function lookUp(): Promise<void> {
  await repeat(perRound.dnsLookups, async (at) => {
    await (at % 8 === 0 ? server : host.agent).dns(`${uniqueName()}.service.consul`, 'A');
  });
  await repeat(perRound.httpLookups, async () => {
    await manage(host.agent, 'GET', `/v1/health/service/${uniqueName()}?stale`);
  });
}

async function readKeys(): Promise<void> {
  await repeat(perRound.keys, async () => {
    const path = `/v1/kv/round/${uniqueName()}`;
    await manage(host.agent, 'PUT', path, 'value');
    for (const agent of [server, host.agent]) await manage(agent, 'GET', path);
  });
  await manage(host.agent, 'DELETE', '/v1/kv/round/?recurse');
}

async function logIn(): Promise<void> {
  await repeat(perRound.logins, async () => {
    const sub = uniqueName();
    const parts = [{ alg: 'ES256' }, { sub, nbf: 1, exp: 4_000_000_000 }];
    const data = parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
    const signature = sign('sha256', Buffer.from(data), { key: privateKey, dsaEncoding: 'ieee-p1363' });
    const login = { AuthMethod: 'jwt', BearerToken: `${data}.${signature.toString('base64url')}` };
    const response = await host.agent.request('POST', '/v1/acl/login', login, '');
    expect(response.status, response.text).toBe(200);
    const { SecretID } = response.json as Token;
    expect((await host.agent.get(`/v1/health/service/${sub}?stale`, SecretID)).status).toBe(200);
    expect((await host.agent.request('POST', '/v1/acl/logout', undefined, SecretID)).status).toBe(200);
  });
}

async function runRound(): Promise<void> {
  await Promise.all([runContainers(), lookUp(), readKeys(), logIn()]);
  for (const agent of [server, host.agent]) await manage(agent, 'PUT', '/v1/agent/reload');
  await host.engine.stop();
  await host.engine.listen();
  await host.settle();
}

test('memory levels off during containers, lookups, key reads, logins, reloads and reconnects with unique names', async () => {
  const JWTValidationPubKeys = [createPublicKey(privateKey).export({ type: 'spki', format: 'pem' })];
  const Config = { JWTValidationPubKeys, ClaimMappings: { sub: 'name' } };
  await manage(server, 'PUT', '/v1/acl/auth-method', { Name: 'jwt', Type: 'jwt', Config });
  const rule = { AuthMethod: 'jwt', BindType: 'service', BindName: '${value.name}' };
  await manage(server, 'PUT', '/v1/acl/binding-rule', rule);
  const acl = { ...primaryAcl, tokens: { agent: managementToken, default: managementToken } };
  const config = { acl, log_level: 'warn', retry_join: [`127.0.0.1:${server.ports.serf_lan}`] };
  host = await ContainerHost.start({ mode: 'client', env: gauge.env, config });

  await repeat(serverCacheNames, async () => {
    await server.dns(`${uniqueName()}.service.consul`, 'A');
  });

  const samples = { server: [] as number[], client: [] as number[] };
  for (let round = 0; round < warmUpRounds + measuredRounds; round++) {
    await runRound();
    for (const [name, agent] of [['server', server] as const, ['client', host.agent] as const]) {
      const { heapUsed, external } = await gauge.usage(agent);
      samples[name].push(heapUsed + external);
    }
  }
  for (const [name, bytes] of Object.entries(samples)) {
    const report = `${name}, MB after each round: ${bytes.map((each) => (each / 1e6).toFixed(1)).join(' ')}`;
    console.log(report);
    // The lowest of three samples is used, because hash tables and metric windows grow and shrink periodically.
    const growth = Math.min(...bytes.slice(-3)) - Math.min(...bytes.slice(warmUpRounds, warmUpRounds + 3));
    expect.soft(growth, report).toBeLessThan(growthBytesMax);
  }
}, 3_600_000);
