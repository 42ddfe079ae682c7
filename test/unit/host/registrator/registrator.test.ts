// Tests how the registrator reacts to changes in containers, the engine and the backend, on a virtual clock.
import { describe, expect, test, vi } from 'vitest';
import { parseGoDurationMs } from '../../../../src/base/codec/index.ts';
import { EngineError } from '../../../../src/base/interfaces/index.ts';
import {
  managedCheckTtlMs,
  formatExplanation,
  ownershipOf,
  parseDeregisterMode,
} from '../../../../src/host/registrator/index.ts';
import { isFailure } from '../../../../src/host/registrator/reconcile/container-lifecycle.ts';
import { signalNumber } from '../../../../src/host/containers/index.ts';
import { recordingLogger } from '../../../helpers/logger.ts';
import { FakeEngine } from '../../../helpers/sim/fake-engine.ts';
import { silentLogger } from '../../../helpers/components/registrator.ts';
import { Host, host } from './reconcile/simulated-host.ts';

const web = 'reghost:web:80';

test('a container without ports is logged as skipped, but an ignored container and the agent’s own container are not', async () => {
  const { logger, lines } = recordingLogger();
  const host = new Host();
  const agentContainer = host.run('portolan');
  host.run('portless', { published: {} });
  host.run('ignored', { env: ['SERVICE_IGNORE=true'] });
  host.boot({ ownContainerIds: [agentContainer.slice(0, 12)] }, logger);
  await host.settle();
  expect(host.ids).toEqual([]);
  expect(lines.filter((line) => /^(INFO|WARN)/.test(line) && line.includes('not registered')).join('\n')).toMatch(
    /^INFO not registered: .*container=portless[^\n]*$/,
  );
});

test("running containers move to the host's new address", async () => {
  let address = '10.0.0.5';
  const h = await host({ hostAddress: () => ({ ipv4: address, source: 'test' }) });
  const registeredAddress = () => h.backend.definitions.get(web)?.address;
  h.run('web');
  await h.settle();
  expect(registeredAddress()).toBe('10.0.0.5');
  address = '10.0.0.6';
  h.registrator.reconcile();
  await h.settle();
  expect(registeredAddress()).toBe('10.0.0.6');
});

