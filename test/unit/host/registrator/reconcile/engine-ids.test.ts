// Tests registrators that share a backend and whose engines report the same ID.
import { expect, test } from 'vitest';
import { ownershipOf } from '../../../../../src/host/registrator/index.ts';
import { recordingLogger } from '../../../../helpers/logger.ts';
import { FakeEngine } from '../../../../helpers/sim/fake-engine.ts';
import { silentLogger } from '../../../../helpers/components/registrator.ts';
import { Host } from './simulated-host.ts';

const published = { '80/tcp': [{ HostIp: '', HostPort: '9000' }] };
const deregistrations = (h: Host): string[] => h.backend.writes.filter((write) => write.startsWith('deregister'));

/** Creates an engine with the same ID as the host's engine, and runs one container on each. */
function cloneOf(h: Host, name: string): { engine: FakeEngine; container: string } {
  h.run('web');
  const engine = new FakeEngine({ clock: h.clock });
  engine.endpoint = 'tcp://clone:2375';
  // The fake engine numbers its containers, so the first ID is skipped.
  engine.remove(engine.create({ name: 'unused' }));
  return { engine, container: engine.run({ name, published }) };
}

test('two daemons of one agent keep their services, also across a restart in which the first is unreachable', async () => {
  const h = new Host();
  const { engine, container } = cloneOf(h, 'web');
  const { logger, lines } = recordingLogger();
  const boot = () => {
    const first = h.boot();
    return [first, h.boot({ isAdditionalEngine: true }, logger, { engine, earlierRegistrators: [first] })];
  };
  const registrators = boot();
  await h.settle(200_000);
  expect(h.ids).toEqual(['reghost-clone-2375:web:80', 'reghost:web:80']);
  expect(lines.filter((line) => line.includes('has the same engine ID'))).toHaveLength(1);

  for (const each of registrators) await each.stop('leave-services');
  h.engine.down();
  engine.remove(container);
  boot();
  await h.settle(200_000);
  expect(deregistrations(h)).toEqual(['deregister reghost-clone-2375:web:80']);
});

test('a daemon that is listed twice is reported, and its services are registered once', async () => {
  const h = new Host();
  h.run('web');
  const second = h.boot({ isAdditionalEngine: true }, silentLogger, { earlierRegistrators: [h.boot()] });
  await h.settle(200_000);
  expect([h.ids, deregistrations(h)]).toEqual([['reghost:web:80'], []]);
  expect(second.status().problems).toEqual([{ container: '', text: expect.stringContaining('is also listed as') }]);
});

test("two separate registrators stop removing each other's services", async () => {
  const h = new Host();
  const { engine } = cloneOf(h, 'db');
  const first = h.boot({ resyncMs: 1_000 });
  await h.settle(500);
  const second = h.boot({ resyncMs: 1_000 }, silentLogger, { engine });
  await h.settle(4_000);
  h.backend.log.length = 0;
  await h.settle(20_000);
  expect([h.ids, h.backend.writes]).toEqual([['reghost:db:80', 'reghost:web:80'], []]);
  expect([first, second].flatMap((each) => each.status().problems)).toContainEqual({
    container: '',
    text: expect.stringContaining('another registrator uses the same engine ID'),
  });
});

test('an engine that hangs delays the next one by at most 5 s, and only once', async () => {
  const h = new Host();
  const { engine } = cloneOf(h, 'db');
  h.engine.latencyMs = 20_000;
  const first = h.boot();
  const second = h.boot({ isAdditionalEngine: true }, silentLogger, { engine, earlierRegistrators: [first] });
  await h.settle(5_100);
  expect(h.ids).toEqual(['reghost:db:80']);
  h.backend.services.clear();
  second.reconcile();
  await h.settle();
  expect(h.ids).toEqual(['reghost:db:80']);
});

test('two daemons with one ID are not taken for the same daemon while the second has no container', async () => {
  const h = new Host();
  const { engine, container } = cloneOf(h, 'db');
  engine.remove(container);
  const second = h.boot({ isAdditionalEngine: true }, silentLogger, { engine, earlierRegistrators: [h.boot()] });
  await h.settle(1_000);
  expect([h.ids, deregistrations(h)]).toEqual([['reghost:web:80'], []]);
  expect(second.status().problems).toMatchObject([{ text: expect.stringContaining('has the same engine ID') }]);
});

