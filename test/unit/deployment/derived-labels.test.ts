// Any change of a service's additions replaces its containers, so these tests compare them exactly.
import { describe, expect, test } from 'vitest';
import { additions, digests, directory, exposing, planDerived } from './derived-sample.ts';
import { copy, mounting, mountsOf, running, services, withPaths } from './path-sample.ts';
import { stepsOfKinds, type Sample, withVolume } from './sample.ts';

const additionsOf = (db: object, sample: Partial<Sample> = {}) =>
  additions({ services: { db }, ...sample })['a']!.services['db']!;
const dns = ['172.17.0.1'];

test('a database gets the same additions beside any other service, and with any option', () => {
  const db = { ...withVolume('data'), expose: [9187, 5432] };
  const labels = {
    SERVICE_CLUSTER_PORTS: '5432/private,9187/private',
    SERVICE_5432_CHECK_TCP: 'false',
    SERVICE_9187_CHECK_TCP: 'false',
    'portolan-may-be-worker': 'true',
  };
  const web = { ...mounting('./site:/site:ro'), depends_on: { db: {} } };
  for (const sample of [{}, { services: { db, web } }, { strict: true, force: true }, { rollout: 'db a' }])
    expect(additionsOf(db, sample)).toEqual({ dns, labels });
});

test('a path that Compose has mounted from the same directory needs no addition', () => {
  const sample = withPaths({ services, running: running({ mounts: { '/file': '/home/me/shop/data' } }) }, 'absent');
  expect(additionsOf(services.db, sample)).toEqual({ dns });
});

test('only copied secrets and configs have their digests in a label', () => {
  const db = { ...mounting('./site:/site:ro'), secrets: [{ source: 'key' }, { source: 'own' }] };
  const file = additions({
    services: { db },
    topLevel: { secrets: { key: { file: './key' }, own: { file: '/etc/key' } } },
  })['a']!;
  expect(file.services['db']!.labels).toEqual({ 'portolan-files': digests[1] });
  expect(file.secrets).toEqual({ key: { file: `${directory}/${digests[1]}` } });
});

test.each<[object, string | undefined]>([
  [{ ports: [{ target: 5432, protocol: 'udp' }] }, '5432/private'],
  ...['127.0.0.1', '127.0.1.1', '::1', '[::1]'].map((address): [object, string] => [
    { ports: [{ target: 5432, host_ip: address }] },
    '5432/private',
  ]),
  [{ ports: [{ target: 5432, host_ip: '10.127.0.1' }] }, '5432'],
  [{ ports: [{ target: 5431 }, { target: 5433 }] }, '5431,5432/private,5433'],
  [{ ports: [{ target: 80, published: '5432' }] }, '5432/private'],
  [{ labels: { SERVICE_NAME: 'pg' } }, '5432/private'],
  [{ labels: { SERVICE_IGNORE: '' } }, '5432/private'],
  [{ labels: { 'portolan.ignore': 'false' } }, '5432/private'],
  [{ environment: { SERVICE_CLUSTER_PORTS: null } }, '5432/private'],
  [{ labels: { SERVICE_IGNORE: 'false' } }, undefined],
  [{ labels: { 'portolan.ignore': 'true' } }, undefined],
  [{ ports: [{ target: 80 }], labels: { SERVICE_ID: 'pg' } }, undefined],
  [{ ports: [{ target: 80 }], labels: { SERVICE_PORT: '80' } }, undefined],
])('with %j, an image that exposes 5432 gets the cluster ports %s', (db, value) => {
  expect(additionsOf(db, { imageConfig: exposing('5432/tcp') }).labels?.['SERVICE_CLUSTER_PORTS']).toBe(value);
});