describe('events', () => {
  test('docker run registers the service immediately, with one inspect request and one write', async () => {
    const h = await host();
    h.run('web');
    await h.settle(1.5);
    expect(h.ids).toEqual([web]);
    expect(h.backend.writes).toEqual([`register ${web}`]);
  });
  test('pause makes the service critical, and unpause reverts it', async () => {
    const h = await host();
    const id = h.run('web');
    await h.settle();
    h.engine.pause(id);
    await h.settle();
    expect(h.check(web, 'container')).toMatchObject({ status: 'critical', output: 'the container is paused' });
    h.engine.unpause(id);
    await h.settle();
    expect(h.check(web, 'container')).toBeUndefined();
  });
  test('after a rename, the new ID is registered before the old one is removed', async () => {
    const h = await host();
    const id = h.run('web');
    await h.settle();
    h.engine.rename(id, 'shop');
    await h.settle();
    expect(h.backend.writes).toEqual([`register ${web}`, 'register reghost:shop:80', `deregister ${web}`]);
  });
  test('a container that Compose recreates takes over the service of the old container under the same service ID', async () => {
    const h = await host();
    const old = h.run('web');
    await h.settle();
    const id = h.engine.create({ name: 'tmp_web', published: { '80/tcp': [{ HostIp: '', HostPort: '9000' }] } });
    h.engine.remove(old);
    h.engine.rename(id, 'web');
    h.engine.start(id);
    await h.settle();
    expect(ownershipOf(h.backend.services.get(web)!)?.container).toBe(id);
    expect(h.backend.services.get(web)?.port).toBe(9000);
  });
  test('rapid restarts never lose the service', async () => {
    const h = await host();
    const id = h.run('web');
    for (let i = 0; i < 20; i++) {
      h.engine.restart(id);
      await h.settle(i % 3);
    }
    await h.settle();
    expect(h.ids).toEqual([web]);
  });
  test('manual restarts do not count as a restart loop, and a manual restart ends a loop that was already detected', async () => {
    const h = await host();
    const id = h.run('web');
    for (let i = 0; i < 8; i++) {
      await h.settle(1_000);
      h.engine.restart(id);
    }
    await h.settle();
    expect([h.ids, h.check(web, 'container')]).toEqual([[web], undefined]);
    for (let i = 0; i < 5; i++) {
      h.engine.dieRestarting(id, 1);
      await h.settle();
      h.engine.startAgain(id);
      await h.settle();
    }
    expect(h.check(web, 'container')?.output).toContain('restart loop');
    h.engine.restart(id);
    await h.settle();
    expect([h.ids, h.check(web, 'container')]).toEqual([[web], undefined]);
  });
  test('a SIGHUP sent to a container does not deregister its service', async () => {
    const h = await host({ onStop: 'deregister' });
    const id = h.run('web');
    await h.settle();
    h.engine.kill(id, 1);
    await h.settle();
    expect(h.ids).toEqual([web]);
  });
  test.each(['critical', 'deregister'] as const)(
    'with -on-stop=%s, a service becomes available again if its container still runs a minute after its stop timeout',
    async (onStop) => {
      const h = await host({ onStop });
      const id = h.run('web');
      await h.settle();
      h.engine.kill(id, 15);
      await h.settle();
      if (onStop === 'deregister') expect(h.ids).toEqual([]);
      else expect(h.check(web, 'container')?.output).toMatch(/^the container is stopping \(signal 15 at /);
      const writes = h.backend.writes.length;
      await h.settle(65_000);
      expect(h.backend.writes.slice(writes).filter((write) => write.startsWith('register'))).toEqual([]);
      await h.settle(15_000);
      expect(h.ids).toEqual([web]);
      expect(h.check(web, 'container')).toBeUndefined();
    },
  );
  test('a stop signal makes the service critical at once, even while the engine blocks inspect requests', async () => {
    const h = await host();
    const id = h.run('web');
    await h.settle();
    h.engine.latencyMs = 1_000;
    h.engine.kill(id, 15);
    await h.settle(10);
    expect(h.check(web, 'container')?.status).toBe('critical');
    await h.settle(5_000);
  });
  test('a stop signal makes the service critical even if it arrives before the first inspect response', async () => {
    const h = await host();
    h.engine.latencyMs = 50;
    const id = h.run('web');
    await h.settle(5);
    h.engine.kill(id, 15);
    await h.settle(500);
    expect(h.check(web, 'container')?.status).toBe('critical');
  });
  test('the "stopping" check is removed if the container was restarted while no registrator was running', async () => {
    const h = await host();
    const id = h.run('web');
    await h.settle();
    h.engine.kill(id, 15);
    await h.settle();
    await h.registrator.stop('leave-services');
    h.engine.restart(id);
    h.boot();
    await h.settle();
    expect([h.ids, h.check(web, 'container')]).toEqual([[web], undefined]);
  });
  test.each([
    ['docker stop', (h: Host, id: string) => h.engine.stop(id)],
    ['docker rm -f', (h: Host, id: string) => h.engine.remove(id)],
    ['a crash with exit code 3', (h: Host, id: string) => h.engine.die(id, 3)],
    ['an OOM kill', (h: Host, id: string) => h.engine.oom(id)],
  ])('the service is removed after %s', async (_, act) => {
    const h = await host();
    const id = h.run('web');
    await h.settle();
    act(h, id);
    await h.settle();
    expect(h.ids).toEqual([]);
  });
  test('a die event removes the service immediately, even while the engine blocks inspect requests', async () => {
    const h = await host();
    const id = h.run('web');
    await h.settle();
    h.engine.latencyMs = 100;
    h.engine.stop(id);
    await h.settle(10);
    expect(h.ids).toEqual([]);
    await h.settle(1_000);
    expect(h.ids).toEqual([]);
  });
  test('a replayed die event from an earlier run does not affect the current run', async () => {
    const h = await host();
    const id = h.run('web');
    await h.settle();
    h.engine.breakStreams();
    h.engine.stop(id);
    await h.settle(10);
    h.engine.start(id);
    h.engine.eventLatencyMs = 50;
    await h.settle(5_000);
    expect(h.ids).toEqual([web]);
    expect(h.backend.log.filter((line) => line.startsWith('deregister'))).toEqual([]);
  });
  test('a created container is not registered until it starts', async () => {
    const h = await host();
    const id = h.engine.create({ name: 'web', published: { '80/tcp': [{ HostIp: '', HostPort: '1' }] } });
    await h.settle();
    expect(h.ids).toEqual([]);
    h.engine.start(id);
    await h.settle();
    expect(h.ids).toEqual([web]);
  });
  test('network connect and disconnect update the address', async () => {
    const h = await host({ internal: true, networks: ['n1'] });
    const id = h.run('web');
    await h.settle();
    const before = h.backend.services.get(web)?.address;
    h.engine.connect(id, 'n1');
    await h.settle();
    expect(h.backend.services.get(web)?.address).not.toBe(before);
    h.engine.disconnect(id, 'n1');
    await h.settle();
    expect(h.backend.services.get(web)?.address).toBe(before);
  });
  test("a container that shares another container's network is registered only while it has that network", async () => {
    const h = await host();
    const owner = h.engine.run({ name: 'owner', published: { '80/tcp': [{ HostIp: '', HostPort: '8080' }] } });
    const app = h.engine.run({ name: 'app', networkMode: `container:${owner}`, exposed: ['80/tcp'] });
    await h.settle();
    expect(h.ids).toEqual(['reghost:app:80', 'reghost:owner:80']);
    h.engine.stop(owner);
    await h.settle();
    expect(h.ids).toEqual([]);
    h.engine.start(owner);
    await h.settle();
    expect(h.ids).toEqual(['reghost:owner:80']);
    h.engine.restart(app);
    await h.settle();
    expect(h.ids).toEqual(['reghost:app:80', 'reghost:owner:80']);
  });
});

describe('deregister modes', () => {
  test.each([
    [0, false],
    [1, true],
    [127, true],
    [128, true],
    [129, false],
    [137, false],
    [143, false],
    [192, false],
    [255, true],
  ])('exit code %i counts as a failure: %s', (code, failure) => {
    expect(isFailure(code)).toBe(failure);
  });
  test('with -deregister=on-success, the service of a failed container stays registered until the container is removed', async () => {
    const h = await host({ deregister: { kind: 'on-success' } });
    const id = h.run('web');
    const good = h.run('good');
    await h.settle();
    h.engine.die(id, 3);
    h.engine.die(good, 0);
    await h.settle(200_000);
    expect(h.ids).toEqual([web]);
    h.engine.remove(id);
    await h.settle();
    expect(h.ids).toEqual([]);
  });
  test.each([0, 143])(
    'in the deregister mode on-success, the service is kept between restarts after exit code %i',
    async (code) => {
      const h = await host({ deregister: { kind: 'on-success' } });
      const id = h.run('web');
      await h.settle();
      h.engine.dieRestarting(id, code);
      await h.settle();
      h.engine.startAgain(id);
      await h.settle();
      expect(h.ids).toEqual([web]);
      expect(h.backend.log.filter((line) => line.startsWith('deregister'))).toEqual([]);
    },
  );
  test('in the deregister mode on-success, a new container takes over the service ID of a failed container', async () => {
    const h = await host({ deregister: { kind: 'on-success' } });
    h.engine.die(h.run('web'), 3);
    await h.settle();
    const id = h.run('web');
    await h.settle();
    expect(ownershipOf(h.backend.services.get(web)!)?.container).toBe(id);
  });
  test('with -deregister=keep-critical, the service of an exited container stays critical for the delay and is then removed', async () => {
    const h = await host({ deregister: { kind: 'keep-critical', keepMs: 60_000 } });
    const id = h.run('web', { autoRemove: true });
    await h.settle();
    h.engine.die(id, 7);
    await h.settle(1_000);
    expect(h.check(web, 'container')).toMatchObject({ status: 'critical' });
    expect(h.check(web, 'container')?.output).toContain('exit code');
    await h.settle(60_000);
    expect(h.ids).toEqual([]);
  });
  test('in the deregister mode never, a registered service stays after its container is removed', async () => {
    const h = await host({ deregister: { kind: 'never' } });
    h.engine.remove(h.run('web'));
    await h.settle(200_000);
    expect(h.ids).toEqual([]);
    const id = h.run('web');
    await h.settle();
    h.engine.remove(id);
    await h.settle(200_000);
    expect(h.ids).toEqual([web]);
  });
  test('a container in a restart loop stays registered, and is critical until the restarts stop', async () => {
    const h = await host();
    const id = h.run('web');
    for (let i = 0; i < 6; i++) {
      await h.settle(2_000);
      h.engine.dieRestarting(id, 1);
      await h.settle(100);
      if (i < 3) expect(h.ids).toEqual([]);
      if (i > 4) expect(h.ids).toEqual([web]);
      h.engine.startAgain(id);
    }
    await h.settle();
    expect(h.check(web, 'container')?.output).toContain('restart loop: 5 starts within 5m0s, last exit code 1');
    await h.settle(400_000);
    expect(h.check(web, 'container')).toBeUndefined();
    expect(h.ids).toEqual([web]);
  });
  test('a restart loop is still detected while the engine waits a minute between starts', async () => {
    const h = await host();
    const id = h.run('web');
    for (let i = 0; i < 5; i++) {
      h.engine.dieRestarting(id, 1);
      await h.settle(i === 0 ? 100 : 61_000);
      h.engine.startAgain(id);
      await h.settle(100);
    }
    h.backend.log.length = 0;
    for (let i = 0; i < 5; i++) {
      h.engine.dieRestarting(id, 1);
      await h.settle(61_000);
      h.engine.startAgain(id);
      await h.settle(100);
    }
    expect(h.backend.writes.filter((write) => write.startsWith('deregister'))).toEqual([]);
    expect(h.check(web, 'container')?.output).toContain('restart loop');
  });
  describe('after a restart of the agent', () => {
    /** Crashes the container `times` times. The restart delay doubles each time, up to a minute. */
    async function crash(h: Host, id: string, times: number, firstPauseMs = 100): Promise<void> {
      for (let i = 0; i < times; i++) {
        await h.settle(300);
        h.engine.dieRestarting(id, 1);
        await h.settle(Math.min(60_000, firstPauseMs * 2 ** i));
        h.engine.startAgain(id);
      }
    }
    const deregistrations = (h: Host): string[] => h.backend.writes.filter((write) => write.startsWith('deregister'));

    test('a restart loop is detected on the first inspection', async () => {
      const h = new Host();
      const id = h.run('web');
      await crash(h, id, 12);
      h.boot();
      await h.settle();
      expect(h.check(web, 'container')).toMatchObject({ status: 'critical' });
      expect(h.check(web, 'container')?.output).toContain('restart loop: 5 starts within 5m0s');
      await crash(h, id, 5, 60_000);
      expect(deregistrations(h)).toEqual([]);
      await h.settle(400_000);
      expect(h.check(web, 'container')).toBeUndefined();
      expect(h.ids).toEqual([web]);
    });
    test('the critical service of a container in a restart loop is kept while the container waits to restart', async () => {
      const h = new Host();
      const first = h.boot();
      const id = h.run('web');
      await crash(h, id, 12);
      h.engine.dieRestarting(id, 1);
      await h.settle(1_000);
      await first.stop('leave-services');
      h.backend.log.length = 0;
      await h.settle(20_000);
      h.boot();
      await h.settle(39_000);
      h.engine.startAgain(id);
      await crash(h, id, 3, 60_000);
      expect(deregistrations(h)).toEqual([]);
      expect(h.check(web, 'container')).toMatchObject({ status: 'critical' });
    });
    test('a service that was passing before the agent restarted becomes critical if its container is now in a restart loop', async () => {
      const h = new Host();
      const first = h.boot();
      const id = h.run('web');
      await h.settle();
      await first.stop('leave-services');
      await crash(h, id, 12);
      h.engine.dieRestarting(id, 1);
      await h.settle(20_000);
      h.boot();
      await h.settle();
      expect(h.check(web, 'container')).toMatchObject({ status: 'critical' });
      await h.settle(40_000);
      h.engine.startAgain(id);
      await crash(h, id, 3, 60_000);
      expect(h.check(web, 'container')).toMatchObject({ status: 'critical' });
      expect(deregistrations(h)).toEqual([]);
    });
    test('a container in a restart loop is registered as critical and listed by explain, even while it waits for its next start', async () => {
      const h = new Host();
      const id = h.run('web');
      await crash(h, id, 12);
      h.engine.dieRestarting(id, 1);
      for (let boots = 0; boots < 2; boots++) {
        const registrator = h.boot();
        await h.settle(6_000);
        expect(h.check(web, 'container')?.output).toContain('restart loop');
        expect((await registrator.explain('web')).containers).toMatchObject([{ services: [{ id: web }], skipped: [] }]);
        await registrator.stop('leave-services');
      }
    });
    test('a container that crashes rarely, or has stabilized, is not in a restart loop', async () => {
      const h = new Host();
      const [rare, calm] = [h.run('rare'), h.run('calm')];
      await crash(h, calm, 12);
      for (let i = 0; i < 20; i++) {
        await h.settle(3_600_000);
        await crash(h, rare, 1);
      }
      await h.settle(3_600_000);
      h.engine.dieRestarting(rare, 1);
      h.boot();
      await h.settle();
      h.engine.startAgain(rare);
      await h.settle();
      expect(h.ids).toEqual(['reghost:calm:80', 'reghost:rare:80']);
      expect(h.ids.map((service) => h.check(service, 'container'))).toEqual([undefined, undefined]);
    });
  });
  test('parseDeregisterMode parses the deregister modes', () => {
    expect(parseDeregisterMode('keep-critical=10m', parseGoDurationMs)).toEqual({
      kind: 'keep-critical',
      keepMs: 600_000,
    });
    expect(() => parseDeregisterMode('sometimes', parseGoDurationMs)).toThrow('keep-critical=<duration>');
  });
  test('signalNumber parses numbers and names', () => {
    expect(['15', 'SIGTERM', 'int', 'RTMIN+3', 'x'].map(signalNumber)).toEqual([15, 15, 2, 37, undefined]);
    expect(['SIGWINCH', 'PWR', 'SYS', 'RTMAX-1', 'constructor'].map(signalNumber)).toEqual([28, 30, 31, 63, undefined]);
  });
});

describe('cleanup by ownership', () => {
  test('after a restart, stale services are removed, foreign services are kept and unchanged services are not written', async () => {
    const h = new Host();
    const first = h.boot();
    const keep = h.run('keep');
    const gone = h.run('gone', { labels: { SERVICE_ID: 'custom-1' } });
    await h.settle();
    await first.stop('leave-services');
    h.engine.remove(gone);
    for (const id of ['reghost:manual:80', 'reghost:keep:443', 'otherhost:gone:80']) h.backend.addForeign(id, 'x');
    h.backend.log.length = 0;
    h.boot();
    await h.settle();
    expect(h.backend.writes).toEqual(['deregister custom-1']);
    expect(h.ids).toEqual(['otherhost:gone:80', 'reghost:keep:443', 'reghost:keep:80', 'reghost:manual:80']);
    expect(keep).toBeTruthy();
  });
  test('a changed host name leaves no orphaned services', async () => {
    const h = new Host();
    const first = h.boot();
    h.run('web');
    await h.settle();
    await first.stop('leave-services');
    h.boot({ hostname: 'renamed' });
    await h.settle();
    expect(h.ids).toEqual(['renamed:web:80']);
  });
  test('cleanup removes a gliderlabs/registrator service of this host that no container claims, and keeps unrelated services', async () => {
    const h = new Host();
    for (const id of ['reghost:gone:80', 'reghost:web:80', 'otherhost:gone:80', 'custom-1'])
      h.backend.addForeign(id, 'x');
    h.run('web');
    h.boot({ cleanup: true });
    await h.settle();
    expect(h.ids).toEqual(['custom-1', 'otherhost:gone:80', 'reghost:web:80']);
    expect(h.backend.services.get(web)?.name).toBe('busybox');
  });
  test('the cleanup is postponed while a running container cannot be inspected', async () => {
    const h = new Host();
    for (const id of ['reghost:gone:80', web]) h.backend.addForeign(id, 'x');
    h.run('web');
    h.engine.failNext('inspect');
    h.boot({ cleanup: true });
    await h.settle(100_000);
    expect(h.backend.writes).toEqual([`register ${web}`, 'deregister reghost:gone:80']);
  });
  test("after the engine ID changes, stale services are removed if a running container's service also has the old ID", async () => {
    const h = new Host();
    const before = h.boot({ engineId: 'A' });
    h.run('web');
    const gone = h.run('gone');
    await h.settle();
    await before.stop('leave-services');
    h.engine.remove(gone);
    h.boot({ engineId: 'B' });
    await h.settle();
    expect(h.ids).toEqual([web]);
  });
  test('the TTL of the check that mirrors a HEALTHCHECK is still renewed while the engine is down', async () => {
    const h = await host();
    h.run('web', { healthcheck: { Test: ['CMD', 'true'] } });
    await h.settle();
    h.engine.down();
    h.backend.log.length = 0;
    await h.settle(managedCheckTtlMs / 2);
    expect(h.backend.writes).toContain(`check service:${web}:health critical`);
  });
  test('a check is not renewed for a stopped container whose service ID another container has taken over', async () => {
    const h = await host({ deregister: { kind: 'on-success' } });
    const spec = { labels: { SERVICE_ID: 'shop' }, healthcheck: { Test: ['CMD', 'true'] } };
    const old = h.run('old', spec);
    await h.settle();
    h.engine.die(old, 3);
    await h.settle();
    h.run('new', { ...spec, labels: { ...spec.labels, SERVICE_CHECK_HEALTH_STARTING: 'passing' } });
    await h.settle();
    h.engine.down();
    // The new container's mirror is first marked as unverified.
    await h.settle(10_000);
    h.backend.log.length = 0;
    await h.settle(managedCheckTtlMs / 3);
    expect(h.backend.writes).toEqual(['check service:shop:health passing']);
  });
  test('a registration that is rejected as invalid is logged once and not retried at once', async () => {
    const { logger, lines } = recordingLogger();
    const h = new Host();
    let attempts = 0;
    h.backend.register = () => Promise.reject(Object.assign(new Error('invalid'), { statusCode: 400, n: attempts++ }));
    h.run('web');
    h.boot({}, logger);
    await h.settle(30_000);
    expect(attempts).toBe(1);
    await h.settle(200_000);
    expect(lines.filter((line) => line.startsWith('WARN'))).toHaveLength(1);
  });
  test('services of another engine are not removed', async () => {
    const h = new Host();
    h.boot({ engineId: 'A' });
    h.run('web');
    await h.settle();
    h.boot({ engineId: 'B' }, silentLogger, { engine: new FakeEngine({ clock: h.clock }) });
    await h.settle(200_000);
    expect(h.ids).toEqual([web]);
  });
  test('a service stays registered if it changes while another container requests one of its check IDs', async () => {
    const h = await host();
    const owner = h.run('a', { labels: { SERVICE_ID: 'one', SERVICE_CHECK_2_TCP: 'true' } });
    await h.settle();
    h.backend.latency = () => 100;
    h.run('b', { labels: { SERVICE_ID: 'one:2', SERVICE_CHECK_TCP: 'true' } });
    await h.settle(10);
    h.engine.pause(owner);
    await h.settle(20_000);
    expect(h.backend.writes).not.toContain('deregister one');
    expect(h.ids).toEqual(['one']);
    expect(h.check('one', 'container')?.status).toBe('critical');
  });
  test('a paused container stays registered as critical if another service uses the ID of its state check', async () => {
    const h = await host();
    const paused = h.run('a', { labels: { SERVICE_ID: 'one' } });
    h.run('b', { labels: { SERVICE_ID: 'one:container', SERVICE_CHECK_TCP: 'true' } });
    await h.settle();
    const checksOf = (id: string) => Object.fromEntries(h.backend.services.get(id)?.checks ?? []);
    h.engine.pause(paused);
    await h.settle(200_000);
    expect(h.ids).toEqual(['one', 'one:container']);
    expect(checksOf('one')).toEqual({
      'portolan-container-state:one': { status: 'critical', output: 'the container is paused', type: 'ttl' },
    });
    expect(checksOf('one:container')).toMatchObject({ 'service:one:container': { type: 'tcp' } });
    expect(h.backend.writes.filter((line) => line === 'register one')).toHaveLength(2);
    h.engine.unpause(paused);
    await h.settle();
    expect(h.ids).toEqual(['one', 'one:container']);
    expect(checksOf('one')).toEqual({});
  });
  test('if two containers start together with IDs that differ only in case, only one is registered', async () => {
    const h = await host();
    const holders = h.backend.holders.bind(h.backend);
    h.backend.holders = async (serviceId, checkIds) => ({
      ...(await holders(serviceId, checkIds)),
      caseVariants: [...h.backend.services.values()].filter(
        ({ id }) => id !== serviceId && id.toLowerCase() === serviceId.toLowerCase(),
      ),
    });
    h.backend.latency = () => 100;
    h.run('a', { labels: { SERVICE_ID: 'one' } });
    h.run('b', { labels: { SERVICE_ID: 'ONE' } });
    await h.settle(1_000);
    expect(h.ids).toEqual(['one']);
  });
  test('if two containers share a SERVICE_ID, the first keeps it until it stops, and the second then takes over', async () => {
    const h = await host();
    const labels = { SERVICE_ID: 'one' };
    const a = h.run('a', { labels });
    await h.settle();
    const b = h.run('b', { labels });
    await h.settle(200_000);
    expect(ownershipOf(h.backend.services.get('one')!)?.container).toBe(a);
    expect(h.backend.writes).toEqual(['register one']);
    expect(h.registrator.status().problems[0]?.text).toContain('is already used by container a');
    h.engine.stop(a);
    await h.settle();
    expect(ownershipOf(h.backend.services.get('one')!)?.container).toBe(b);
  });
});

describe('outages', () => {
  test('a malformed list response from a broken proxy counts as a failed attempt', async () => {
    const h = new Host();
    const real = h.engine.listContainers.bind(h.engine);
    let broken = true;
    h.engine.listContainers = (options, signal) => (broken ? Promise.resolve({} as never) : real(options, signal));
    h.boot();
    h.run('web');
    await h.settle(10_000);
    broken = false;
    await h.settle(60_000);
    expect(h.ids).toEqual([web]);
  });
  test('an engine that opens the event stream but rejects the container list request is retried with backoff', async () => {
    const h = new Host();
    for (let i = 0; i < 1_000; i++) h.engine.failNext('list', new EngineError('forbidden', 403));
    h.boot();
    await h.settle(60_000);
    expect(h.engine.requestCount('list')).toBeLessThan(20);
  });
  test('containers that start or exit during a backend outage are reconciled when it ends', async () => {
    const h = new Host();
    h.backend.down = true;
    const registrator = h.boot();
    h.run('a');
    await h.settle(5_000);
    expect(registrator.status().backend.state).toBe('down');
    h.backend.down = false;
    await h.settle(20_000);
    expect(h.ids).toEqual(['reghost:a:80']);
    h.backend.down = true;
    h.engine.remove(registrator.status().services[0]!.container);
    h.run('b');
    await h.settle(5_000);
    h.backend.down = false;
    await h.settle(20_000);
    expect(h.ids).toEqual(['reghost:b:80']);
  });
  test('a backend that hangs times out and is retried', async () => {
    const h = await host();
    h.backend.latency = () => 1_000_000;
    h.run('a');
    await h.settle(11_000);
    expect(h.registrator.status().backend).toMatchObject({ state: 'down' });
    h.backend.latency = () => 0;
    await h.settle(60_000);
    expect(h.ids).toEqual(['reghost:a:80']);
  });
  test('the periodic resync restores services that the backend lost', async () => {
    const h = await host();
    h.run('a');
    await h.settle();
    h.backend.services.clear();
    await h.settle(70_000);
    expect(h.ids).toEqual(['reghost:a:80']);
  });
  test('services are kept during an engine outage, and those of removed containers are deregistered afterwards', async () => {
    const h = await host();
    const id = h.run('a');
    h.run('b');
    await h.settle();
    h.engine.down();
    await h.settle(60_000);
    expect(h.registrator.status().engine.state).toBe('down');
    expect(h.ids).toHaveLength(2);
    h.engine.remove(id);
    h.engine.up();
    await h.settle(60_000);
    expect(h.ids).toEqual(['reghost:b:80']);
  });
  test('a failed inspect request is retried', async () => {
    const h = await host();
    h.engine.failNext('inspect');
    h.run('a');
    await h.settle(2_000);
    expect(h.ids).toEqual(['reghost:a:80']);
  });
  test('if the agent rejects the checks, the service is registered without them and is critical with the reason', async () => {
    const h = await host({ scriptChecks: true });
    h.backend.refuse = (definition) =>
      definition.checks?.some((check) => check.scriptArgs) ? 'Scripts are disabled' : undefined;
    h.run('web', { labels: { SERVICE_CHECK_SCRIPT: 'true' } });
    await h.settle();
    expect(h.check(web, 'note')).toMatchObject({ status: 'critical', output: 'Scripts are disabled' });
    h.backend.refuse = () => undefined;
    await h.settle(70_000);
    expect(h.check(web, 'note')).toBeUndefined();
    expect(h.backend.definitions.get(web)?.checks?.[0]?.scriptArgs).toEqual(['sh', '-c', 'true']);
  });
  test.each([
    [['scriptArgs'], 'its commands', ['', ':3']],
    [['udp'], 'its UDP checks', [':2', ':3']],
    [['udp', 'scriptArgs'], 'its commands and UDP checks', [':3']],
    [['udp', 'scriptArgs', 'ttlMs'], 'its checks', [':note']],
  ] as const)('if the agent rejects %j, the service is registered without %s', async (fields, omitted, suffixes) => {
    const h = await host();
    h.backend.refuse = ({ checks = [] }) =>
      checks.some((check) => check.name === undefined && fields.some((field) => check[field])) ? 'Invalid' : undefined;
    const labels = { SERVICE_CHECK_UDP: 'true', SERVICE_CHECK_DOCKER: 'probe', SERVICE_CHECK_3_TTL: '1m' };
    h.run('web', { labels, published: { '80/udp': [{ HostIp: '', HostPort: '8080' }] } });
    await h.settle(70_000);
    const checkIds = [...h.backend.services.get(`${web}:udp`)!.checks.keys()];
    expect(checkIds.sort()).toEqual(suffixes.map((suffix) => `service:${web}:udp${suffix}`));
    expect(h.registrator.status().problems).toMatchObject([{ text: expect.stringContaining(`without ${omitted},`) }]);
  });
  test('a temporary server error does not leave the service registered without its checks', async () => {
    const h = new Host();
    let attempts = 0;
    h.backend.refuse = () => (attempts++ === 0 ? 'No cluster leader' : undefined);
    h.run('web', { labels: { SERVICE_CHECK_TCP: 'true' } });
    // The registrator starts after the container, so that no engine event causes another attempt.
    await h.settle();
    const registrator = h.boot();
    await h.settle();
    expect([...h.backend.services.get(web)!.checks.keys()]).toEqual([`service:${web}`]);
    expect(registrator.status().problems).toEqual([]);
  });
  test("deregister-all removes only the registrator's services", async () => {
    const h = await host();
    h.run('a');
    h.backend.addForeign('human', 'x');
    await h.settle();
    await h.registrator.stop('deregister-all');
    expect(h.ids).toEqual(['human']);
  });
  test(
    '200 concurrent containers are all registered, with at most 16 inspected at a time',
    { tags: 'ci' },
    async () => {
      const h = await host();
      let busy = 0;
      let most = 0;
      const inspect = h.engine.inspectContainer.bind(h.engine);
      h.engine.inspectContainer = async (id, signal) => {
        most = Math.max(most, ++busy);
        try {
          return await inspect(id, signal);
        } finally {
          busy--;
        }
      };
      for (let i = 0; i < 200; i++) h.run(`box-${i}`);
      await h.settle(2_000);
      expect(h.ids).toHaveLength(200);
      expect(most).toBe(16);
    },
  );
});

describe('updates of the check that mirrors a HEALTHCHECK', () => {
  const healthcheck = { Test: ['CMD', 'true'] };
  test('the check starts as critical, follows health events and never expires', async () => {
    const h = await host();
    const id = h.run('web', { healthcheck });
    await h.settle();
    expect(h.check(web, 'health')?.status).toBe('critical');
    h.engine.setHealth(id, 'healthy', 'fine');
    await h.settle();
    expect(h.check(web, 'health')).toMatchObject({ status: 'passing', output: 'healthy' });
    expect(h.backend.writes.filter((line) => line.startsWith('register'))).toHaveLength(1);
    const before = h.backend.writes.length;
    await h.settle(managedCheckTtlMs);
    const updates = h.backend.writes.slice(before);
    expect(updates.length).toBeGreaterThanOrEqual(3);
    expect(new Set(updates)).toEqual(new Set([`check service:${web}:health passing`]));
  });
  test('delayUntilHealthy registers the service after the first healthy result', async () => {
    const h = await host({ delayUntilHealthy: true });
    const id = h.run('web', { healthcheck });
    await h.settle();
    expect(h.ids).toEqual([]);
    h.engine.setHealth(id, 'healthy');
    await h.settle();
    h.engine.setHealth(id, 'unhealthy');
    await h.settle();
    expect(h.check(web, 'health')?.status).toBe('critical');
  });
});

describe('existing check state', () => {
  test('reconciliation does not reset the status of a TTL check', async () => {
    const h = await host();
    const id = h.run('web', { labels: { SERVICE_CHECK_TTL: '1h', SERVICE_CHECK_INITIAL_STATUS: 'passing' } });
    await h.settle(300_000);
    expect(h.backend.writes).toEqual([`register ${web}`]);
    h.engine.pause(id);
    await h.settle();
    const check = h.backend.definitions.get(web)?.checks?.find((each) => each.id === `service:${web}`);
    expect(check).toBeDefined();
    expect(check?.status).toBeUndefined();
  });
});

describe('network and swarm details that need further engine requests', () => {
  test('each network is inspected only once', async () => {
    const h = await host();
    h.engine.networks.set('hidden', { Driver: 'bridge', Internal: true });
    h.engine.networks.set('lan', { Driver: 'macvlan' });
    const inspect = h.engine.inspectContainer.bind(h.engine);
    // Engines before version 29 list no ports for containers on internal or macvlan networks, so the mock removes them.
    h.engine.inspectContainer = async (id, signal) => {
      const found = await inspect(id, signal);
      return { ...found, NetworkSettings: { ...found.NetworkSettings, Ports: {} } };
    };
    for (const name of ['a', 'b']) {
      h.run(`${name}-hidden`, { networkMode: 'hidden' });
      h.run(`${name}-lan`, { networkMode: 'lan' });
      await h.settle();
    }
    expect(h.ids).toEqual(['reghost:a-lan:80', 'reghost:b-lan:80']);
    expect(h.engine.requestCount('network')).toBe(2);
  });
  test('routing mesh ports are read if the engine is a swarm manager', async () => {
    const labels = { 'com.docker.swarm.service.id': 'svc' };
    const h = await host();
    const run = (name: string): string =>
      h.engine.run({ name, labels, exposed: ['80/tcp'], networkMode: 'ingress', networks: ['ingress'] });
    run('worker');
    await h.settle();
    expect(h.ids).toEqual([]);
    const Ports = [{ Protocol: 'tcp', TargetPort: 80, PublishedPort: 8090, PublishMode: 'ingress' }];
    h.engine.services = new Map([['svc', { Endpoint: { Ports } }]]);
    run('web');
    await h.settle();
    expect(h.backend.services.get(web)).toMatchObject({ address: '10.99.0.10', port: 8090 });
  });
});

describe('explain and status', () => {
  test('every decision has a reason, and every skipped port has a hint', async () => {
    const h = await host();
    h.run('web', { env: ['SERVICE_NAME=shop', 'SERVICE_CHECK_TCP=1', 'SERVICE_CHECK_2_TCP=1'], exposed: ['81/tcp'] });
    h.engine.stop(h.run('old'));
    await h.settle();
    h.engine.latencyMs = 0;
    const explanation = await h.registrator.explain();
    const text = formatExplanation(explanation);
    expect(text).toContain('port 80/tcp -> service shop');
    expect(text).toMatch(/name +shop +env SERVICE_NAME/);
    expect(text).toMatch(/address +10\.99\.0\.10 +advertised address \(-advertise\)/);
    expect(text).toContain('port 81/tcp not registered: not published on the host');
    expect(text).toMatch(/^ {4}check +tcp /m);
    expect(text).toMatch(/^ {4}check 2 +tcp /m);
    expect(text).toContain('the container is exited (exit code 143)');
    expect(JSON.parse(JSON.stringify(explanation))).toEqual(explanation);
    await expect(h.registrator.explain('nope')).rejects.toThrow('No such container');
  });
  test('explain shows a container in a restart loop as registered, with the loop as the reason', async () => {
    const h = await host();
    const id = h.run('web');
    for (let i = 0; i < 6; i++) {
      await h.settle(2_000);
      h.engine.dieRestarting(id, 1);
      await h.settle(100);
      if (i === 0) {
        const [early] = (await h.registrator.explain('web')).containers;
        expect(early?.skipped).toMatchObject([{ hint: 'find out why it exits: docker logs web', meant: false }]);
      }
      if (i < 5) h.engine.startAgain(id);
    }
    expect(h.ids).toEqual([web]);
    for (const ref of [undefined, 'web', id]) {
      const explained = h.registrator.explain(ref);
      await h.settle(10);
      const [container] = (await explained).containers;
      expect(container).toMatchObject({ state: 'restarting', skipped: [], services: [{ id: web }] });
      expect(JSON.stringify(container?.services[0]?.decisions)).toContain('restart loop: 5 starts');
    }
  });
  test('explain lists services that are kept after their container was removed', async () => {
    const h = await host({ deregister: { kind: 'keep-critical', keepMs: 60_000 } });
    h.engine.remove(h.run('web'));
    const id = h.run('web');
    await h.settle();
    h.engine.remove(id);
    await h.settle();
    const explained = h.registrator.explain();
    await h.settle(10);
    expect((await explained).containers).toMatchObject([{ name: 'web', state: 'removed', services: [{ id: web }] }]);
  });
  test('explain prefers an existing container to a removed one with the same name', async () => {
    const h = await host({ deregister: { kind: 'keep-critical', keepMs: 60_000 } });
    const old = h.run('web');
    await h.settle();
    h.engine.remove(old);
    const id = h.run('web');
    await h.settle();
    expect((await h.registrator.explain('web')).containers).toMatchObject([{ id: id.slice(0, 12), state: 'running' }]);
  });
  test('explain does not inspect containers that the reconciler has already processed', async () => {
    const h = await host();
    for (let i = 0; i < 20; i++) h.run(`box-${i}`);
    h.engine.stop(h.run('old'));
    await h.settle();
    const before = h.engine.requestCount('inspect');
    const explained = h.registrator.explain();
    await h.settle(10);
    expect((await explained).containers).toHaveLength(21);
    expect(h.engine.requestCount('inspect')).toBe(before);
  });
  test("the registrator's change index increases when a container or the backend changes, and not while it is idle", async () => {
    const h = await host();
    const { registrator } = h;
    const { signal } = new AbortController();
    const id = h.run('web');
    await h.settle();
    const quiet = registrator.index;
    await h.settle(200_000);
    expect(registrator.index).toBe(quiet);
    let woken = false;
    void registrator.changed(quiet, signal).then(() => (woken = true));
    await h.settle();
    expect(woken).toBe(false);
    h.engine.pause(id);
    await h.settle();
    expect(woken).toBe(true);
    await registrator.changed(quiet, signal);
    const paused = registrator.index;
    h.engine.remove(id);
    await h.settle();
    expect(registrator.index).toBeGreaterThan(paused);
    const gone = registrator.index;
    h.backend.down = true;
    h.run('web');
    await h.settle();
    expect(registrator.index).toBeGreaterThan(gone);
    const ending = new AbortController();
    const waiting = registrator.changed(registrator.index, ending.signal);
    ending.abort(new Error('gone home'));
    await expect(waiting).rejects.toThrow('gone home');
  });
  test(
    'the status holds no containers, services or problems after 100 containers were started and removed',
    { tags: 'ci' },
    async () => {
      const h = await host();
      for (let i = 0; i < 100; i++) {
        const id = h.run(`box-${i}`);
        await h.settle(10);
        h.engine.remove(id);
        await h.settle(10);
      }
      expect(h.registrator.status()).toMatchObject({ containers: 0, services: [], problems: [] });
    },
  );
});

test('a registration keeps the check of maintenance mode, which Consul would otherwise delete', async () => {
  const h = await host();
  const id = h.run('web');
  await h.settle();
  h.backend.services.set(web, { ...h.backend.services.get(web)!, maintenanceReason: 'disk' });
  const register = vi.spyOn(h.backend, 'register');
  h.engine.pause(id);
  await h.settle();
  expect(register.mock.lastCall?.[2]?.keep).toEqual([`_service_maintenance:${web}`]);
});

test.each([
  ['hangs', () => new Promise<never>(() => {}), 'did not respond'],
  ['fails', () => Promise.reject(new EngineError('layer does not exist', 500)), 'layer does not exist'],
])('an inspection that %s keeps the services, and is no warning about the settings', async (_, inspect, text) => {
  const h = await host();
  h.run('db');
  await h.settle();
  h.engine.inspectContainer = inspect;
  h.registrator.reconcile();
  await h.clock.advance(60_000);
  expect(h.ids).toEqual(['reghost:db:80']);
  expect(h.registrator.trackedContainers()).toMatchObject([{ notes: [expect.stringContaining(text)], warnings: [] }]);
});
