// Tests stops in progress and restart loops, and which checks and instances end them, on a virtual clock.
import { describe, expect, test } from 'vitest';
import { type Host, host } from './simulated-host.ts';

const web = 'reghost:web:80';
const labels = { SERVICE_CHECK_HTTP: '/' };
const signals = { int: 2, term: 15 };

const stateOf = (h: Host, id = web): string | undefined => h.check(id, 'container')?.status;
const ownStatusOf = (h: Host): string | undefined => h.backend.services.get(web)?.checks.get(`service:${web}`)?.status;
const pass = (h: Host): Promise<void> => h.backend.setCheckStatus(`service:${web}`, 'passing', '200 OK');

/** Removes the state check, as `portolan drain -undo` does. */
function clearState(h: Host): void {
  const service = h.backend.services.get(web)!;
  const checks = new Map([...service.checks].filter(([id]) => !id.endsWith(':container')));
  h.backend.services.set(web, { ...service, checks });
}

async function crash(h: Host, id: string, times: number, runMs = 300): Promise<void> {
  for (let i = 0; i < times; i++) {
    await h.settle(runMs);
    h.engine.dieRestarting(id, 1);
    await h.settle();
    h.engine.startAgain(id);
  }
  await h.settle();
}

describe('a restart loop', () => {
  test.each<[string, (h: Host, id: string) => unknown]>([
    ['the checks of the current run pass', pass],
    ['the current run has lasted ten seconds', (h) => h.settle(9_000)],
    ['an operator clears it', clearState],
  ])('ends when %s, and returns after the next crash', async (_, act) => {
    const h = await host();
    const id = h.run('web', { labels });
    await crash(h, id, 6);
    expect(h.check(web, 'container')?.output).toMatch(/^restart loop.*"portolan drain -undo web"$/);
    await act(h, id);
    await h.settle(1_100);
    expect(stateOf(h)).toBeUndefined();
    h.engine.dieRestarting(id, 1);
    await h.settle();
    expect(stateOf(h)).toBe('critical');
  });

  test('ends when the HEALTHCHECK passes, but only if the other checks pass too', async () => {
    const h = await host();
    const id = h.run('web', { labels, healthcheck: { Test: ['CMD', 'true'] } });
    await crash(h, id, 6);
    h.engine.setHealth(id, 'healthy');
    await h.settle(1_100);
    expect(stateOf(h)).toBe('critical');
    await pass(h);
    await h.settle(1_100);
    expect(stateOf(h)).toBeUndefined();
  });

  test('does not end because of an initial status or a result of the previous run', async () => {
    const h = await host();
    const more = { SERVICE_CHECK_2_TCP: 'true', SERVICE_CHECK_2_INITIAL_STATUS: 'passing' };
    const id = h.run('web', { labels: { ...labels, ...more } });
    await crash(h, id, 6);
    await pass(h);
    await crash(h, id, 1, 0);
    await h.settle(5_000);
    expect(stateOf(h)).toBe('critical');
  });

  test('does not affect a server that exits every 45 seconds while it runs', async () => {
    const h = await host();
    await crash(h, h.run('web'), 7, 45_000);
    expect([h.ids, stateOf(h)]).toEqual([[web], undefined]);
  });
});

describe('a stop signal', () => {
  test('SIGINT is forgotten after ten seconds', async () => {
    const h = await host();
    const id = h.run('web');
    await h.settle();
    h.engine.kill(id, signals.int);
    await h.settle(9_000);
    expect(h.check(web, 'container')?.output).toContain(
      'ends 10s after the signal, or with "portolan drain -undo web"',
    );
    await h.settle(2_100);
    expect(stateOf(h)).toBeUndefined();
  });

  test('an operator can clear it, and a later signal counts again', async () => {
    const h = await host({ resyncMs: 1_000 });
    const id = h.run('web');
    for (let round = 0; round < 2; round++) {
      await h.settle();
      h.engine.kill(id, signals.term);
      await h.settle(2_000);
      expect(stateOf(h)).toBe('critical');
      clearState(h);
      await h.settle(5_000);
      expect(stateOf(h)).toBeUndefined();
    }
  });

  test("it also applies to the containers that use the signalled container's network", async () => {
    const h = await host();
    const vpn = h.run('vpn', { labels: { SERVICE_IGNORE: 'yes' } });
    h.run('web', { networkMode: `container:${vpn}`, published: {}, labels: { SERVICE_PORT: '80' } });
    await h.settle();
    h.engine.kill(vpn, signals.term);
    await h.settle();
    expect(h.check(web, 'container')).toMatchObject({ status: 'critical', output: expect.stringContaining('vpn') });
  });
});

