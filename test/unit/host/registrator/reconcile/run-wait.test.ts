// Tests when the reads of a container's listeners begin and end. port-wait.test.ts follows their results into DNS.
import { expect, test } from 'vitest';
import { portWaitCheckId, portWaitNamed } from '../../../../../src/base/model/index.ts';
import { ListenerWatches } from '../../../../../src/host/registrator/index.ts';
import { WaitingHost } from './simulated-host.ts';

const web = 'reghost:web:80';
const open = ['0.0.0.0:80'];

/** Returns the state of a service's wait, `open` if it has none, or undefined if the service is not registered. */
function waitOf({ backend }: WaitingHost, id = web): string | undefined {
  const checks = backend.definitions.get(id)?.checks;
  return checks && (portWaitNamed(checks.find((check) => check.id === portWaitCheckId(id))?.name ?? '') ?? 'open');
}

test.each([
  ['that the port is open', open],
  ['that the image cannot print its table', undefined],
])("a service does not wait if a command's earlier read has shown %s", async (_, listeners) => {
  const h = new WaitingHost();
  await h.startAgent();
  h.listeners = listeners;
  h.engine.silently(() => h.run('web'));
  void h.watches.of(h.engine, h.engine.inspectNow('web')).next(new AbortController().signal);
  await h.settle(10);
  h.engine.announceStart('web');
  await h.settle(10);
  expect([waitOf(h), h.reads]).toEqual(['open', 1]);
});

test('the reads end while a stop has deregistered the service, and resume if the container survives', async () => {
  const h = new WaitingHost();
  await h.startAgent({ onStop: 'deregister' });
  h.run('web');
  await h.settle();
  h.engine.kill('web', 2);
  await h.settle(1_000);
  const { reads } = h;
  await h.settle(8_000);
  expect([waitOf(h), h.reads]).toEqual([undefined, reads]);
  h.listeners = open;
  await h.settle(3_000);
  expect(waitOf(h)).toBe('open');
});

test('a port that has listened is registered at once after a restart of the agent that has removed its service', async () => {
  const h = new WaitingHost();
  h.listeners = open;
  h.run('web');
  await (await h.startAgent()).stop('deregister-all');
  await h.startAgent({}, new ListenerWatches(h.clock));
  expect([waitOf(h), h.reads]).toEqual(['open', 1]);
});

test('an unused port stays so after a restart of the agent, although the working one is closed for the moment', async () => {
  const h = new WaitingHost();
  h.listeners = open;
  h.run('web', { published: { '80/tcp': [{ HostPort: '8080' }], '81/tcp': [{ HostPort: '8081' }] } });
  await (await h.startAgent()).stop('leave-services');
  h.listeners = [];
  await h.startAgent({}, new ListenerWatches(h.clock));
  await h.settle(1_000);
  expect([waitOf(h), waitOf(h, 'reghost:web:81')]).toEqual(['open', 'unused']);
});

test('a closed port that has no service yet is registered after one read', async () => {
  const h = new WaitingHost();
  h.run('web');
  await h.settle(10_000);
  await h.startAgent();
  expect([waitOf(h), h.reads]).toEqual(['starting', 1]);
});

test('a container whose start is noticed late is not withheld during a slow first read', async () => {
  const h = new WaitingHost();
  const registrator = await h.startAgent();
  Object.assign(h, { listeners: open, readMs: 2_000 });
  h.engine.silently(() => h.run('web'));
  await h.settle(10_000);
  registrator.reconcile();
  await h.settle(3_000);
  expect([waitOf(h), h.backend.writes]).toEqual(['open', [`register ${web}`]]);
});

test('a port that stays closed causes no inspections after its start period', async () => {
  const h = new WaitingHost();
  h.run('web');
  await h.settle(70_000);
  await h.startAgent();
  const inspections = h.engine.requestCount('inspect');
  await h.settle(1_000);
  expect([waitOf(h), h.engine.requestCount('inspect')]).toEqual(['failing', inspections]);
});

test.each([
  ['has restarted and listens', 'restart'],
  ['waits for its restart', 'dieRestarting'],
] as const)('the reads of a run end if only an inspection shows that the container %s', async (_, command) => {
  const h = new WaitingHost();
  const registrator = await h.startAgent();
  h.run('web');
  await h.settle();
  h.engine.silently(() => h.engine[command]('web'));
  h.listeners = open;
  registrator.reconcile();
  await h.settle(20);
  const { reads } = h;
  await h.settle(1_000);
  expect(h.reads).toBe(reads);
});

test('the note about an invalid check that has the ID of the wait is registered only once', async () => {
  const h = new WaitingHost();
  h.run('web', { labels: { SERVICE_CHECK_00_TTL: 'soon' } });
  await h.startAgent();
  expect(h.backend.definitions.get(web)!.checks).toMatchObject([{ id: portWaitCheckId(web), name: 'Invalid check' }]);
});

test('a sidecar with NET_ADMIN ends the wait of a renamed container, whose network it joins by the new name', async () => {
  const h = new WaitingHost();
  h.run('old');
  await h.startAgent();
  h.engine.rename('old', 'web');
  await h.settle();
  expect(waitOf(h)).toBe('starting');
  h.engine.run({ name: 'rules', networkMode: 'container:web', hostConfig: { CapAdd: ['NET_ADMIN'] } });
  await h.settle();
  expect(waitOf(h)).toBe('open');
});

test('a closed port is unused beside one that works at the registered loopback address', async () => {
  const h = new WaitingHost();
  h.listeners = ['127.0.0.1:80'];
  h.engine.run({
    name: 'web',
    networkMode: 'host',
    exposed: ['80/tcp', '81/tcp'],
    labels: { SERVICE_80_NAME: 'web', SERVICE_81_NAME: 'admin' },
  });
  await h.startAgent({ ip: '127.0.0.1' });
  expect([waitOf(h), waitOf(h, 'reghost:web:81')]).toEqual(['open', 'unused']);
});