test.each([
  ['SERVICE_CHECK_HTTP', '/', undefined],
  ['SERVICE_CHECK_HTTPS', '/', undefined],
  ['SERVICE_CHECK_GRPC', 'true', undefined],
  ['SERVICE_80_CHECK_TCP', 'true', undefined],
  ['SERVICE_CHECK_TCP', 'false', 'true'],
  ['SERVICE_CHECK_EXEC', 'true', 'true'],
])('with %s=%s, the label of a possible worker is %s', (key, value, expected) => {
  expect(additionsOf({ expose: [80], labels: { [key]: value } }).labels!['portolan-may-be-worker']).toBe(expected);
});

test('a blank label still counts as set, so that no container is replaced', () => {
  const labels = { SERVICE_NAME: ' ' };
  expect(
    additionsOf({ ports: [{ target: 80 }], expose: [81], labels }).labels?.['SERVICE_CLUSTER_PORTS'],
  ).toBeUndefined();
});

test('a label that is not a check of a port gets no exemption', () => {
  expect(additionsOf({ labels: { SERVICE_TAGS: 'main' } }, { imageConfig: exposing('80/tcp', '81/tcp') })).toEqual(
    additionsOf({ expose: [80, 81] }),
  );
});

describe.each<[string, object, object]>([
  ['private', {}, {}],
  ['ordinary', {}, { ports: 'ordinary' }],
  ['own', { labels: { SERVICE_CLUSTER_PORTS: '80/private' } }, {}],
])('the origin "%s" of cluster ports', (origin, service, block) => {
  const planWith = (containers = {}) =>
    planDerived({ services: { db: { expose: [80], ...service } }, running: containers }, { hosts: 'a', ...block });
  const deployed = (folder: string) =>
    running({ check: 'passing', configFiles: `-,/tmp/portolan.abc123/${folder}a.json` });

  test('is set before the container starts', () => {
    expect(stepsOfKinds(planWith().allSteps, 'set_port_origin', 'up')).toEqual([`set_port_origin ${origin}`, 'up']);
  });

  test('replaces only a container with another recorded origin', () => {
    const folders = ['', 'ports-private/', 'ports-ordinary/', 'ports-own/'];
    expect(folders.filter((each) => planWith(deployed(each)).actions[0] === 'db a unchanged')).toEqual([
      '',
      `ports-${origin}/`,
    ]);
  });
});

test('a copy keeps its stricter modes with a warning, until --force-recreate', () => {
  const [open, strict] = digests;
  const sample = {
    services: { db: mounting('./site:/file:ro') },
    running: running({ files: [`${directory}/${strict}`] }),
    sections: { [`file 0 ${open} 12 tracked ${open} ${strict}`]: '' },
  };
  expect(planDerived(sample).warning).toContain('The copy of ./site keeps its modes');
  expect(mountsOf({ ...sample, force: true })).toEqual([`${copy}:/file:ro`]);
});

test('a copy gets a file or a directory as the mount point of each inner mount', () => {
  const db = {
    ...mounting('./site:/www:ro', '/srv/a.conf:/www/a:ro', '/srv/b:/www/b'),
    configs: [{ source: 'c', target: '/www/c' }],
  };
  const { steps } = planDerived({ services: { db }, topLevel: { configs: { c: { file: '/srv/c' } } } });
  expect(steps).toContain(
    `create_mount_points a portolan ${directory} ${['a', 'b/', 'c'].map((part) => `${digests[0]}/${part}`).join(' ')}`,
  );
});

test('a config is mounted from its copy', () => {
  const sample = {
    services: { db: { configs: [{ source: 'main' }] } },
    topLevel: { configs: { main: { file: './db.conf' } } },
  };
  expect(additions(sample)['a']).toHaveProperty('configs', { main: { file: copy } });
});

test.each(['macvlan', 'ipvlan'])('a service on a network with the driver %s gets no addition', (driver) => {
  expect(
    additionsOf({ expose: [80], networks: { lan: null } }, { topLevel: { networks: { lan: { driver } } } }),
  ).toEqual({});
});
