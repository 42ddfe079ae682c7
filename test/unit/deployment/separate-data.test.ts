// Tests the plans in which a container starts without the data of another.
import { describe, expect, test } from 'vitest';
import { expectGuarded } from './guarded.ts';
import {
  checkedServer,
  db,
  onHosts,
  plan,
  type Sample,
  serverWithVolume,
  stepsOfKinds,
  web,
  withVolume,
} from './sample.ts';

function outputOf(sample: Sample) {
  const { refusal, warning, steps } = plan(sample);
  return { refusal, warning, lastLine: stepsOfKinds(steps, 'qualify_result').join('\n') };
}

describe('a store that is renamed together with its volume', () => {
  const renamed = (host: string, sample: Partial<Sample> = {}, image = 'postgres:17'): Sample => ({
    services: { main: { ...onHosts(host), ...checkedServer, ...withVolume('other'), image } },
    running: { a: [{ ...db, image: 'postgres:16' }] },
    removal: 'orphans',
    ...sample,
  });
  const rename = (...parts: Parameters<typeof renamed>) => outputOf(renamed(...parts));

  describe.each([
    ['a', 'db on a keeps /data in shop_data, and main would get shop_other instead.'],
    ['b', 'main starts empty on b, and does not get the data that db has in shop_data on a'],
  ])('on the host %s', (host, text) => {
    test.each(['orphans', undefined] as const)('needs a confirmation with the removal %s', (removal) => {
      expectGuarded(renamed(host, { removal }), 'main', text);
      expect(rename(host, { removal }).refusal).toMatch(/add --confirm-volumes=main$/);
    });

    test('gets no command that would displace new rows once it is confirmed', () => {
      expect(rename(host, { confirm: ['main'] }).warning).not.toContain('docker');
    });
  });

  test('is accepted if its volume has data, or if it runs another program', () => {
    const none = { refusal: '', warning: '', lastLine: '' };
    expect(rename('b', { sections: { 'volume-sizes b': 'shop_other 40MB' } })).toEqual(none);
    expect(rename('b', {}, 'redis:7')).toEqual(none);
  });
});

describe('a running service that gains a volume', () => {
  const worker = { name: 'shop-worker-1', isOutdated: true };
  const gain = (service: object, running: Sample['running'] = {}) =>
    outputOf({
      services: {
        web: { ...onHosts('a'), ...serverWithVolume },
        worker: { ...onHosts('b'), ...withVolume('data'), ...service },
      },
      running: { a: [{ ...web, mounts: db.mounts! }], b: [worker], ...running },
      strict: true,
    });

  test("is refused if it would not see the files of the other host's service", () => {
    expect(gain({})).toEqual({
      refusal:
        'worker on b would not see the files that web has on a in the volume shop_data. Give both the same hosts:\n  x-hosts: a\nIf that is safe or intended, add --confirm-volumes=worker',
      warning: '',
      lastLine: '',
    });
  });

  test('gets one remedy if both services gain it', () => {
    expect(gain({}, { a: [web] }).refusal.match(/x-hosts: \w/g)).toEqual(['x-hosts: a']);
  });

  test('is accepted on the same host, with separate volumes, or once it has the volume', () => {
    const none = { refusal: '', warning: '', lastLine: '' };
    expect(gain(onHosts('a'), { a: [{ ...web, mounts: db.mounts! }, worker], b: [] })).toEqual(none);
    expect(gain({ labels: { SERVICE_SEPARATE_VOLUMES: 'true' } }).refusal).toBe('');
    expect(gain({}, { b: [{ ...worker, mounts: db.mounts! }] })).toEqual(none);
  });
});

describe('while a host is skipped', () => {
  const deploy = (service: object, running: Sample['running'] = {}) =>
    outputOf({
      services: { db: { ...onHosts('b'), ...service } },
      running,
      confirm: ['db'],
      sections: { 'skipped a': '' },
    });

  test('a store that starts elsewhere says that the host must not return with its container', () => {
    const { refusal, warning, lastLine } = deploy(serverWithVolume);
    expect(refusal).toBe('');
    expect(warning).toContain('If that host returns, calls reach both it and the one on b');
    expect(lastLine).toContain('a must not rejoin the cluster while it has a container of db.');
  });

  test('a stateless service does not, and neither does a store that stays on its host', () => {
    expect([deploy(checkedServer).lastLine, deploy(serverWithVolume, { b: [db] }).lastLine]).toEqual(['', '']);
  });
});
