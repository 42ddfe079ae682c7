// Tests the registrator's HTTP backend against a fake agent that responds like Consul 1.8. It covers the request
// format, error responses and lost connections.
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { AgentClient, createHttpBackend, resolveClientOptions } from '../../../src/api-client/index.ts';
import { compileFilter } from '../../../src/base/codec/index.ts';
import { healthCheckFilterFields, nodeServiceFilterFields } from '../../../src/base/model/index.ts';
import { SystemClock } from '../../../src/platform/system-clock.ts';
import type { RegistrationBackend } from '../../../src/host/registrator/index.ts';

let server: Server;
let client: AgentClient;
let backend: RegistrationBackend;
let seen: { method: string; url: string; body: string }[];
let respond: (url: string) => { status?: number; body?: string; hangUp?: boolean };

beforeEach(async () => {
  seen = [];
  respond = () => ({});
  server = createServer((request, response) => {
    let body = '';
    request.on('data', (chunk: Buffer) => (body += chunk.toString()));
    request.on('end', () => {
      const url = request.url ?? '';
      seen.push({ method: request.method ?? '', url, body });
      const { status = 200, body: text = '', hangUp = false } = respond(url);
      if (hangUp) {
        request.socket.destroy();
        return;
      }
      response.statusCode = status;
      response.end(text);
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const httpAddr = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  client = new AgentClient(resolveClientOptions({}, { httpAddr }), new SystemClock());
  backend = createHttpBackend(client);
});

afterEach(() => {
  client.close();
  server.closeAllConnections();
  server.close();
});

describe('the registrator backend over HTTP', () => {
  test('list returns each service with its checks and ignores maintenance checks', async () => {
    const services = {
      'h:w:80': { ID: 'h:w:80', Service: 'web', Tags: ['a'], Meta: { k: 'v' }, Port: 8080, Address: '10.0.0.1' },
      bare: { ID: 'bare', Service: 'bare', Tags: null, Meta: null, Port: 0, Address: '' },
    };
    const check = (CheckID: string, ServiceID: string, Status: string): object => ({
      CheckID,
      ServiceID,
      Status,
      Output: 'o',
      Type: 'ttl',
    });
    const checks = {
      a: check('service:h:w:80', 'h:w:80', 'passing'),
      b: check('_service_maintenance:h:w:80', 'h:w:80', 'critical'),
      c: check('node', '', 'passing'),
    };
    respond = (url) => ({ body: JSON.stringify(url === '/v1/agent/services' ? services : checks) });
    const registered = await backend.list();
    expect(registered.get('h:w:80')).toEqual({
      id: 'h:w:80',
      name: 'web',
      address: '10.0.0.1',
      port: 8080,
      tags: ['a'],
      meta: { k: 'v' },
      checks: new Map([['service:h:w:80', { status: 'passing', output: 'o', type: 'ttl' }]]),
    });
    expect(registered.get('bare')).toMatchObject({ tags: [], meta: {} });
  });

  test('holders finds services and checks whose IDs differ only in case', async () => {
    const services = { 'DB.1': { ID: 'DB.1', Service: 'db' }, dbx1: { ID: 'dbx1', Service: 'db' } };
    const checks = { 'Service:db.1': { CheckID: 'Service:db.1', ServiceID: 'other' } };
    respond = (url) => {
      const { pathname, searchParams } = new URL(url, 'http://agent');
      const [records, fields] = pathname.endsWith('services')
        ? [services, nodeServiceFilterFields]
        : [checks, healthCheckFilterFields];
      const filter = compileFilter(searchParams.get('filter')!, fields);
      return { body: JSON.stringify(Object.fromEntries(Object.entries(records).filter(([, each]) => filter(each)))) };
    };
    expect(await backend.holders('db.1', ['service:db.1'])).toMatchObject({
      service: undefined,
      caseVariants: [{ id: 'DB.1' }],
      checks: new Map([['service:db.1', 'other']]),
    });
  });

  test('register replaces existing checks and sends Go duration strings', async () => {
    await backend.register({
      id: 'x',
      name: 'web',
      port: 80,
      checks: [{ id: 'service:x', tcp: '1.1.1.1:80', intervalMs: 10_000 }],
    });
    expect(seen[0]).toMatchObject({ method: 'PUT', url: '/v1/agent/service/register?replace-existing-checks=true' });
    expect(JSON.parse(seen[0]!.body)).toEqual({
      ID: 'x',
      Name: 'web',
      Port: 80,
      Checks: [{ CheckID: 'service:x', TCP: '1.1.1.1:80', Interval: '10s' }],
    });
  });

  test('deregister and setCheckStatus send PUT requests to the service/deregister and check/update endpoints', async () => {
    await backend.deregister('h:w/x:80');
    await backend.setCheckStatus('service:x:health', 'passing', 'all good');
    expect(seen.map(({ method, url }) => `${method} ${url}`)).toEqual([
      'PUT /v1/agent/service/deregister/h:w/x:80',
      'PUT /v1/agent/check/update/service:x:health',
    ]);
    expect(JSON.parse(seen[1]!.body)).toEqual({ Status: 'passing', Output: 'all good' });
  });

  test("a rejection carries the status and the agent's message", async () => {
    respond = () => ({ status: 500, body: 'Scripts are disabled on this agent from remote calls' });
    await expect(backend.register({ name: 'x' })).rejects.toMatchObject({
      name: 'RegistrationRejectedError',
      statusCode: 500,
      message: 'Scripts are disabled on this agent from remote calls',
    });
    expect(seen).toHaveLength(1);
  });

  test('a 502 from a proxy is treated as an unreachable agent, not as a rejection', async () => {
    respond = () => ({ status: 502, body: 'bad gateway' });
    await expect(backend.deregister('x')).rejects.not.toHaveProperty('statusCode');
  });

  test('a request is retried once after a connection reset', async () => {
    let calls = 0;
    respond = () => ({ hangUp: ++calls === 1 });
    await backend.deregister('x');
    expect(seen).toHaveLength(2);
    respond = () => ({ hangUp: true });
    await expect(backend.deregister('x')).rejects.toThrow('EOF');
    expect(seen).toHaveLength(4);
  });

  test('an aborted request is not retried', async () => {
    const controller = new AbortController();
    respond = () => {
      controller.abort();
      return { hangUp: true };
    };
    await expect(backend.deregister('x', controller.signal)).rejects.toThrow();
    expect(seen).toHaveLength(1);
  });
});
