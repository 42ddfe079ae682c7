// Tests the names and IDs of services, how they are explained, and which of them are refused.
import { describe, expect, test } from 'vitest';
import {
  explanationOf,
  inCompose,
  informationOf,
  listOf,
  mapSetup,
  namesOf,
  type Setup,
  skipsOf,
  web,
} from './support.ts';

const twoPorts = { publish: { 80: ['8080'], 81: ['8081'] } };
const inSwarm = { 'com.docker.swarm.service.name': 'stack_api' };
const onEcs = { 'com.amazonaws.ecs.container-name': 'app' };
const withShortName = { ...inCompose, SERVICE_CLUSTER_PORTS: '80' };
const byImage = ['one', 'image acme/one', 'label SERVICE_NAME=one'];

describe('the name of the first service', () => {
  test.each<[string, Setup, string[]]>([
    ['is that of the image', {}, byImage],
    [
      'omits the registry, tag and digest',
      { image: 'mirror:5000/a/db:16@sha256:4e/16' },
      ['db', 'image mirror:5000/a/db:16@sha256:4e/16', 'label SERVICE_NAME=db'],
    ],
    ...['4e164e164e16', '4e16'.repeat(16), 'sha256:4e16'].map((image): [string, Setup, string[]] => [
      `is the first tag of the image ID ${image}`,
      { image, facts: { imageTags: ['z/last:1', 'a/first:2'] } },
      ['first', 'image a/first:2 (started by image ID)', 'label SERVICE_NAME=first'],
    ]),
    ...['x4e164e164e16', '4e164e164e16x', `${'4e16'.repeat(16)}x`].map((image): [string, Setup, string[]] => [
      `is ${image}, which only resembles an image ID`,
      { image, facts: { imageTags: ['first'] }, options: { nameFrom: ['image'] } },
      [image, `image ${image}`, `label SERVICE_NAME=${image}`],
    ]),
    [
      'is the ID of an image without tags',
      { image: '4e164e164e16' },
      ['4e164e164e16', 'ID of the image, which has no tag', 'label SERVICE_NAME=4e164e164e16'],
    ],
    [
      'is that of a container without an image',
      { image: '' },
      ['w1', 'container name (the container has no image)', 'label SERVICE_NAME=w1'],
    ],
    [
      'can be that of the container',
      { options: { nameFrom: ['container'] } },
      ['w1', 'container name', 'label SERVICE_NAME=w1'],
    ],
    [
      'can be that of the Compose service',
      { labels: inCompose, options: { nameFrom: ['swarm', 'compose'] } },
      ['api', 'label com.docker.compose.service', 'label SERVICE_NAME=api'],
    ],
    [
      'can include the Compose project',
      { labels: inCompose, options: { nameFrom: ['compose-project'] } },
      ['shop-api', 'Compose project and service', 'label SERVICE_NAME=shop-api'],
    ],
    [
      'ignores empty labels of an orchestrator',
      {
        labels: { ...withShortName, 'com.docker.compose.service': '' },
        options: { nameFrom: ['compose', 'compose-project', 'ecs-family'] },
      },
      byImage,
    ],
    [
      'needs a project to include one',
      {
        labels: { 'com.docker.compose.service': 'one', SERVICE_CLUSTER_PORTS: '80' },
        options: { nameFrom: ['compose-project'] },
      },
      byImage,
    ],
    [
      'comes from the first source that has one',
      { labels: { ...inCompose, 'com.docker.compose.service': 'one' }, options: { nameFrom: ['image', 'compose'] } },
      byImage,
    ],
    [
      'is that of the Swarm service',
      { labels: inSwarm },
      ['stack_api', 'label com.docker.swarm.service.name', 'label SERVICE_NAME=stack_api'],
    ],
    [
      'mentions a change for DNS',
      { image: 'eshop/catalog.api' },
      ['catalog-api', 'image eshop/catalog.api, changed to suit DNS', 'label SERVICE_NAME=catalog-api'],
    ],
    [
      "can be an ECS task's family",
      {
        labels: { ...onEcs, 'com.amazonaws.ecs.task-definition-family': 'Shop' },
        options: { nameFrom: ['ecs-family'] },
      },
      ['shop', 'family of the ECS task definition', 'label SERVICE_NAME=shop'],
    ],
    [
      'includes the project if the container lists cluster ports',
      { labels: withShortName },
      [
        'shop-api',
        'Compose project and service, because of label SERVICE_CLUSTER_PORTS',
        'label SERVICE_NAME=shop-api',
      ],
    ],
    [
      'comes from a label without further suggestions',
      { labels: { ...inCompose, SERVICE_NAME: ' web , web' } },
      ['web', 'label SERVICE_NAME', 'label SERVICE_NAME=web'],
    ],
    [
      'can come from a label of the swarm service',
      { facts: { serviceLabels: { SERVICE_NAME: 'shared' } } },
      ['shared', 'label SERVICE_NAME', 'label SERVICE_NAME=shared'],
    ],
    ['ignores an empty label', { labels: { SERVICE_NAME: '' } }, byImage],
    [
      'mentions that a swarm worker lacks the service labels',
      { labels: { 'com.docker.swarm.service.id': 's1' } },
      [
        'one',
        'image acme/one; only a swarm manager reports service labels, so use container labels on this node',
        'label SERVICE_NAME=one',
      ],
    ],
    [
      'does not on a manager',
      { labels: { 'com.docker.swarm.service.id': 's1' }, facts: { serviceLabels: {} } },
      byImage,
    ],
    [
      "prefers the container's label to that of its swarm service",
      { labels: { SERVICE_NAME: 'own' }, facts: { serviceLabels: { SERVICE_NAME: 'shared' } } },
      ['own', 'label SERVICE_NAME', 'label SERVICE_NAME=own'],
    ],
    [
      'has a suffix if there are several ports',
      twoPorts,
      ['one-80', 'image acme/one; "-80" because the container has several ports', 'label SERVICE_80_NAME=one-80'],
    ],
    [
      'has a suffix if several ports are registered',
      { ...twoPorts, options: { naming: 'when-needed' } },
      ['one-80', 'image acme/one; "-80" because the container registers several ports', 'label SERVICE_80_NAME=one-80'],
    ],
    [
      'has a suffix on request',
      { options: { naming: 'always' } },
      ['one-80', 'image acme/one; "-80" because naming is "always"', 'label SERVICE_80_NAME=one-80'],
    ],
    [
      'has no suffix without a port',
      { publish: {}, labels: { SERVICE_REGISTER: 'true' }, options: { naming: 'always' } },
      byImage,
    ],
  ])('%s', (_title, setup, explanation) => {
    const mapping = mapSetup({ ...web, ...setup });
    expect([namesOf(mapping)[0], explanationOf(mapping, 'name')]).toEqual([explanation[0], explanation]);
  });
});

