// Renames and removes services, removes the application, and deploys beside a dead host.
import { describe, expect, test } from 'vitest';
import { checkedServer, serverWithVolume, db, dependingOn, onHosts, plan, type Sample, verify, web } from './sample.ts';

const site = { ...onHosts('a'), ...checkedServer, ports: [{ published: '80' }] };
const withPort = { a: [{ ...web, port: 80 }] };

describe('a renamed service', () => {
  test.each([[{ services: { site, web: { scale: 0 } } }], [{ services: { site }, removal: 'orphans' as const }]])(
    'takes over its fixed port, and returns to the former container if it fails: %j',
    (sample) => {
      expect(plan({ ...sample, running: withPort })).toMatchObject({
        actions: ['site a stop and replace web'],
        steps: [
          'keep a shop-web-1',
          'drain a 1 shop-web-1',
          'stop a shop-web-1',
          'up',
          'await registered 0',
          'commit',
          'remove a shop-web-1',
        ],
      });
    },
  );

  test('is refused before any change if its former containers would keep the port', () => {
    expect(plan({ services: { site }, running: withPort }).refusal).toMatch(
      /port 80\/tcp on a, which web has.*--remove-orphans/,
    );
  });

  test.each<[object, object]>([
    [serverWithVolume, db],
    [{ container_name: 'store' }, { name: 'store', service: 'db', status: 'exited' }],
  ])('starts after the removal of what had its volume or its name: %j', (service, container) => {
    const running = { a: [{ name: 'shop-db-1', ...container }] };
    const { actions } = plan({ services: { postgres: { ...onHosts('a'), ...service } }, running, removal: 'orphans' });
    expect(actions).toEqual([expect.stringMatching(/^db a remove/), 'postgres a create']);
  });

  test('does not run beside its former self if it is a worker', () => {
    const { steps } = plan({
      services: { cron: onHosts('a') },
      running: { a: [{ name: 'shop-timer-1' }] },
      removal: 'orphans',
    });
    expect(steps.slice(0, 3)).toEqual(['keep a shop-timer-1', 'stop a shop-timer-1', 'up']);
  });
});

test('--remove-orphans keeps other projects and the services of inactive profiles', () => {
  const others = [{ name: 'shop-debug-1' }, { name: 'blog-db-1', project: 'blog' }];
  const { actions } = plan({
    services: { web: { ...onHosts('a'), ...checkedServer } },
    running: { a: [web, db, ...others] },
    removal: 'orphans',
    sections: { 'all-services': 'web\ndebug' },
  });
  expect(actions).toEqual(['web a unchanged', 'db a remove, and keep its volumes']);
});

describe('the removal of an application', () => {
  const running = { a: [db, { name: 'shop-api-1' }], b: [web, { name: 'shop-former-1' }] };
  const services = { web: dependingOn('api'), api: dependingOn('db'), db: {} };

  test('removes callers first, and then the networks', () => {
    const { actions, steps } = plan({ services, running, removal: 'application' });
    expect(actions.map((each) => each.split(' ')[0])).toEqual(['former', 'web', 'api', 'db']);
    expect(steps.slice(-3)).toEqual(['remove_networks a', 'remove_networks b', 'remove_networks c']);
  });

  test('is complete only without containers', () => {
    expect(verify({ services: {}, running, removal: 'application' }).refusal).toContain('db on a');
    expect(verify({ services: {}, removal: 'application' })).toMatchObject({ refusal: '', steps: [] });
  });

  test('is refused while a host does not respond, and warns of an unknown project', () => {
    const sample = { services: {}, removal: 'application' as const };
    expect(plan({ ...sample, sections: { 'unreachable c': '' } }).refusal).toContain('--skip-host=c');
    expect(plan(sample).warning).toContain('No host has a container of the project shop');
  });
});

