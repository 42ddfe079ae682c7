// Tests outgoing requests with a CONNECT proxy and a server whose name only the proxy can resolve.
import { createServer as createProxy, type Server } from 'node:http';
import { createServer } from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { requestOverHttp } from '../../../../src/platform/probe-dependencies.ts';
import { proxyAgentFor } from '../../../../src/platform/net/egress-proxy.ts';
import { TestAuthority } from '../../../helpers/certificates.ts';

const name = 'ec2.eu-north-1.example';
const authority = await TestAuthority.create();
const { cert, key } = await authority.issue(name);
const server = createServer({ cert, key }, (_, response) => response.end('instances'));
const tunnels: (string | undefined)[] = [];
const proxy: Server = createProxy();
proxy.on('connect', ({ url }, socket) => {
  tunnels.push(url);
  const onward = connect((server.address() as AddressInfo).port, '127.0.0.1', () => {
    socket.write('HTTP/1.1 200 Connection established\r\n\r\n');
    onward.pipe(socket).pipe(onward);
  });
});
const portOf = (each: Server): number => (each.address() as AddressInfo).port;

beforeAll(async () => {
  for (const each of [server, proxy]) await new Promise<void>((done) => each.listen(0, '127.0.0.1', done));
  vi.stubEnv('HTTPS_PROXY', `http://127.0.0.1:${portOf(proxy)}`);
});
afterEach(() => tunnels.splice(0));
afterAll(() => {
  vi.unstubAllEnvs();
  for (const each of [server, proxy]) each.close();
});

test('an external HTTPS request uses the proxy and verifies the server’s certificate', async () => {
  const get = (ca: string) =>
    requestOverHttp({ method: 'GET', url: `https://${name}/`, headers: {}, ca, signal: AbortSignal.timeout(30_000) });
  expect(await get(authority.cert)).toMatchObject({ status: 200, body: 'instances' });
  await expect(get((await TestAuthority.create('another')).cert)).rejects.toThrow();
  expect(tunnels).toEqual([`${name}:443`, `${name}:443`]);
});

test.each([
  'http://169.254.169.254/latest',
  'https://169.254.170.2/v4',
  'https://[fd00:ec2::254]/latest',
  'https://[fe80::1]/',
  'https://localhost:8501/',
  'https://127.0.0.1:8501/',
  'https://[::1]/',
  'http://neighbour:8200/',
])('a request to the local, link-local or plain HTTP address %s bypasses the proxy', async (url) => {
  expect(await proxyAgentFor(url)).toBe(false);
});

test('hosts in NO_PROXY bypass the proxy', async () => {
  vi.stubEnv('NO_PROXY', `.example`);
  expect(await proxyAgentFor(`https://${name}/`)).toBe(false);
  vi.stubEnv('NO_PROXY', '');
  expect(await proxyAgentFor(`https://${name}/`)).not.toBe(false);
});
