// Tests the names that services get without SERVICE_NAME.
import { assert, constantFrom, oneof, property, string } from 'fast-check';
import { expect, test } from 'vitest';
import { serviceNameDnsProblem } from '../../../../../src/base/model/index.ts';
import { inCompose, mapSetup, namesOf, type Setup, web } from './support.ts';

const inSwarm = { 'com.docker.swarm.service.name': 'stack_api' };
const inFamily = (family: string) => ({ 'com.amazonaws.ecs.task-definition-family': family });
const ofService = (service: string) => ({ ...inCompose, 'com.docker.compose.service': service });
/** Compose writes these labels into the images that it builds. */
const ofBuiltImage = { ...inCompose, 'com.docker.compose.version': '2.40.1' };
const twoPorts = { publish: { 80: ['8080'], 65535: ['8081'] } };
const imageId = '4e16'.repeat(16);
const long = 'x'.repeat(70);

/** Each row has the default name, and the name with `name_from = "image"`. */
test.each<[string, Setup, string, string]>([
  ['a plain container', {}, 'one', 'one'],
  ['Compose', { labels: { ...ofBuiltImage, 'com.docker.compose.oneoff': 'False' } }, 'shop-api', 'one'],
  ['podman-compose', { labels: { ...ofBuiltImage, 'com.docker.compose.container-number': '1' } }, 'shop-api', 'one'],
  ['Swarm', { labels: inSwarm }, 'stack_api', 'one'],
  ['ECS', { labels: inFamily('Orders') }, 'orders', 'one'],
  ['a plain container of an image that Compose has built', { labels: ofBuiltImage }, 'one', 'one'],
  ['a Swarm task of such an image', { labels: { ...ofBuiltImage, ...inSwarm } }, 'stack_api', 'one'],
  ['an ECS task of such an image', { labels: { ...ofBuiltImage, ...inFamily('orders') } }, 'orders', 'one'],
  ['an image with a dot', { image: 'eshop/catalog.api:2' }, 'catalog-api', 'catalog.api'],
  ['a Compose service with a dot', { labels: ofService('laravel.test') }, 'shop-laravel-test', 'one'],
  ['an image without a tag', { image: `sha256:${imageId}` }, '4e164e164e16', 'sha256'],
  ['the same image by its bare ID', { image: imageId }, '4e164e164e16', imageId],
  ['the longest name of DNS', { image: 'x'.repeat(63) }, 'x'.repeat(63), 'x'.repeat(63)],
  // Hosts of different versions must derive the same name, so the digest is fixed.
  ['a longer name', { image: long }, `${'x'.repeat(54)}-c71bd109`, long],
  ['SERVICE_NAME', { labels: { ...inCompose, SERVICE_NAME: 'a.b' } }, 'a.b', 'a.b'],
  ['SERVICE_CLUSTER_PORTS', { labels: { ...ofService('a.b'), SERVICE_CLUSTER_PORTS: '80' } }, 'shop-a.b', 'shop-a.b'],
])('the names of %s', (_title, setup, byDefault, fromImage) => {
  const names = [{}, { nameFrom: ['image'] } as const].map((options) =>
    namesOf(mapSetup({ ...web, ...setup, options })),
  );
  expect(names).toEqual([[byDefault], [fromImage]]);
});

test.each([
  ['compose-project', { ...ofBuiltImage, ...ofService('a.b') }, 'shop-a.b'],
  ['ecs-family', inFamily(long), long],
] as const)('the source %s keeps a name that DNS cannot find', (source, labels, name) => {
  expect(namesOf(mapSetup({ ...web, labels, options: { nameFrom: [source] } }))).toEqual([name]);
});

test('long names with the same beginning stay apart, and the ports of one container share a base name', () => {
  const baseNames = ['a', 'b'].map((end) => {
    const { services } = mapSetup({ ...twoPorts, labels: ofService(`${'x'.repeat(53)}${end}`) });
    return new Set(services.map(({ definition }) => definition.meta!['portolan-base-name']));
  });
  expect(baseNames.map(({ size }) => size)).toEqual([1, 1]);
  expect(baseNames[0]).not.toEqual(baseNames[1]);
});

test('the alias of a long ECS family is the name that a task with one container gets', () => {
  const inTask = (name: string) => ({ ...inFamily(long), 'com.amazonaws.ecs.container-name': name });
  const [alone] = namesOf(mapSetup({ ...web, labels: inTask('web') }));
  const sidecar = { Id: 'b', Config: { Labels: { ...inTask('stats'), SERVICE_PORT: '9100' } } };
  const names = namesOf(mapSetup({ ...web, labels: inTask('web'), facts: { siblings: [sidecar] } }));
  expect(names).toEqual([expect.not.stringMatching(`^${alone}$`), alone]);
  expect(names.map(serviceNameDnsProblem)).toEqual([undefined, undefined]);
});

test('DNS can find every default name', async () => {
  const text = oneof(string({ minLength: 1, maxLength: 90, size: 'max' }), string({ minLength: 1, unit: 'grapheme' }));
  const labelsOf = constantFrom(ofService, inFamily, (name: string) => ({ 'com.docker.swarm.service.name': name }));
  await assert(
    property(text, labelsOf, constantFrom<Setup>(web, twoPorts), (name, labels, ports) => {
      const names = namesOf(mapSetup({ ...ports, labels: labels(name) }));
      expect(names.length).toBeGreaterThan(0);
      expect(names.flatMap((each) => serviceNameDnsProblem(each) ?? [])).toEqual([]);
    }),
    { seed: 1 },
  );
});
