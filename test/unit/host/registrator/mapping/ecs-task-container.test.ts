// Tests how the other containers of an ECS task affect the default name of one container.
import { expect, test } from 'vitest';
import type { RegistratorOptions } from '../../../../../src/host/registrator/index.ts';
import { serviceIdLengthMax } from '../../../../../src/host/registrator/container/per-container-limits.ts';
import { type ContainerSpec, inspectOf } from '../../../../helpers/components/registrator.ts';
import { awsvpcPause, explanationOf, inEcsTask, mapSetup, namesOf } from './support.ts';

function inTask(name: string, spec: ContainerSpec): ContainerSpec {
  const labels = { 'com.amazonaws.ecs.task-definition-family': 'shop', 'com.amazonaws.ecs.container-name': name };
  return { ...spec, name, labels: { ...inEcsTask, ...labels, ...spec.labels } };
}

const mapped = { publish: { 80: ['32768'] } };
const twoMapped = { publish: { 80: ['32768'], 81: ['32769'] } };
const exposed = { mode: 'host', expose: ['80'] };
/** Its name has a port suffix, although its task definition has only one port. */
const oneOfTwo = { mode: 'host', expose: ['80'], publish: { 81: ['81'] } };
const fluentBit = { image: 'public.example/aws-for-fluent-bit:2' };
const labelled = (labels: Record<string, string>, spec: ContainerSpec = mapped) => ({ ...spec, labels });
const family = { SERVICE_NAME: 'shop' };

/** Maps the container `Web`. The others are named `app0`, `app1` and so on. */
function mapWeb(own: ContainerSpec, others: readonly ContainerSpec[], options: Partial<RegistratorOptions> = {}) {
  const siblings = others.map((spec, index) => inspectOf(inTask(spec.name ?? `app${index}`, spec)));
  return mapSetup({ ...inTask('Web', own), facts: { siblings }, options: { nameFrom: ['ecs-family'], ...options } });
}

type Row = [title: string, own: ContainerSpec, others: ContainerSpec[], names: string, Partial<RegistratorOptions>?];

