// Tests who gets a contested service ID, and what a container leaves behind.
import { expect, test, vi } from 'vitest';
import { ownershipOf } from '../../../../../src/host/registrator/index.ts';
import { ownershipMeta } from '../../../../../src/host/registrator/mapping/ownership-metadata.ts';
import { recordingLogger, silentLogger } from '../../../../helpers/logger.ts';
import type { FakeContainerSpec } from '../../../../helpers/sim/fake-engine.ts';
import { Host, host } from './simulated-host.ts';

const web = 'reghost:web:80';

test.each([web, `${web}:www`])(
  'a container takes its default ID %s from another one, which gets it back later',
  async (id) => {
    const h = await host();
    const owner = (): string | undefined => ownershipOf(h.backend.services.get(id)!)?.container;
    const other = h.run('other', { labels: { SERVICE_ID: id } });
    await h.settle();
    const container = h.run('web', { labels: { SERVICE_ALIAS: 'www' } });
    await h.settle();
    expect(owner()).toBe(container);
    h.engine.remove(container);
    await h.settle(5000);
    expect(owner()).toBe(other);
  },
);

test('a conflict with an API client is logged once, and retried until the ID is free', async () => {
  const h = new Host();
  const { logger, lines } = recordingLogger();
  h.backend.addForeign('shop', 'foreign');
  h.run('web', { labels: { SERVICE_ID: 'shop' } });
  h.boot({}, logger);
  await h.settle(6000);
  expect(lines.filter((line) => line.startsWith('WARN'))).toEqual([
    expect.stringContaining('registered through the API'),
  ]);
  h.backend.services.delete('shop');
  await h.settle(5000);
  expect(h.ids).toEqual(['shop']);
});

test("an additional engine adds its endpoint to another engine's default ID, and keeps that ID after a restart", async () => {
  const h = await host({ isAdditionalEngine: true });
  h.backend.addForeign(web, 'web');
  h.backend.services.set(web, {
    ...h.backend.services.get(web)!,
    meta: ownershipMeta({ engine: 'first', container: 'a', port: '80/tcp' }),
  });
  h.run('web');
  await h.settle();
  const qualified = 'reghost-sim-docker.sock:web:80';
  expect(h.ids).toEqual([qualified, web]);
  expect(h.registrator.status().services).toMatchObject([{ id: qualified }]);
  await h.registrator.stop('deregister-all');
  expect(h.ids).toEqual([web]);
  const second = h.boot({ isAdditionalEngine: true });
  await h.settle();
  await second.stop('leave-services');
  h.backend.services.delete(web);
  h.boot({ isAdditionalEngine: true });
  await h.settle();
  expect(h.ids).toEqual([qualified]);
});

test.each([
  ['always', 'stop', 0],
  ['never', 'stop', 1],
  ['always', 'remove', 0],
  ['never', 'remove', 0],
] as const)('with -deregister=%s, %s eventually leaves %i tracked containers', async (kind, command, count) => {
  const h = await host({ deregister: { kind }, flapWindowMs: 60_000 });
  const id = h.run('web');
  await h.settle();
  h.engine[command](id);
  await h.settle(300_000);
  expect(h.registrator.status().containers).toBe(count);
});

test("an agent that denies the family's alias of an ECS task causes one warning and no retries", async () => {
  const h = new Host();
  const { logger, lines } = recordingLogger();
  const register = h.backend.register.bind(h.backend);
  let denials = 0;
  h.backend.register = async (...args) => {
    if (args[0].name !== 'shop') return register(...args);
    denials++;
    throw Object.assign(new Error('Permission denied'), { statusCode: 403 });
  };
  const labels = { 'com.amazonaws.ecs.task-definition-family': 'shop', SERVICE_PORT: '80' };
  h.engine.run({ name: 'web', networkMode: 'host', exposed: ['80/tcp', '81/tcp'], labels });
  h.boot({ nameFrom: ['ecs-family'] }, logger);
  await h.settle();
  denials = 0;
  await h.settle(6000);
  expect([h.ids, denials]).toEqual([[web], 0]);
  expect(lines.filter((line) => /^(?:WARN|ERROR)/.test(line))).toEqual([
    expect.stringContaining('the alias shop is not registered'),
  ]);
});

test("a container takes the ID of its check from another one's check, and other services stay", async () => {
  const h = await host({ resyncMs: 3_600_000 });
  h.run('other', { labels: { SERVICE_ID: `${web}:health`, SERVICE_CHECK_TTL: '1h' } });
  await h.settle();
  h.run('web', { healthcheck: { Test: ['CMD', 'true'] } });
  await h.settle(6000);
  h.run('shop', { labels: { SERVICE_ID: 'shop' } });
  await h.settle();
  expect(h.ids).toEqual([web, 'shop']);
  expect(h.registrator.status().problems).toMatchObject([{ container: 'other' }]);
});

