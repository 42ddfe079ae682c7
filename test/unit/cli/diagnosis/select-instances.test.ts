import { expect, test } from 'vitest';
import { selectInstances } from '../../../../src/cli/diagnosis/trace/select-instances.ts';
import type { Instance } from '../../../../src/views/index.ts';

const instance = (name: string, container: string, meta: object) =>
  ({
    Node: { Node: 'h', Address: '10.0.0.11' },
    Service: {
      ID: `${container}:${name}`,
      Service: name,
      Port: 8082,
      Meta: { 'portolan-container': container, ...meta },
    },
    Checks: [],
  }) as unknown as Instance;

const suffixed = { 'portolan-port': '8082/tcp', 'portolan-base-name': 'shop' };
const instances = [
  instance('shop-8082', 'a', suffixed),
  instance('shop', 'a', { 'portolan-port': '8082/tcp#shop,optional' }),
  instance('shop-8082', 'b', suffixed),
];

test.each([
  [undefined, ['a:shop-8082', 'b:shop-8082']],
  [8082, ['a:shop-8082', 'b:shop-8082']],
  [80, ['a:shop']],
])("an ECS task with its family's alias counts once for the port %s", (port, ids) => {
  const selected = selectInstances(
    instances,
    { service: 'shop', tag: '', project: undefined, port, isVirtual: true },
    undefined,
  );
  expect(selected.map((each) => each.instance.Service.ID)).toEqual(ids);
});