test.each<Row>([
  ['an ignored container does not count', mapped, [labelled({ SERVICE_IGNORE: 'yes' })], 'shop'],
  ['a container that the operator excludes does not count', mapped, [mapped], 'shop', { exclude: ['app0'] }],
  ['a port that is only exposed on a bridge does not count', mapped, [{ expose: ['80'] }], 'shop'],
  [
    'such a port counts with container addresses',
    mapped,
    [labelled({ SERVICE_INTERNAL: 'true' }, { expose: ['80'] })],
    'shop-web shop',
  ],
  ['a container without a port does not count', mapped, [{}], 'shop'],
  ['it counts with SERVICE_REGISTER', mapped, [labelled({ SERVICE_REGISTER: 'true' }, {})], 'shop-web shop'],
  ['it counts with SERVICE_PORT=0', mapped, [labelled({ SERVICE_PORT: '0' }, {})], 'shop-web shop'],
  [
    'it does not count if it has a name',
    mapped,
    [labelled({ SERVICE_REGISTER: 'true', SERVICE_NAME: 'a' }, {})],
    'shop',
  ],
  [
    'a container counts if one of its ports has no name',
    exposed,
    [labelled({ SERVICE_80_NAME: 'a' }, twoMapped)],
    'shop-web',
  ],
  [
    'SERVICE_PORT decides which port of a container counts',
    mapped,
    [labelled({ SERVICE_PORT: '81,82', SERVICE_81_NAME: 'a', SERVICE_82_NAME: 'b' }, exposed)],
    'shop',
  ],
  [
    'with -explicit, only containers with SERVICE_PORT and no mapping count',
    labelled({ SERVICE_PORT: '80' }, exposed),
    [mapped, exposed, labelled({ SERVICE_PORT: '80' })],
    'shop',
    { explicit: true },
  ],
  [
    'with -explicit, such a container does count',
    labelled({ SERVICE_PORT: '80' }, exposed),
    [labelled({ SERVICE_PORT: '80' }, exposed)],
    'shop-web',
    { explicit: true },
  ],
  [
    'a container with TCP and UDP can be the main one',
    { publish: { 80: ['32768'], '80/udp': ['32768'] } },
    [mapped],
    'shop-web-80 shop-web-80',
  ],
  [
    'a UDP mapping takes precedence over SERVICE_PORT',
    { publish: { '53/udp': ['53'] } },
    [labelled({ SERVICE_PORT: '80' }, exposed)],
    'shop-web shop',
  ],
  ['a container named log_router is not the main one', mapped, [{ ...mapped, name: 'log_router' }], 'shop-web shop'],
  [
    "a container with AWS's Fluent Bit image is not the main one",
    mapped,
    [{ ...mapped, ...fluentBit }],
    'shop-web shop',
  ],
  [
    'Fluent Bit with SERVICE_PORT may be the only service',
    labelled({ SERVICE_PORT: '80' }, { ...exposed, ...fluentBit }),
    [],
    'shop',
  ],
  [
    'the family in an alias of another container is taken',
    mapped,
    [labelled({ SERVICE_NAME: 'a', SERVICE_ALIAS: 'b, Shop' })],
    'shop-web',
  ],
  ['it is not taken by metadata', mapped, [labelled({ SERVICE_NAME: 'a', SERVICE_TEAM: 'shop' })], 'shop'],
  ['it is not taken by an ignored container', mapped, [labelled({ ...family, SERVICE_IGNORE: 'yes' })], 'shop'],
  ['it is not taken by an excluded container', oneOfTwo, [labelled(family)], 'shop-81 shop', { exclude: ['app0'] }],
  [
    'it is not taken by the name of an ignored port',
    mapped,
    [labelled({ SERVICE_NAME: 'a', SERVICE_80_NAME: 'shop', SERVICE_80_IGNORE: 'yes' }, twoMapped)],
    'shop-web shop',
  ],
  [
    'it is taken by a service without a port, which never has a suffix',
    labelled({ SERVICE_REGISTER: 'true' }, {}),
    [labelled({ ...family, SERVICE_REGISTER: 'true' }, {})],
    'shop-web',
    { naming: 'always' },
  ],
  [
    'it is taken by the only one of two declared ports that is registered',
    mapped,
    [labelled({ ...family, SERVICE_PORT: '80,81', SERVICE_81_IGNORE: 'yes' }, exposed)],
    'shop-web',
    { naming: 'when-needed' },
  ],
  [
    'it is not taken by two declared ports, which have suffixes',
    mapped,
    [labelled({ ...family, SERVICE_PORT: '80,81' }, exposed)],
    'shop-web shop',
  ],
  ['no alias is added if a third container has no name', mapped, [labelled(family, twoMapped), exposed], 'shop-web'],
  [
    'a name with a suffix needs no qualifier beside a labelled container',
    twoMapped,
    [labelled(family)],
    'shop-80 shop-81',
  ],
  ['it needs one if a third container has no name', twoMapped, [labelled(family), exposed], 'shop-web-80 shop-web-81'],
  ['the alias without a suffix is omitted if all names have one', mapped, [], 'shop-80', { naming: 'always' }],
  ['that alias belongs only to the main container', { ...oneOfTwo, ...fluentBit }, [mapped], 'shop-web-81'],
  [
    'that alias is omitted if a label of the container has the family',
    labelled({ SERVICE_81_ALIAS: 'shop' }, oneOfTwo),
    [],
    'shop-81 shop',
  ],
  ['that alias is omitted for two declared ports', labelled({ SERVICE_PORT: '80,81' }, exposed), [], 'shop-80 shop-81'],
  [
    'the alias of the family is refused if its ID would be too long',
    labelled({ SERVICE_ID: 'x'.repeat(serviceIdLengthMax) }),
    [exposed],
    'shop-web',
  ],
  ['a refused service has no alias', labelled({ SERVICE_ID: 'consul' }), [exposed], ''],
  [
    'a label that repeats the alias of the family gives one service',
    labelled({ SERVICE_80_ALIAS: 'shop-80' }, twoMapped),
    [exposed],
    'shop-web-80 shop-80 shop-web-81 shop-81',
  ],
  [
    'a container without a name in the task has the family',
    labelled({ 'com.amazonaws.ecs.container-name': '' }),
    [mapped],
    'shop',
  ],
  [
    'the alias of one port of another container prevents the alias of the family',
    mapped,
    [labelled({ SERVICE_NAME: 'a', SERVICE_81_ALIAS: 'shop' }, twoMapped)],
    'shop-web',
  ],
  [
    'the family is not taken by a container whose only port is ignored',
    mapped,
    [labelled({ ...family, SERVICE_80_IGNORE: 'yes' })],
    'shop',
  ],
  [
    'the mappings of another container take precedence over its SERVICE_PORT',
    mapped,
    [labelled({ ...family, SERVICE_PORT: '80' }, twoMapped)],
    'shop-web shop',
  ],
  [
    'with when-needed, the family is not taken by two registered ports',
    mapped,
    [labelled(family, twoMapped)],
    'shop-web shop',
    { naming: 'when-needed' },
  ],
  ['an empty SERVICE_NAME is no name', mapped, [labelled({ SERVICE_NAME: '' }, exposed)], 'shop-web shop'],
  ['an empty SERVICE_PORT declares no port', mapped, [labelled({ SERVICE_PORT: '' }, {})], 'shop'],
  [
    'an empty SERVICE_PORT does not make a container the main one',
    labelled({ SERVICE_PORT: '80' }, exposed),
    [labelled({ SERVICE_PORT: '' }, exposed)],
    'shop-web shop',
  ],
  ['an exposed port counts with -internal', mapped, [{ expose: ['80'] }], 'shop-web shop', { internal: true }],
  [
    'an exposed TCP port does not make a container with a UDP mapping the main one',
    mapped,
    [{ expose: ['80'], publish: { '53/udp': ['53'] } }],
    'shop-web shop',
  ],
  [
    'Fluent Bit with a mapping has the family if the other containers have names',
    { ...mapped, ...fluentBit },
    [labelled({ SERVICE_NAME: 'a' })],
    'shop',
  ],
  [
    'the alias without a suffix belongs only to the mapped protocol',
    { ...oneOfTwo, expose: ['81/udp'], labels: { SERVICE_81_TAGS: 'a' } },
    [],
    'shop-81 shop shop-81',
  ],
  [
    'the family may be taken by any of the other containers',
    mapped,
    [labelled({ SERVICE_NAME: 'a' }), labelled(family)],
    'shop-web',
  ],
  ['it may be taken by several containers', mapped, [labelled(family), labelled(family)], 'shop-web'],
  [
    'a name with a suffix needs a qualifier beside several unnamed containers',
    twoMapped,
    [labelled(family), exposed, exposed],
    'shop-web-80 shop-web-81',
  ],
  [
    'Fluent Bit is a log router beside several unnamed containers',
    { ...mapped, ...fluentBit },
    [exposed, exposed],
    'shop-web',
  ],
  [
    'a container with several UDP mappings is not the main one',
    mapped,
    [{ publish: { '53/udp': ['53'], '54/udp': ['54'] } }],
    'shop-web shop',
  ],
  [
    'a container with a TCP mapping after a UDP mapping can be the main one',
    mapped,
    [{ publish: { '53/udp': ['53'], '80/tcp': ['80'] } }],
    'shop-web',
  ],
  [
    'two containers with mappings prevent the alias for a third that declares a port',
    labelled({ SERVICE_PORT: '80' }, exposed),
    [mapped, mapped],
    'shop-web',
  ],
  [
    'the alias without a suffix is omitted for two mappings, although SERVICE_PORT names one',
    labelled({ SERVICE_PORT: '80' }, twoMapped),
    [],
    'shop-80 shop-81',
  ],
  [
    'a container with SERVICE_REGISTER=false does not count',
    mapped,
    [labelled({ SERVICE_REGISTER: 'false' }, {})],
    'shop',
  ],
  [
    'with -explicit, a container with two mappings and SERVICE_PORT does not count',
    labelled({ SERVICE_PORT: '80' }, exposed),
    [labelled({ SERVICE_PORT: '80' }, twoMapped)],
    'shop',
    { explicit: true },
  ],
  [
    'the family is taken by the name of the only port of another container',
    mapped,
    [labelled({ SERVICE_80_NAME: 'shop' })],
    'shop-web',
  ],
  [
    'an empty SERVICE_PORT does not hide the exposed port that has the family',
    mapped,
    [labelled({ SERVICE_PORT: '', SERVICE_80_NAME: 'shop' }, exposed)],
    'shop-web',
  ],
])('%s', (_title, own, others, names, options) => {
  const mapping = mapWeb(own, others, options);
  expect(namesOf(mapping).join(' ')).toBe(names);
  expect(mapping.skipped.map(({ reason }) => reason).join()).not.toContain('two services');
});