describe('additional names', () => {
  test.each<[Record<string, string>, string[]]>([
    [{ SERVICE_NAME: ' , ' }, ['one-80', 'one-81']],
    [{ SERVICE_ALIAS: ' www,, one' }, ['one-80', 'www-80', 'one-81', 'www-81']],
    [{ SERVICE_81_ALIAS: 'www' }, ['one-80', 'one-81', 'www']],
    [{ SERVICE_80_NAME: 'a,b,a', SERVICE_80_ALIAS: 'c' }, ['a', 'b', 'c', 'one-81']],
  ])('%j gives the names %j', (labels, names) => {
    expect(namesOf(mapSetup({ ...twoPorts, labels }))).toEqual(names);
  });

  test('a second name has its own checks, and an alias mirrors the first name', () => {
    const mapping = mapSetup({
      ...web,
      labels: { SERVICE_NAME: 'a,b,a', SERVICE_ALIAS: 'c', SERVICE_CHECK_TTL: '5s' },
    });
    expect(mapping.services.map(({ id, port, definition }) => [id, port, definition.checks])).toEqual([
      ['reghost:w1:80', '80/tcp', [{ id: 'service:reghost:w1:80', ttlMs: 5000 }]],
      ['reghost:w1:80:b', '80/tcp#b', [{ id: 'service:reghost:w1:80:b', ttlMs: 5000 }]],
      [
        'reghost:w1:80:c',
        '80/tcp#c',
        [{ id: 'service:reghost:w1:80:c', name: 'Alias of reghost:w1:80', aliasService: 'reghost:w1:80' }],
      ],
    ]);
    expect([explanationOf(mapping, 'name', 2), explanationOf(mapping, 'check service:reghost:w1:80:c', 2)]).toEqual([
      ['c', 'label SERVICE_ALIAS', 'label SERVICE_ALIAS=c'],
      ['alias of reghost:w1:80', 'label SERVICE_ALIAS'],
    ]);
  });

  test('a label that replaces the short name of a Compose service causes a note', () => {
    expect(informationOf(mapSetup({ ...web, labels: { ...withShortName, SERVICE_NAME: 'web' } }))).toEqual([
      'the short name "api" leads to port 80 only on this host, because label SERVICE_NAME replaces the default name; use SERVICE_ALIAS to add a name instead',
    ]);
  });

  test('a name that DNS cannot answer is a warning, unless the service has a short name', () => {
    const labels = { ...withShortName, 'com.docker.compose.service': 'a.b' };
    expect(informationOf(mapSetup({ ...web, labels }))).toEqual([
      expect.stringMatching(/^only the short name of "shop-a.b" can be queried through DNS: .*dot/),
    ]);
    expect(mapSetup({ ...web, image: 'a.b', options: { nameFrom: ['image'] } }).warnings).toEqual([
      expect.stringMatching(
        /^image a.b: the service name "a.b" cannot be queried through DNS: .*dot.*; set SERVICE_NAME to letters, digits and dashes$/,
      ),
    ]);
  });

  test.each([
    [256, []],
    [257, ['a port may have at most 256 names and aliases; the others are not registered']],
  ])('of %i names, 256 are registered', (count, warnings) => {
    const mapping = mapSetup({ ...web, labels: { SERVICE_ALIAS: listOf(count - 1, (index) => `a${index}`).join() } });
    expect([mapping.services.length, mapping.warnings]).toEqual([256, warnings]);
  });
});