test('an additional engine reports a conflict of SERVICE_ID, and keeps the default IDs of the other ports', async () => {
  const h = await host({ isAdditionalEngine: true });
  h.backend.addForeign('shop', 'foreign');
  h.run('web', {
    published: { '80/tcp': [{ HostPort: '8080' }], '81/tcp': [{ HostPort: '8081' }] },
    labels: { SERVICE_81_ID: 'shop' },
  });
  await h.settle(1000);
  expect(h.ids).toEqual([web, 'shop']);
});

test('a denied registration of an ordinary service is repeated, and is not described as an alias', async () => {
  const h = await host({ resyncMs: 3_600_000 });
  h.backend.refuse = () => 'Permission denied';
  h.run('web');
  await h.settle();
  expect(JSON.stringify(h.registrator.status().problems)).not.toContain('alias');
  h.backend.refuse = () => undefined;
  await h.settle(5000);
  expect(h.ids).toEqual([web]);
});

test('a first engine that takes its default ID from another engine asks that one to register again', async () => {
  const h = new Host();
  const onServiceTakenOver = vi.fn<() => void>();
  h.backend.addForeign(web, 'web');
  const meta = ownershipMeta({ engine: 'second', container: 'a', port: '80/tcp' });
  h.backend.services.set(web, { ...h.backend.services.get(web)!, meta });
  const id = h.run('web');
  h.boot({}, silentLogger, { onServiceTakenOver });
  await h.settle();
  h.engine.pause(id);
  await h.settle();
  expect(onServiceTakenOver).toHaveBeenCalledOnce();
});

test('a container that loses its ID to the default ID of another one names that container at once', async () => {
  const h = await host({ resyncMs: 3_600_000 });
  h.run('other', { labels: { SERVICE_ID: `${web}:health`, SERVICE_CHECK_TTL: '1h' } });
  await h.settle();
  h.run('web', { healthcheck: { Test: ['CMD', 'true'] } });
  await h.settle();
  expect(h.registrator.status().problems).toContainEqual({
    container: 'other',
    text: `service ID ${web}:health conflicts with a default ID of container web; set a different SERVICE_ID on the container`,
  });
});

test('a container that waits for its default ID does not block the other containers', async () => {
  const h = await host();
  h.backend.addForeign(web, 'foreign');
  h.backend.services.set(web, { ...h.backend.services.get(web)!, isFromFile: true });
  h.run('web');
  await h.settle();
  h.run('shop', { labels: { SERVICE_ID: 'shop' } });
  await h.settle();
  expect([h.ids, h.registrator.status().problems]).toMatchObject([[web, 'shop'], [{ container: 'web' }]]);
});

test('a container that has exited does not take its default ID from a running one', async () => {
  const h = await host({ deregister: { kind: 'keep-critical', keepMs: 30_000 } });
  const exited = h.run('web');
  await h.settle();
  h.engine.die(exited, 1);
  await h.settle();
  const other = h.run('other', { labels: { SERVICE_ID: web } });
  await h.settle();
  h.registrator.reconcile();
  await h.settle(1000);
  expect(ownershipOf(h.backend.services.get(web)!)?.container).toBe(other);
});

test("a temporary failure of the family's alias is retried, and is not described as a missing permission", async () => {
  const h = await host({ nameFrom: ['ecs-family'], resyncMs: 3_600_000 });
  h.backend.refuse = ({ name }) => (name === 'shop' ? 'No cluster leader' : undefined);
  const labels = { 'com.amazonaws.ecs.task-definition-family': 'shop', SERVICE_PORT: '80' };
  h.engine.run({ name: 'web', networkMode: 'host', exposed: ['80/tcp', '81/tcp'], labels });
  await h.settle();
  expect(JSON.stringify(h.registrator.status().problems)).not.toContain('service:write');
  h.backend.refuse = () => undefined;
  await h.settle(5000);
  expect([...h.backend.services.values()].map(({ name }) => name)).toContain('shop');
});

test('a container with a qualified ID takes it from another one too', async () => {
  const h = await host({ isAdditionalEngine: true });
  const qualified = 'reghost-sim-docker.sock:web:80';
  h.backend.addForeign(web, 'web');
  h.backend.services.set(web, { ...h.backend.services.get(web)!, isFromFile: true });
  h.run('other', { labels: { SERVICE_ID: qualified } });
  await h.settle();
  const id = h.run('web');
  await h.settle();
  expect(ownershipOf(h.backend.services.get(qualified)!)?.container).toBe(id);
});

test('an additional engine reports a conflict if the qualified ID is in use too', async () => {
  const h = await host({ isAdditionalEngine: true });
  for (const id of [web, 'reghost-sim-docker.sock:web:80']) {
    h.backend.addForeign(id, 'web');
    h.backend.services.set(id, { ...h.backend.services.get(id)!, isFromFile: true });
  }
  h.run('web');
  await h.settle();
  expect(h.registrator.status().problems).toMatchObject([{ text: expect.stringContaining('configuration file') }]);
});

