// Tests registrators that share a backend and whose engines report the same ID.
import { expect, test } from 'vitest';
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
