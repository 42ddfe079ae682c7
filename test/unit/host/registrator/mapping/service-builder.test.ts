import { expect, test } from 'vitest';
import { callMetaKeys } from '../../../../../src/base/model/index.ts';
import {
  serviceIdLengthMax,
  tagsPerServiceMax,
} from '../../../../../src/host/registrator/container/per-container-limits.ts';
import { hostAddress, map } from '../../../../helpers/components/registrator.ts';

type Labels = Record<string, string>;
const mapWeb = (labels: Labels) => map({ publish: { 80: ['8080'] }, labels });

test.each<[string, Labels, number]>([
  ['the name "consul" is reserved', { SERVICE_NAME: 'Consul' }, 0],
  ['the ID "consul" is reserved', { SERVICE_ID: 'Consul' }, 0],
  ['a service ID may have at most', { SERVICE_ID: 'x'.repeat(serviceIdLengthMax), SERVICE_ALIAS: 'www' }, 1],
])('a service is refused with the message: %s', (reason, labels, remaining) => {
  const { services, skipped, warnings } = mapWeb(labels);
  expect(services).toHaveLength(remaining);
  expect(skipped).toMatchObject([{ port: '80/tcp', meant: false }]);
  expect(warnings).toEqual([expect.stringContaining(reason)]);
});

test.each<[Labels, string[]]>([
  [{ SERVICE_81_ID: 'reghost:w1:80' }, ['reghost:w1:80', 'reghost:w1:81']],
  [{ SERVICE_80_ID: 'reghost:w1:81' }, ['reghost:w1:81']],
])('with %j, no two services of a container share an ID', (labels, ids) => {
  expect(map({ publish: { 80: ['8080'], 81: ['8081'] }, labels }).services.map(({ id }) => id)).toEqual(ids);
});

test('a further binding is identified by its port, and by its address unless that is a wildcard', () => {
  const { services } = map(
    { publish: { 80: ['8080', '10.0.0.5:8081', '[::]:8082'] }, labels: { SERVICE_ID: 'a' } },
    { ip: hostAddress },
  );
  expect(services.map(({ id, port }) => `${id} ${port}`)).toEqual([
    'a 80/tcp',
    'a:10.0.0.5:8081 80/tcp@10.0.0.5:8081',
    'a:8082 80/tcp@8082',
  ]);
});

test('SERVICE_ID applies to a service without a port', () => {
  expect(map({ labels: { SERVICE_REGISTER: 'true', SERVICE_ID: 'a' } }).services).toMatchObject([{ id: 'a' }]);
});

test.each<[Labels, object | undefined]>([
  [{ SERVICE_WEIGHTS_PASSING: '65535' }, { Passing: 65_535, Warning: 1 }],
  [{ SERVICE_WEIGHTS_WARNING: '0' }, { Passing: 1, Warning: 0 }],
  [{ SERVICE_WEIGHTS_PASSING: '65536' }, undefined],
  [{ SERVICE_WEIGHTS_PASSING: '1.5' }, undefined],
  [{ SERVICE_WEIGHTS_PASSING: '0' }, undefined],
])('the labels %j give the weights %j', (labels, weights) => {
  expect(mapWeb(labels).services[0]!.definition.weights).toEqual(weights);
});

test.each([
  ['true', [true, 'true', 'true']],
  ['false', [undefined, undefined, undefined]],
])('boolean labels with the value %s give %j', (value, expected) => {
  const labels = { SERVICE_ENABLE_TAG_OVERRIDE: value, SERVICE_SHARED_NAME: value, SERVICE_SEPARATE_VOLUMES: value };
  const { enableTagOverride, meta } = mapWeb(labels).services[0]!.definition;
  expect([enableTagOverride, meta?.[callMetaKeys.sharedName], meta?.[callMetaKeys.separateVolumes]]).toEqual(expected);
});

test('a service records which of its values come only from labels', () => {
  expect(mapWeb({ SERVICE_IP: hostAddress, SERVICE_ALIAS: 'www' }).services).toMatchObject([
    { hasOwnAddress: true, hasOwnPort: true, nameFromImage: 'one' },
    { nameFromImage: undefined },
  ]);
  expect(mapWeb({ SERVICE_IP: '10.9.0.5', SERVICE_NAME: 'a' }).services).toMatchObject([
    { hasOwnAddress: false, nameFromImage: undefined },
  ]);
  expect(map({ labels: { SERVICE_IP: '10.9.0.5', SERVICE_PORT: '80' } }).services).toMatchObject([
    { hasOwnAddress: false, hasOwnPort: false },
  ]);
  expect(map({ mode: 'host', expose: ['80'] }).services).toMatchObject([{ hasOwnPort: true }]);
});

test.each([0, 1])('%i tags above the limit are dropped, with as many warnings', (excess) => {
  const { services, warnings } = mapWeb({
    SERVICE_TAGS: Array.from({ length: tagsPerServiceMax + excess }, (_, n) => n).join(','),
  });
  expect([services[0]!.definition.tags!.length, warnings.length]).toEqual([tagsPerServiceMax, excess]);
});

test('a metadata key may have 128 characters, and a value is not cut inside a character', () => {
  const key = 'x'.repeat(128);
  expect(mapWeb({ [`SERVICE_${key}`]: '€'.repeat(171) }).services[0]!.definition.meta![key]).toBe('€'.repeat(170));
});
