// Tests the settings and labels that affect names, tags and checks, with the built agent and a mock engine.
import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ContainerHost, registratorConfig } from '../../helpers/agents/container-host.ts';
import type { MockContainer } from '../../helpers/mocks/mock-engine.ts';
import { waitUntil } from '../../helpers/wait.ts';

let host: ContainerHost;
const servers: Server[] = [];

beforeAll(async () => {
  const registrator = { ...registratorConfig, tags_from_labels: ['traefik.'], default_check: 'tcp', loopback: true };
  host = await ContainerHost.start({ config: { registrator } });
});
afterAll(async () => {
  await host?.close();
  for (const server of servers) server.close();
});

/** Returns a container that disables the default TCP check, because nothing listens on its port. */
const unchecked = (name: string, labels: Readonly<Record<string, string>>): MockContainer => ({
  name,
  image: 'nginx:1',
  ports: { 80: 8080 },
  labels: { SERVICE_CHECK_TCP: 'false', ...labels },
});

test('Traefik labels become tags, their commas are kept, and the container port is replaced with the published port', async () => {
  const labels = {
    'traefik.http.routers.shop.entrypoints': 'web,websecure',
    'traefik.http.services.shop.loadbalancer.server.port': '80',
    SERVICE_NAME: 'shop',
  };
  expect((await host.register('host:shop:80', unchecked('shop', labels))).Tags).toEqual([
    'traefik.http.routers.shop.entrypoints=web,websecure',
    'traefik.http.services.shop.loadbalancer.server.port=8080',
  ]);
});

test('a container that Nomad started is not registered', async () => {
  host.engine.run(unchecked('task', { 'com.hashicorp.nomad.alloc_id': 'a1' }));
  expect(await host.explain('task')).toMatchObject({
    services: [],
    skipped: [{ reason: expect.stringContaining('Nomad') }],
  });
});

test('Compose services with the same image are named after their projects', async () => {
  for (const [name, project] of [
    ['blog-1', 'blog'],
    ['blog-2', 'blog'],
    ['wiki-1', 'wiki'],
  ] as const) {
    const labels = { 'com.docker.compose.project': project, 'com.docker.compose.service': 'web' };
    await host.register(`host:${name}:80`, unchecked(name, labels));
    expect(await host.explain(name)).toMatchObject({ services: [{ name: `${project}-web` }], notes: [] });
  }
});

test.each<[string, (socket: Socket) => void, string, string]>([
  ['waits for a request', () => undefined, 'passing', 'Success'],
  ['sends a greeting and closes', (socket) => socket.end('220\r\n'), 'passing', 'Success'],
  ["closes at once, like Docker's proxy without a backend", (socket) => socket.end(), 'critical', 'closed immediately'],
])(
  'the default check reports the expected status for a server that %s',
  async (_title, onConnection, status, output) => {
    const server = createServer((socket) => onConnection(socket.on('error', () => undefined)));
    servers.push(server);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const { port } = server.address() as AddressInfo;
    const labels = { SERVICE_ID: `tcp-${port}`, SERVICE_CHECK_INTERVAL: '1s' };
    await host.register(labels.SERVICE_ID, { name: labels.SERVICE_ID, ports: { 80: `127.0.0.1:${port}` }, labels });
    const check = await waitUntil(`the output "${output}"`, async () => {
      const found = (await host.checks())[`service:tcp-${port}`];
      return found?.Output.includes(output) === true && found;
    });
    expect(check.Status).toBe(status);
  },
);
