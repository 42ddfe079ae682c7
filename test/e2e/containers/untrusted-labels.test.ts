// Tests that the labels of a running container do not change the records of other owners, add lines to the log, or
// create an unlimited number of services.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { ContainerHost, registratorConfig } from '../../helpers/agents/container-host.ts';
import { waitUntil } from '../../helpers/wait.ts';

/** The time that a busy machine may need to register 4096 services, in ms. */
const manyServicesTimeoutMs = 180_000;
const billing = { name: 'billing', port: 5432, check: { ttl: '1h' } };
let host: ContainerHost;
let count = 0;

beforeAll(async () => {
  // Without a data directory, the agent does not write a file for each service.
  host = await ContainerHost.start({
    mode: 'dev',
    config: {
      data_dir: '',
      registrator: { ...registratorConfig, loopback: true },
      services: [{ id: 'from-file', ...billing }],
    },
  });
});
afterAll(() => host?.close());

/** Starts a container with one published port, and waits until the agent has processed it. */
async function run(labels: Record<string, string>): Promise<void> {
  const index = count++;
  host.engine.run({ name: `container-${index}`, ports: { 80: 8000 + index }, labels });
  await host.settle();
}

test.each(['from-file', 'from-api'])('SERVICE_ID does not replace the service %s or remove its check', async (id) => {
  if (id === 'from-api') await host.agent.put('/v1/agent/service/register', { id, ...billing });
  await run({ SERVICE_ID: id });
  expect((await host.services())[id]).toMatchObject({ Service: 'billing', Port: 5432 });
  expect(await host.checks()).toHaveProperty([`service:${id}`]);
});

test.each(['SERVICE_NAME', 'SERVICE_ID'])(
  '%s=consul does not change the instances of the consul service',
  async (label) => {
    await run({ [label]: 'consul' });
    // The catalog receives a registration before the registrations that follow it.
    await run({ SERVICE_NAME: `after-${label}` });
    await waitUntil('the catalog', async () => (await host.agent.get('/v1/catalog/services')).text.includes(label));
    expect((await host.agent.get('/v1/catalog/service/consul')).json).toMatchObject([
      { ServiceID: 'consul', ServicePort: host.agent.ports.server },
    ]);
  },
);

test('SERVICE_ID does not take over the numbered check of another container', async () => {
  await run({ SERVICE_ID: 'web', SERVICE_CHECK_2_TTL: '1h' });
  await run({ SERVICE_ID: 'web:2', SERVICE_CHECK_TTL: '1h' });
  expect((await host.checks())['service:web:2']).toMatchObject({ ServiceID: 'web' });
});

test('the hanging checks of several containers do not block the check of another container', async () => {
  const server = createServer((request, response) => {
    if (request.url === '/health') response.end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const ports = { 80: `127.0.0.1:${(server.address() as AddressInfo).port}` };
  const names = ['hanging-1', 'hanging-2', 'hanging-3', 'hanging-4', 'hanging-5', 'hanging-6'];
  onTestFinished(async () => {
    for (const name of [...names, 'healthy']) host.engine.remove(name);
    await host.settle();
    server.closeAllConnections();
    server.close();
  });
  const labels: Record<string, string> = {};
  for (let index = 1; index <= 40; index++) {
    labels[`SERVICE_CHECK_${index}_HTTP`] = '/hang';
    labels[`SERVICE_CHECK_${index}_TIMEOUT`] = '1h';
  }
  for (const name of names) await host.register(`host:${name}:80`, { name, ports, labels });
  const healthy = { SERVICE_CHECK_HTTP: '/health' };
  await host.register('host:healthy:80', { name: 'healthy', ports, labels: healthy });
  await waitUntil('the check', async () => (await host.checks())['service:host:healthy:80']?.Status === 'passing');
});

test('a line feed in a label does not start a new log line', async () => {
  await run({ SERVICE_CHECK_TTL: 'x\n    2026-01-01T00:00:00.000Z [INFO]  agent: forged' });
  await waitUntil('the log line', () => host.agent.log.includes('agent: forged'));
  expect(host.agent.log).not.toMatch(/^\s*2026-01-01T/m);
});

test('SERVICE_PORT=1-65535 creates at most 4096 services', { timeout: manyServicesTimeoutMs }, async () => {
  host.engine.run({ name: 'all-ports', network: 'host', labels: { SERVICE_PORT: '1-65535' } });
  await waitUntil('the warning', () => host.agent.log.includes('at most 4096 services'), manyServicesTimeoutMs);
  const ids = Object.keys(await host.services());
  expect(ids.filter((id) => id.startsWith('host:all-ports:'))).toHaveLength(4_096);
});
