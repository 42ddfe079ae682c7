// Tests that container labels never replace or remove what a file, the API or another container has registered.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { bundle } from '../../helpers/agents/bundle.ts';
import { ContainerHost, hostAddress, registratorConfig } from '../../helpers/agents/container-host.ts';
import { waitUntil } from '../../helpers/wait.ts';

const ttl = { SERVICE_CHECK_TTL: '1h' };

describe.each(['the agent', 'portolan registrator'])('%s', (mode) => {
  const isStandalone = mode === 'portolan registrator';
  const config = {
    registrator: isStandalone ? { enabled: false } : registratorConfig,
    services: [{ id: 'from-file', name: 'billing', port: 5432, check: { ttl: '1h' } }],
    checks: [{ id: 'service:disk', name: 'disk', ttl: '1h' }],
  };
  let host: ContainerHost;
  let standalone: ChildProcess | undefined;
  let standaloneLog = '';

  function startStandalone(): void {
    if (!isStandalone) return;
    const args = ['registrator', `-ip=${hostAddress}`, '-hostname=host', `consul://127.0.0.1:${host.agent.ports.http}`];
    standalone = spawn(process.execPath, [bundle, ...args], { env: { ...process.env, DOCKER_HOST: host.engine.host } });
    for (const stream of [standalone.stdout!, standalone.stderr!]) {
      stream.on('data', (chunk: Buffer) => (standaloneLog += chunk.toString()));
    }
  }

  async function stopStandalone(): Promise<void> {
    if (standalone?.kill('SIGKILL') === true) await once(standalone, 'exit');
  }

  const log = (): string => host.agent.log + standaloneLog;
  const logged = (text: string): Promise<boolean> => waitUntil(`"${text}" in the log`, () => log().includes(text));
  const registerByApi = async (service: object): Promise<void> =>
    expect((await host.agent.put('/v1/agent/service/register', service)).status).toBe(200);

  async function remove(name: string): Promise<void> {
    host.engine.remove(name);
    await host.settle();
  }

  beforeAll(async () => {
    host = await ContainerHost.start({ config });
    startStandalone();
    await host.settle();
  });
  afterAll(async () => {
    await stopStandalone();
    await host?.close();
  });

  test('a label neither replaces nor removes a service from a file or the API, also after a restart', async () => {
    await registerByApi({ ID: 'from-api', Name: 'billing', Address: '192.0.2.99', Port: 5432, Check: { TTL: '1h' } });
    const before = [await host.services(), Object.keys(await host.checks())];
    const imitation = { SERVICE_NAME: 'billing', SERVICE_IP: '192.0.2.99' };
    for (const id of ['from-file', 'from-api']) {
      host.engine.run({ name: id, ports: { 80: 5432 }, labels: { SERVICE_ID: id, ...imitation } });
      await logged(`service ID ${id} is already used by`);
    }
    await stopStandalone();
    await host.agent.restart();
    startStandalone();
    await host.settle();
    await remove('from-file');
    await remove('from-api');
    expect([await host.services(), Object.keys(await host.checks())]).toEqual(before);
  });

  test('removing a container does not remove a service that was registered through the API with the same ID', async () => {
    await host.register('late', { name: 'late', ports: { 80: 8001 }, labels: { SERVICE_ID: 'late', ...ttl } });
    await registerByApi({ ID: 'late', Name: 'by-hand', Port: 1 });
    await remove('late');
    expect((await host.services())['late']).toMatchObject({ Service: 'by-hand' });
    expect(await host.checks()).not.toHaveProperty(['service:late']);
  });

  // This test is omitted for the standalone registrator, which does not read the agent's files.
  if (!isStandalone) {
    test('a service from a configuration file does not inherit the checks of a container that used the same service ID before the restart', async () => {
      await host.register('moved', { name: 'moved', ports: { 80: 8010 }, labels: { SERVICE_ID: 'moved', ...ttl } });
      await logged('service=moved');
      host.agent.configure({ ...config, services: [...config.services, { id: 'moved', name: 'by-file' }] });
      await host.agent.restart();
      await remove('moved');
      expect((await host.services())['moved']).toMatchObject({ Service: 'by-file' });
      expect(await host.checks()).not.toHaveProperty(['service:moved']);
    });
  }

  test('a container cannot use "consul" as its service name or service ID', async () => {
    host.engine.run({ name: 'by-id', ports: { 80: 8002 }, labels: { SERVICE_ID: 'consul' } });
    await host.register('alias', {
      name: 'by-alias',
      ports: { 80: 8003 },
      labels: { SERVICE_ID: 'alias', SERVICE_ALIAS: 'Consul' },
    });
    await logged('is reserved for the servers');
    await remove('by-id');
    expect(Object.keys(await host.services()).filter((id) => /consul/i.test(id))).toEqual([]);
    expect((await host.agent.get('/v1/catalog/service/consul')).json).toMatchObject([{ ServiceID: 'consul' }]);
  });

  test.each([
    ['the container with the numbered check', 'a', false],
    ['the container with the colliding service ID', 'b', true],
  ])(
    'when two containers generate the same check ID and %s starts first, that container keeps the ID',
    async (_, id, isReversed) => {
      const containers = [
        { name: `${id}-victim`, ports: { 80: 8004 }, labels: { SERVICE_ID: id, SERVICE_CHECK_2_TTL: '1h' } },
        { name: `${id}-other`, ports: { 80: 8005 }, labels: { SERVICE_ID: `${id}:2`, ...ttl } },
      ];
      const [first, second] = isReversed ? containers.toReversed() : containers;
      await host.register(first!.labels.SERVICE_ID, first!);
      host.engine.run(second!);
      await logged(`check ID service:${id}:2 is already used by`);
      await remove(second!.name);
      expect((await host.checks())[`service:${id}:2`]).toMatchObject({ ServiceID: first!.labels.SERVICE_ID });
    },
  );

  test.each([
    ['its service ID', 'same', { SERVICE_ID: 'host:same:80' }],
    ['its service ID in another case', 'upper', { SERVICE_ID: 'HOST:upper:80' }],
    ['its check ID', 'check', { SERVICE_ID: 'host:check:80:2', ...ttl }],
  ])('a container gets its default ID although the label of another container uses %s', async (_, name, labels) => {
    await host.register(labels.SERVICE_ID, { name: `${name}-other`, ports: { 80: 8011 }, labels });
    await host.register(`host:${name}:80`, { name, ports: { 80: 8012 }, labels: { SERVICE_CHECK_2_TTL: '1h' } });
    await logged(`service ID ${labels.SERVICE_ID} conflicts with a default ID of container ${name};`);
    await remove(`${name}-other`);
    expect((await host.services())[`host:${name}:80`]).toMatchObject({ Port: 8012 });
  });

  test('a label cannot take over the ID of a node check', async () => {
    host.engine.run({ name: 'disk', ports: { 80: 8006 }, labels: { SERVICE_ID: 'disk', ...ttl } });
    await logged('check ID service:disk is already used by the node');
    await remove('disk');
    expect((await host.checks())['service:disk']).toMatchObject({ ServiceID: '' });
  });

  test('a check that the API added stays when the service is registered again', async () => {
    await host.register('paused', { name: 'paused', ports: { 80: 8007 }, labels: { SERVICE_ID: 'paused' } });
    await host.agent.put('/v1/agent/check/register', { Name: 'added', ServiceID: 'paused', TTL: '1h' });
    const hasStateCheck = async (): Promise<boolean> => 'service:paused:container' in (await host.checks());
    host.engine.setPaused('paused', true);
    await waitUntil('the check of the paused container', hasStateCheck);
    host.engine.setPaused('paused', false);
    await waitUntil('that check to go', async () => !(await hasStateCheck()));
    expect(await host.checks()).toHaveProperty('added');
  });

  test('the registrator takes over services that gliderlabs/registrator left behind, with default and with custom IDs', async () => {
    await registerByApi({ ID: 'host:old:80', Name: 'app', Address: '127.0.1.1', Port: 1 });
    await registerByApi({ ID: 'custom', Name: 'app', Address: hostAddress, Port: 8009 });
    expect(await host.register('host:old:80', { name: 'old', ports: { 80: 8008 } })).toMatchObject({ Port: 8008 });
    await host.register('custom', { name: 'custom', ports: { 80: 8009 }, env: ['SERVICE_ID=custom'] });
  });
});
