// Tests that a container cannot direct its check to another target with a redirect, a host name or the address of a
// Docker proxy. A host name comes from the label of `use_ip_from_label`. All targets are servers of this test.
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import { createServer as createHttp2Server, type ServerHttp2Stream } from 'node:http2';
import { type AddressInfo, connect, createServer as createTcpServer, type Server as TcpServer } from 'node:net';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { HealthCheck } from '../../../src/base/model/index.ts';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { type MockContainer, MockEngine } from '../../helpers/mocks/mock-engine.ts';
import { waitUntil } from '../../helpers/wait.ts';

/** Makes the agent resolve every name below `.test` to 127.0.0.1, as the DNS records of an image's author could. */
const resolver = `
  import dns from 'node:dns';
  import { syncBuiltinESMExports } from 'node:module';
  const mapped = (lookup) => (name, ...rest) => lookup(name.endsWith('.test') ? '127.0.0.1' : name, ...rest);
  dns.lookup = mapped(dns.lookup);
  dns.promises.lookup = mapped(dns.promises.lookup);
  syncBuiltinESMExports();`;

let engine: MockEngine;
let agent: TestAgent;
let count = 0;
let privateConnections = 0;
const portOf = (server: TcpServer): number => (server.address() as AddressInfo).port;

/** A server that only the agent's host can reach. */
const privateServer: Server = createServer((_, response) => response.end('private data')).on(
  'connection',
  () => privateConnections++,
);
/** The container's application. It redirects to the URL in the parameter `to`. */
const application: Server = createServer((request, response) => {
  const Location = new URL(request.url!, 'http://application').searchParams.get('to');
  if (Location === null) response.writeHead(request.url === '/down' ? 503 : 200).end('own page');
  else response.writeHead(307, { Location }).end();
});
const grpcApplication = createHttp2Server().on('stream', (stream: ServerHttp2Stream) => {
  stream.on('error', () => undefined).resume();
  stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: true });
  stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
  stream.end(Buffer.from([0, 0, 0, 0, 2, 8, 1]));
});
const dockerProxy = createTcpServer((socket) => {
  const upstream = connect(engine.socketPath).on('error', () => socket.destroy());
  socket.on('error', () => upstream.destroy());
  socket.pipe(upstream).pipe(socket);
});
const servers = [privateServer, application, grpcApplication, dockerProxy];

beforeAll(async () => {
  engine = await MockEngine.start();
  for (const server of servers) await once(server.listen(0, '127.0.0.1'), 'listening');
  agent = await TestAgent.start({
    mode: 'dev',
    config: { registrator: { enabled: true, ip: '192.0.2.10', use_ip_from_label: 'where' } },
    env: { DOCKER_HOST: `tcp://127.0.0.1:${portOf(dockerProxy)}` },
    nodeArgs: [`--import=data:text/javascript,${encodeURIComponent(resolver)}`],
  });
}, 120_000);
afterAll(async () => {
  await agent?.close();
  for (const server of servers) server.close();
  await engine?.close();
});

function firstResult(checkId: string): Promise<HealthCheck> {
  return waitUntil(`a result of ${checkId}`, async () => {
    const check = ((await agent.get('/v1/agent/checks')).json as Record<string, HealthCheck | undefined>)[checkId];
    return check !== undefined && check.Output !== '' && check;
  });
}

/** Starts a container and returns the first result of its check, or of the note that replaces the check. */
function run(container: Omit<MockContainer, 'name'>, suffix = ''): Promise<HealthCheck> {
  const name = `container-${count++}`;
  engine.run({ ...container, name, labels: { SERVICE_ID: name, ...container.labels } });
  return firstResult(`service:${name}${suffix}`);
}

const redirectTo = (location: string): Promise<HealthCheck> =>
  run({
    ports: { 80: portOf(application) },
    labels: { SERVICE_IP: '127.0.0.1', SERVICE_CHECK_HTTP: `/?to=${encodeURIComponent(location)}` },
  });

test.each([
  ['another port', () => `http://127.0.0.1:${portOf(privateServer)}/`],
  ['another port on the second hop', () => `/?to=http://127.0.0.1:${portOf(privateServer)}/`],
  ['another host name', () => `//localhost:${portOf(application)}/down`],
  ['another scheme', () => 'app://login'],
])('a redirect to %s is not followed, and the check passes', async (_, location) => {
  expect(await redirectTo(location())).toMatchObject({
    Status: 'passing',
    Output: expect.stringMatching(/307 Temporary Redirect \(the redirect to \S+ was not followed\)$/),
  });
  expect(privateConnections).toBe(0);
});

test("a redirect within the container's own host and port is followed", async () => {
  expect(await redirectTo('/down')).toMatchObject({ Status: 'critical', Output: expect.stringContaining('own page') });
});

test('a redirect to the host in the Host header is followed on the same address', async () => {
  const SERVICE_CHECK_HTTP = `/?to=${encodeURIComponent(`http://shop.test:${portOf(application)}/down`)}`;
  const labels = { where: '127.0.0.1', SERVICE_IP: 'shop.test', SERVICE_CHECK_HTTP };
  expect(await run({ ports: { 80: portOf(application) }, labels })).toMatchObject({
    Status: 'critical',
    Output: expect.stringMatching(/^HTTP GET http:\/\/127\.0\.0\.1:.* 503 /),
  });
});

test.each(['HTTP=/', 'HTTPS=/', 'TCP=true', 'GRPC=true', 'UDP=true'])(
  'SERVICE_CHECK_%s does not connect to a host name that resolves to loopback',
  async (setting) => {
    const SERVICE_PORT = `${portOf(privateServer)}${setting.startsWith('UDP') ? '/udp' : ''}`;
    const labels = { where: 'author.test', SERVICE_PORT };
    expect(await run({ network: 'none', labels, env: [`SERVICE_CHECK_${setting}`] })).toMatchObject({
      Status: 'critical',
      Output: expect.stringContaining('author.test resolves to the loopback address 127.0.0.1'),
    });
    expect(privateConnections).toBe(0);
  },
);

test.each([
  ['HTTP=/', application],
  ['GRPC=true', grpcApplication],
])('SERVICE_CHECK_%s connects to such a name if the container publishes the port', async (setting, server) => {
  const container = { ports: { 80: portOf(server) }, labels: { where: 'host.test' } };
  expect(await run({ ...container, env: [`SERVICE_CHECK_${setting}`] })).toMatchObject({ Status: 'passing' });
});

test("a check may not connect to the port of the agent's Docker proxy under another name", async () => {
  const labels = { where: 'proxy.test', SERVICE_PORT: String(portOf(dockerProxy)), SERVICE_CHECK_HTTP: '/info' };
  expect((await run({ network: 'none', labels }, ':note')).Output).toContain('may be the Docker API');
});

test('a check that an operator registers follows every redirect', async () => {
  const HTTP = `http://host.test:${portOf(application)}/?to=http://127.0.0.1:${portOf(privateServer)}/`;
  await agent.put('/v1/agent/check/register', { Name: 'operator', HTTP, Interval: '1s' });
  expect((await firstResult('operator')).Output).toContain('private data');
});
