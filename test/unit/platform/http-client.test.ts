import { createServer as createPlainServer } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { afterEach, expect, test } from 'vitest';
import { requestOverHttp } from '../../../src/platform/probe-dependencies.ts';
import { TestAuthority } from '../../helpers/certificates.ts';

const authority = await TestAuthority.create();
const { cert, key } = await authority.issue('localhost');
const server = createServer({ cert, key }, (_, response) => response.writeHead(203).end('hello'));
afterEach(() => server.close());

test('a server is trusted only if the given CA issued its certificate', async () => {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const url = `https://localhost:${(server.address() as AddressInfo).port}/`;
  const get = (ca?: string) =>
    requestOverHttp({ method: 'GET', url, headers: {}, signal: AbortSignal.timeout(30_000), ...(ca && { ca }) });
  expect(await get(authority.cert)).toMatchObject({
    status: 203,
    statusText: 'Non-Authoritative Information',
    body: 'hello',
  });
  await expect(get((await TestAuthority.create('another')).cert)).rejects.toThrow();
  await expect(get()).rejects.toThrow();
});

test('a request fails if the server switches protocols', async ({ onTestFinished }) => {
  const upgrading = createPlainServer((_, response) =>
    response.writeHead(101, { Connection: 'Upgrade', Upgrade: 'websocket' }).end(),
  );
  onTestFinished(() => void upgrading.close());
  await new Promise<void>((resolve) => upgrading.listen(0, '127.0.0.1', resolve));
  const url = `http://127.0.0.1:${(upgrading.address() as AddressInfo).port}/`;
  const response = requestOverHttp({ method: 'GET', url, headers: {}, signal: new AbortController().signal });
  await expect(response).rejects.toThrow('101 Switching Protocols');
});