test('a container keeps its default ID when that of a later one differs only in case', async () => {
  const h = await host();
  const holders = h.backend.holders.bind(h.backend);
  h.backend.holders = async (id, checkIds) => ({
    ...(await holders(id, checkIds)),
    caseVariants: [...h.backend.services.values()].filter((each) => each.id !== id),
  });
  h.run('web');
  await h.settle();
  h.run('Web');
  await h.settle();
  expect([h.backend.writes, h.registrator.status().problems]).toMatchObject([
    [`register ${web}`],
    [{ container: 'Web', text: expect.stringContaining('differs only in case') }],
  ]);
});

test.each(['never', 'on-success'] as const)(
  'with -deregister=%s, a container that has exited no longer reserves the default ID for which it has waited',
  async (kind) => {
    const h = await host({ deregister: { kind } });
    h.backend.addForeign(web, 'foreign');
    h.backend.services.set(web, { ...h.backend.services.get(web)!, isFromFile: true });
    const exited = h.run('web');
    await h.settle();
    h.engine.die(exited, 1);
    await h.settle();
    h.backend.services.delete(web);
    h.run('other', { labels: { SERVICE_ID: web } });
    await h.settle();
    expect(h.ids).toEqual([web]);
  },
);

test.each(['never', 'on-success'] as const)(
  'with -deregister=%s, a container that has exited without a service passes its SERVICE_ID on',
  async (kind) => {
    const h = await host({ deregister: { kind } });
    h.backend.refuse = ({ name }) => (name === 'denied' ? 'Permission denied' : undefined);
    const exited = h.run('old', { labels: { SERVICE_ID: 'shop', SERVICE_NAME: 'denied' } });
    await h.settle();
    h.run('new', { labels: { SERVICE_ID: 'shop', SERVICE_NAME: 'shop' } });
    await h.settle();
    h.engine.die(exited, 1);
    await h.settle();
    expect(h.ids).toEqual(['shop']);
  },
);

test('a kept service stays if the container that was to replace it has been refused and has exited', async () => {
  const h = await host({ deregister: { kind: 'keep-critical', keepMs: 30_000 } });
  h.backend.refuse = ({ name }) => (name === 'denied' ? 'Permission denied' : undefined);
  for (const name of ['shop', 'denied']) {
    const id = h.run(name, { labels: { SERVICE_ID: 'shop', SERVICE_NAME: name } });
    await h.settle();
    h.engine.die(id, 1);
    await h.settle();
  }
  h.registrator.reconcile();
  await h.settle();
  expect(h.backend.services.get('shop')?.name).toBe('shop');
});

test('a stopping container stays critical if an API client replaces one of its services', async () => {
  const h = await host();
  const id = h.run('web', { published: { '80/tcp': [{ HostPort: '8080' }], '81/tcp': [{ HostPort: '8081' }] } });
  await h.settle();
  h.engine.kill(id, 15);
  await h.settle();
  h.backend.addForeign('reghost:web:81', 'foreign');
  await h.settle(500);
  expect(h.check(web, 'container')?.status).toBe('critical');
});

/** Returns what is logged about a container, apart from its registrations. */
async function logOf(spec: Partial<FakeContainerSpec>): Promise<string[]> {
  const h = new Host();
  const { logger, lines } = recordingLogger();
  h.run('web', spec);
  h.boot({}, logger);
  await h.settle();
  return lines.filter((line) => line.includes('container=web') && !line.startsWith('INFO registered'));
}

test('a note that reports no mistake is logged as information, and not as a warning', async () => {
  expect(await logOf({ env: ['SERVICE_TEAM=shop'] })).toEqual([
    expect.stringMatching(/^INFO not published as metadata/),
  ]);
});

test.each<[string, Partial<FakeContainerSpec>, RegExp]>([
  [
    'a container without a usable network is logged as information, and without a port',
    { published: {}, networkMode: 'none', labels: { SERVICE_NAME: 'shop' } },
    /^INFO not registered: .* container=web hint=/,
  ],
  [
    'an ignored port is logged only for debugging',
    { labels: { SERVICE_IGNORE: 'true' } },
    /^DEBUG not registered: .* container=web port=80\/tcp hint=/,
  ],
])('%s', async (_title, spec, pattern) => {
  expect(await logOf(spec)).toContainEqual(expect.stringMatching(pattern));
});

test("a paused container does not displace another one's service that has the ID of its state check", async () => {
  const h = await host();
  const id = h.run('web');
  h.run('other', { labels: { SERVICE_ID: `${web}:container`, SERVICE_CHECK_TTL: '1h' } });
  await h.settle();
  h.engine.pause(id);
  await h.settle();
  expect([h.ids, h.registrator.status().problems]).toEqual([[web, `${web}:container`], []]);
});