/** Restarts a daemon, which then reports this ID. */
async function restartWithId(h: Host, engine: FakeEngine, ID: string): Promise<void> {
  engine.down();
  engine.info = async () => ({ ID, Name: 'sim-host' });
  engine.up({ newProcess: true });
  await h.settle(5_000);
}

const enginesOf = (h: Host): unknown[] => h.ids.map((id) => ownershipOf(h.backend.services.get(id)!)?.engine);

test('a changed ID is logged once, and the services get it without a deregistration', async () => {
  const h = new Host();
  const { logger, lines } = recordingLogger();
  h.run('web');
  h.boot({}, logger);
  await h.settle();
  await restartWithId(h, h.engine, 'NEW');
  await restartWithId(h, h.engine, 'NEW');
  expect([enginesOf(h), deregistrations(h)]).toEqual([['NEW'], []]);
  expect(lines.filter((line) => line.includes('has changed'))).toEqual([
    'WARN the ID of the Docker daemon has changed before=SIM:ENGINE after=NEW',
  ]);
});

test('if the ID has changed while the registrator was down, the services of a removed container are deregistered', async () => {
  const h = new Host();
  for (const name of ['web', 'db']) h.run(name);
  const first = h.boot();
  await h.settle();
  await first.stop('leave-services');
  h.engine.remove('db');
  await restartWithId(h, h.engine, 'NEW');
  h.boot();
  await h.settle();
  expect([h.ids, enginesOf(h)]).toEqual([['reghost:web:80'], ['NEW']]);
});

test('the problem of a shared ID ends when one daemon gets a new ID', async () => {
  const h = new Host();
  const { engine } = cloneOf(h, 'db');
  const second = h.boot({ isAdditionalEngine: true }, silentLogger, { engine, earlierRegistrators: [h.boot()] });
  await h.settle(1_000);
  expect(second.status().problems).toHaveLength(1);
  await restartWithId(h, engine, 'NEW');
  expect([second.status().problems, enginesOf(h)]).toEqual([[], ['NEW', 'SIM:ENGINE']]);
});

test.each([
  ['SIM:ENGINE', 1],
  ['OTHER', 0],
])('a removed service that returns much later with the engine ID %s causes %i problems', async (engine, count) => {
  const h = new Host();
  const registrator = h.boot({ resyncMs: 1_000 });
  h.backend.addForeign('clone:db:80', 'db');
  const service = h.backend.services.get('clone:db:80')!;
  const restore = async (id: string): Promise<void> => {
    const meta = { 'portolan-engine': id, 'portolan-container': 'a', 'portolan-port': '80/tcp' };
    h.backend.services.set(service.id, { ...service, meta });
    await h.settle(5_000);
  };
  await restore('SIM:ENGINE');
  expect(h.ids).toEqual([]);
  await restore(engine);
  expect([h.ids, registrator.status().problems.length]).toEqual([[service.id], count]);
});

test('a daemon that is listed twice is recognized when it gets its first container, whose service then settles', async () => {
  const h = new Host();
  const first = h.boot();
  const second = h.boot({ isAdditionalEngine: true }, silentLogger, { earlierRegistrators: [first] });
  await h.settle();
  h.run('web');
  await h.settle();
  second.reconcile();
  await h.settle();
  expect(second.status()).toMatchObject({
    engineId: 'SIM:ENGINE',
    services: [{ id: 'reghost:web:80' }],
    problems: [{ text: expect.stringContaining('is also listed as') }],
  });
  h.backend.log.length = 0;
  for (const each of [first, second]) each.reconcile();
  await h.settle();
  expect([enginesOf(h), h.backend.writes]).toEqual([['SIM:ENGINE'], []]);
});

test('a daemon that turns out to be listed twice owns the services with its plain ID again', async () => {
  const h = new Host();
  const second = h.boot({ isAdditionalEngine: true }, silentLogger, { earlierRegistrators: [h.boot()] });
  await h.settle();
  h.run('worker', { published: {} });
  second.reconcile();
  await h.settle();
  h.run('web');
  await h.settle();
  expect(second.status().services).toMatchObject([{ id: 'reghost:web:80' }]);
});