describe('IDs', () => {
  const byDefault = 'host name, container name, port';
  const additional = 'an additional binding of 80/tcp';
  const portless = { SERVICE_REGISTER: 'true' };
  /** Each row is the port in the metadata, the ID, its reason, and the label that changes it. */
  test.each<[string, Setup, string[][], warnings?: string[]]>([
    [
      'a UDP port has a suffix',
      { publish: { '53/udp': ['53'] } },
      [['53/udp', 'reghost:w1:53:udp', byDefault, 'SERVICE_ID']],
    ],
    ['a service without a port has the port 0', { labels: portless }, [['0', 'reghost:w1:0', byDefault, 'SERVICE_ID']]],
    [
      'a service without a port can have its own ID',
      { labels: { ...portless, SERVICE_ID: 'own' } },
      [['0', 'own', 'label SERVICE_ID', 'SERVICE_ID']],
    ],
    [
      'additional bindings have their host port, and their address unless it is a wildcard',
      { publish: { 80: ['8080', '8081', '10.1.1.1:8082', '[fd00::9]:8082', '[fd00::9]:8083'] } },
      [
        ['80/tcp', 'reghost:w1:80', byDefault, 'SERVICE_ID'],
        ['80/tcp@8081', 'reghost:w1:80:8081', additional, 'SERVICE_ID'],
        ['80/tcp@10.1.1.1:8082', 'reghost:w1:80:10.1.1.1:8082', additional, 'SERVICE_ID'],
        ['80/tcp@fd00::9:8083', 'reghost:w1:80:fd00::9:8083', additional, 'SERVICE_ID'],
      ],
    ],
    [
      'SERVICE_ID gets the suffix of a binding too',
      {
        publish: { 80: ['8080', '[::]:8081'] },
        labels: { SERVICE_ID: 'own' },
        options: { hostAddress: () => ({ ipv4: '10.9.0.1', ipv6: 'fd00::1', source: 'eth0' }) },
      },
      [
        ['80/tcp', 'own', 'label SERVICE_ID', 'SERVICE_ID'],
        ['80/tcp@8081', 'own:8081', 'label SERVICE_ID', 'SERVICE_ID'],
      ],
    ],
    [
      'only the first port gets a shared SERVICE_ID',
      { ...twoPorts, labels: { SERVICE_ID: 'own' } },
      [
        ['80/tcp', 'own', 'label SERVICE_ID', 'SERVICE_80_ID'],
        ['81/tcp', 'reghost:w1:81', byDefault, 'SERVICE_81_ID'],
      ],
      [
        'label SERVICE_ID=own applies to several services of the container; 81/tcp gets the ID reghost:w1:81; set SERVICE_81_ID',
      ],
    ],
    [
      "a label cannot take another port's default ID",
      { ...twoPorts, labels: { SERVICE_81_ID: 'reghost:w1:80', SERVICE_80_ID: '' } },
      [
        ['80/tcp', 'reghost:w1:80', byDefault, 'SERVICE_80_ID'],
        ['81/tcp', 'reghost:w1:81', byDefault, 'SERVICE_81_ID'],
      ],
      [expect.stringContaining('label SERVICE_81_ID=reghost:w1:80 applies to several services')],
    ],
  ])('%s', (_title, setup, rows, warnings = []) => {
    const mapping = mapSetup(setup);
    expect(mapping.services.map(({ port, id }, index) => [port, id, explanationOf(mapping, 'id', index)])).toEqual(
      rows.map(([port, id, because, label]) => [port, id, [id, because, `label ${label}=${id}`]]),
    );
    expect(mapping.warnings).toEqual(warnings);
  });
});