test.each<[string, ContainerSpec, ContainerSpec[]]>([
  ['it is a log router', { ...mapped, ...fluentBit }, [exposed]],
  [
    "a label gives the family's name to the container app1",
    mapped,
    [labelled({ SERVICE_NAME: 'a' }), labelled(family)],
  ],
  ['several containers of the task register without SERVICE_NAME', mapped, [exposed]],
])('the name includes the container because %s', (reason, own, others) => {
  expect(explanationOf(mapWeb(own, others), 'name')).toEqual([
    'shop-web',
    `ECS family and container name, because ${reason}`,
    'label SERVICE_NAME=shop-web',
  ]);
});

test.each([
  [
    [mapped],
    [
      'no container of this task is named "shop", because several have ports (Web, app0); set SERVICE_ALIAS=shop in the dockerLabels of the main one',
    ],
  ],
  [[exposed], []],
])('a task without a main container causes a warning (%#)', (others, warnings) => {
  expect(mapWeb(mapped, others).warnings).toEqual(warnings);
});

test.each([
  [1, 0],
  [2, 1],
])('beside %i unnamed containers, one that only a Traefik label registers has %i warnings', (count, warnings) => {
  const own = { mode: 'host', labels: { 'traefik.http.services.s.loadbalancer.server.port': '80' } };
  const others = [exposed, exposed].slice(0, count);
  const mapping = mapWeb(own, others, { tagsFromLabels: ['traefik.'] });
  expect([namesOf(mapping), mapping.warnings.length]).toEqual([['shop-web'], warnings]);
});