describe('a dead host', () => {
  const services = {
    web: { ...onHosts('a', 'c'), ...checkedServer, ...dependingOn('db') },
    db: { ...onHosts('c'), ...serverWithVolume },
  };
  const running = { a: [{ ...web, isOutdated: true }] };

  test('is refused with the option that skips it', () => {
    expect(plan({ services, running, sections: { 'unreachable c': '' } }).refusal).toContain('add --skip-host=c');
  });

  test('can be skipped, even if it has the database', () => {
    const sections = { 'skipped c': '', 'unlisted node-c failed c': '' };
    expect(plan({ services, running, sections })).toMatchObject({
      refusal: '',
      actions: ['web a replace without downtime'],
      warning: expect.stringContaining('c is skipped, and may run a previous version of db and web'),
    });
  });

  test('does not let its database start empty elsewhere', () => {
    const moved = { db: { ...onHosts('b'), ...serverWithVolume } };
    expect(plan({ services: moved, sections: { 'skipped c': '' } }).refusal).toContain('its data may be on c');
  });
});

describe('a leaving service keeps running until a new one works', () => {
  test.each<[string, object, object]>([
    ['another port', site, { ...web, port: 81 }],
    ['the same port for UDP', { ...site, ports: [{ published: '80', protocol: 'udp' }] }, { ...web, port: 80 }],
    ['the same port on another host', { ...site, ...onHosts('b') }, { ...web, port: 80 }],
    ['the port of a stopped container', site, { ...web, port: 80, status: 'exited' }],
    ['another volume', { ...onHosts('a'), ...serverWithVolume }, { mounts: { '/data': 'shop_other' } }],
  ])('if that has %s', (_, service, container) => {
    const running = { a: [{ name: web.name, ...container }] };
    expect(plan({ services: { site: service }, running, removal: 'orphans', confirm: ['site'] }).actions).toEqual([
      expect.stringMatching(/^site . create$/),
      expect.stringMatching(/^web a remove/),
    ]);
  });
});

test('a container in a restart loop keeps its port until it is stopped', () => {
  const running = { a: [{ ...web, port: 80, status: 'restarting' }] };
  expect(plan({ services: { site }, running, removal: 'orphans' }).steps.slice(0, 3)).toEqual([
    'keep a shop-web-1',
    'stop a shop-web-1',
    'up',
  ]);
});

test('a store is removed after the other services, although the file has no dependencies', () => {
  const { actions } = plan({ services: { web: {}, db: {} }, running: { a: [web, db] }, removal: 'application' });
  expect(actions).toEqual(['web a remove', 'db a remove, and keep its volumes']);
});

describe('a leaving worker', () => {
  const worker = { restart: 'always' };
  const cron = { name: 'shop-cron-1' };

  test.each<[string, Record<string, object>, Sample['running'], string[]]>([
    [
      'is not replaced by an existing service',
      { web: { ...onHosts('a'), ...checkedServer }, cron: { scale: 0 } },
      { a: [web, cron] },
      ['web a unchanged', 'cron a remove'],
    ],
    [
      'is not replaced by a new service if it only moves',
      { api: onHosts('a'), cron: { ...onHosts('b'), ...worker } },
      { a: [cron] },
      ['api a create', 'cron b move from a'],
    ],
    [
      'moves to only one of two new hosts',
      { cron: { ...onHosts('b', 'c'), ...worker } },
      { a: [cron] },
      ['cron b move from a', 'cron c create'],
    ],
    [
      'does not move to a host that already has it',
      { cron: { ...onHosts('b'), ...worker } },
      { a: [cron], b: [cron] },
      ['cron b unchanged', 'cron a remove'],
    ],
  ])('%s', (_, services, running, actions) => {
    expect(plan({ services, running: running! }).actions).toEqual(actions);
  });
});

test('a renamed store starts after its former self is removed, also if it has a further volume', () => {
  const volumes = [...serverWithVolume.volumes, { type: 'volume', source: 'other', target: '/backup' }];
  const services = { postgres: { ...onHosts('a'), ...serverWithVolume, volumes } };
  expect(plan({ services, running: { a: [db] }, removal: 'orphans' }).actions).toEqual([
    'db a remove, and keep its volumes',
    'postgres a create',
  ]);
});

test.each([
  ['http://api:3000', true],
  ['http://backend:3000/api', false],
])('after the rename of api, a caller with %s gets a warning: %s', (URL, isExpected) => {
  const services = { web: { ...onHosts('a'), environment: { URL } }, backend: onHosts('a') };
  const { refusal, warning } = plan({ services, running: { a: [{ name: 'shop-api-1' }] }, removal: 'orphans' });
  expect([refusal, warning.includes('api is removed, but the settings of web still name it')]).toEqual([
    '',
    isExpected,
  ]);
});
