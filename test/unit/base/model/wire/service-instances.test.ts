// Tests that the decoded instances of a service share equal values, and that this changes none of them.
import { array, assert, constantFrom, dictionary, option, property, record } from 'fast-check';
import { expect, test } from 'vitest';
import { decodeShape, encodeShape } from '../../../../../src/base/codec/index.ts';
import { checkServiceNode, healthCheck, nodeService } from '../../../../../src/base/model/wire/catalog.ts';
import { serviceInstances } from '../../../../../src/base/model/wire/service-instances.ts';
import type { CheckServiceNode, NodeService } from '../../../../../src/base/model/index.ts';
import { encodeMsgpack } from '../../../../helpers/msgpack.ts';

function instanceOf(service: Partial<NodeService>, ServiceTags: readonly string[] | null): CheckServiceNode {
  const Checks = [{ ...healthCheck.zero, ServiceTags }];
  return { ...checkServiceNode.zero, Service: { ...nodeService.zero, ...service }, Checks };
}

const decoded = (instances: readonly CheckServiceNode[]): readonly CheckServiceNode[] =>
  decodeShape(serviceInstances, encodeShape(serviceInstances, instances));

test('instances share equal tags and metadata, default weights and empty settings', () => {
  const instance = instanceOf({ Tags: ['v1'], Meta: { a: 'b' }, Weights: { Passing: 1, Warning: 1 } }, ['v1']);
  const [first, second] = decoded([instance, instance]) as [CheckServiceNode, CheckServiceNode];
  for (const field of ['Tags', 'Meta', 'Weights', 'Proxy', 'Connect'] as const) {
    expect(second.Service[field], field).toBe(first.Service[field]);
  }
  expect(second.Checks[0]!.ServiceTags).toBe(first.Service.Tags);
  expect(second.Checks[0]!.Definition).toBe(first.Checks[0]!.Definition);
});

test('instances with similar values keep their own values', async () => {
  const word = constantFrom('a', 'b');
  const tags = option(array(word, { maxLength: 2 }));
  const service = record({
    Tags: tags,
    Meta: option(dictionary(word, word)),
    Weights: option(record({ Passing: constantFrom(1, 2), Warning: constantFrom(0, 1) })),
    Connect: constantFrom({}, { Native: true }),
    Proxy: constantFrom({}, { Config: {} }, { Upstreams: [] }, { MeshGateway: { Mode: 'local' } }).map((fields) => ({
      ...nodeService.zero.Proxy,
      ...fields,
    })),
  });
  const instance = record({ service, tags }).map((fields) => instanceOf(fields.service, fields.tags));
  await assert(
    property(array(instance), (instances) => {
      expect(decoded(instances)).toEqual(instances);
    }),
  );
});

test('instances without a service are decoded with the zero value', () => {
  const instances = decodeShape(serviceInstances, encodeMsgpack([{}, {}]));
  expect(instances.map(({ Service }) => Service)).toEqual([nodeService.zero, nodeService.zero]);
});