describe('a refused service is a problem and a warning', () => {
  const reserved = ['the name "consul" is reserved for the servers', 'set another SERVICE_NAME'] as const;
  test.each<[string, Setup, port: string, reason: string, hint: string]>([
    ['the reserved name in any case', { ...web, labels: { SERVICE_NAME: 'Consul' } }, '80/tcp', ...reserved],
    ['that name without a port', { labels: { SERVICE_NAME: 'consul', SERVICE_REGISTER: 'true' } }, '', ...reserved],
    [
      'the reserved ID in any case',
      { ...web, labels: { SERVICE_ID: 'Consul' } },
      '80/tcp',
      'the ID "consul" is reserved for the servers',
      'set another SERVICE_ID',
    ],
    [
      'an alias that makes the longest ID too long',
      { ...web, labels: { SERVICE_ID: 'i'.repeat(1024), SERVICE_ALIAS: 'a' } },
      '80/tcp',
      'a service ID may have at most 1024 characters',
      'set a shorter SERVICE_ID or SERVICE_NAME',
    ],
    [
      'a default ID that a label has taken',
      { ...twoPorts, labels: { SERVICE_80_ID: 'reghost:w1:81' } },
      '81/tcp',
      'two services of the container have the ID reghost:w1:81',
      'set another SERVICE_ID',
    ],
    [
      'long tags, which count once for each check',
      {
        ...web,
        labels: {
          SERVICE_TAGS: `a=${'t'.repeat(10_000)}`,
          ...Object.fromEntries(listOf(60, (index) => [`SERVICE_CHECK_${index}_TTL`, '5s'])),
        },
      },
      '80/tcp',
      'a service with its checks may have at most 524288 characters',
      'shorten its labels',
    ],
  ])('%s', (_title, setup, port, reason, hint) => {
    const mapping = mapSetup(setup);
    expect([skipsOf(mapping), mapping.warnings]).toEqual([
      [{ port, reason, hint, set: [], isProblem: true }],
      [`${reason}; ${hint}`],
    ]);
  });
});

test('the loss of the short name is noted for each port, also if the names have a port suffix', () => {
  const labels = { ...inCompose, SERVICE_CLUSTER_PORTS: '80,81', SERVICE_NAME: 'a' };
  expect(informationOf(mapSetup({ labels, options: { naming: 'always', clusterPortAccess: 'members' } }))).toEqual(
    [80, 81].map((port): unknown => expect.stringContaining(`the short name "api" leads to port ${port} only`)),
  );
});