describe.each(['critical', 'deregister'] as const)('with -on-stop=%s', (onStop) => {
  const discoverable = (h: Host): string[] => h.ids.filter((id) => stateOf(h, id) !== 'critical');

  async function replicas(...names: readonly string[]): Promise<{ h: Host; ids: string[] }> {
    const h = await host({ onStop });
    h.backend.remoteInstances = () => [];
    const ids = names.map((name) => h.run(name, { labels: { SERVICE_NAME: 'shop' } }));
    await h.settle();
    return { h, ids };
  }

  test('the last instance stays until another one is available, and returns if that one stops', async () => {
    const { h, ids } = await replicas('web');
    h.engine.kill(ids[0]!, signals.term);
    await h.settle(2_000);
    expect(h.check(web, 'container')?.output).toContain('stays discoverable');
    expect(h.backend.writes.filter((write) => /critical|deregister/.test(write))).toEqual([]);
    for (const isAvailable of [true, false]) {
      h.backend.remoteInstances = () => [{ container: 'remote', isAvailable }];
      await h.settle(1_100);
      expect(discoverable(h)).toEqual(isAvailable ? [] : [web]);
    }
  });

  test('replicas that are signalled one after another never all leave, and all return', async () => {
    const { h, ids } = await replicas('a', 'b', 'c');
    for (const id of ids) {
      h.engine.kill(id, signals.term);
      await h.settle(5);
      expect(discoverable(h)).toContain('reghost:c:80');
    }
    await h.settle(300);
    expect(discoverable(h)).toHaveLength(3);
  });

  test('the last instance stays if the catalog cannot be read', async () => {
    const { h, ids } = await replicas('web');
    h.backend.instancesOf = () => Promise.reject(new Error('No known Consul servers'));
    h.engine.kill(ids[0]!, signals.term);
    await h.settle(2_000);
    expect(discoverable(h)).toEqual([web]);
  });

  test('an instance leaves if the ACL token hides the instances', async () => {
    const { h, ids } = await replicas('web');
    h.backend.instancesOf = () => Promise.resolve([]);
    h.engine.kill(ids[0]!, signals.term);
    await h.settle(2_000);
    expect(discoverable(h)).toEqual([]);
  });

  test('a paused container does not stay', async () => {
    const { h, ids } = await replicas('web');
    h.engine.pause(ids[0]!);
    h.engine.kill(ids[0]!, signals.term);
    await h.settle();
    expect(discoverable(h)).toEqual([]);
  });
});

test('the last instance becomes critical when it exits, if its service stays registered', async () => {
  const h = await host({ deregister: { kind: 'never' } });
  h.backend.remoteInstances = () => [];
  const id = h.run('web');
  await h.settle();
  h.engine.kill(id, signals.term);
  await h.settle();
  h.engine.die(id, 0);
  await h.settle();
  expect(stateOf(h)).toBe('critical');
});

test('a service with a check keeps the output that says that its container was stopped', async () => {
  const h = await host({ deregister: { kind: 'never' } });
  const id = h.run('web', { labels });
  await h.settle();
  h.engine.kill(id, signals.term);
  await h.settle();
  h.engine.die(id, 0);
  await h.settle();
  await h.settle(600_000);
  expect(h.check(web, 'container')).toMatchObject({ status: 'critical', output: 'the container was stopped' });
});

test.each<[string, (h: Host, id: string) => unknown, string]>([
  ['a restart', (h, id) => h.engine.restart(id), 'critical'],
  ['a restart after a crash', (h, id) => crash(h, id, 1), 'critical'],
  ['a replacement', (h, id) => (h.engine.remove(id), h.run('web', { labels })), 'critical'],
  ['a pause', (h, id) => h.engine.pause(id), 'passing'],
])('a check keeps its result only within one run: %s', async (_, act, status) => {
  const h = await host({ deregister: { kind: 'keep-critical', keepMs: 600_000 } });
  const id = h.run('web', { labels });
  await h.settle();
  await pass(h);
  await act(h, id);
  await h.settle();
  expect(ownStatusOf(h)).toBe(status);
});