test('the aliases of the family are explained, and only the one with a suffix has a base name', () => {
  const mapping = mapWeb(labelled({ SERVICE_TAGS: 'a,traefik.enable=false' }, oneOfTwo), [exposed]);
  expect(
    mapping.services.map(({ id, port, definition }) => [id, port, definition.meta!['portolan-base-name']]),
  ).toEqual([
    ['reghost:Web:81', '81/tcp', 'shop-web'],
    ['reghost:Web:81:shop-81', '81/tcp#shop-81', 'shop'],
    ['reghost:Web:81:shop', '81/tcp#shop,optional', undefined],
  ]);
  expect(explanationOf(mapping, 'name', 1)![1]).toBe('family of the ECS task definition, whose main container this is');
  expect(explanationOf(mapping, 'tags', 2)).toEqual([
    'traefik.enable=false',
    "this alias lacks its service's tags, so that a selection by tag finds the port only once",
  ]);
});

test("the explanation of the family's alias shows its tags without the Traefik routes", () => {
  const mapping = mapWeb(labelled({ SERVICE_TAGS: 'a,traefik.enable=true' }), [exposed]);
  expect([0, 1].map((index) => explanationOf(mapping, 'tags', index)![0])).toEqual([
    'a,traefik.enable=true',
    'a,traefik.enable=false',
  ]);
});

test("a container without the label of its name in the task has the family, and not Docker's name for it", () => {
  const labels = { ...inEcsTask, 'com.amazonaws.ecs.task-definition-family': 'shop' };
  const siblings = [inspectOf(inTask('app', mapped))];
  const mapping = mapSetup({ ...mapped, labels, facts: { siblings }, options: { nameFrom: ['ecs-family'] } });
  expect(namesOf(mapping)).toEqual(['shop']);
});

test('in an awsvpc task, the only declared port gets the alias without a suffix', () => {
  const mapping = mapSetup({
    ...inTask('web', { expose: ['80', '81'], labels: { SERVICE_PORT: '81' } }),
    owner: awsvpcPause,
    facts: { task: { ipv4: '10.5.0.1' } },
    options: { nameFrom: ['ecs-family'] },
  });
  expect(namesOf(mapping)).toEqual(['shop-81', 'shop']);
});

test('FireLens is recognized by any of its mounts', () => {
  const Mounts = [{ Source: '/var/log' }, { Source: '/var/lib/ecs/data/firelens/1f/config' }];
  const mapping = mapSetup({ ...inTask('logs', mapped), inspect: { Mounts }, options: { nameFrom: ['ecs-family'] } });
  expect(namesOf(mapping)).toEqual(['shop-logs']);
});

test('the mappings of a pause container give suffixes to the names of its container', () => {
  const pause = { ...twoMapped, name: '~internal~ecs~pause-app1', labels: { SERVICE_IGNORE: 'yes' } };
  const app = labelled({ ...family, SERVICE_PORT: '80' }, { mode: 'container:pause', expose: ['80'] });
  expect(namesOf(mapWeb(mapped, [pause, app]))).toEqual(['shop-web', 'shop']);
});
