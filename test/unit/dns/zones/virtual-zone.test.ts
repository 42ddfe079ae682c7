import { expect, test } from 'vitest';
import { downgrade, restoredCheckPrefix } from '../../../../src/base/model/index.ts';
import { defaultDnsOptions, endpointsOf } from '../../../../src/dns/index.ts';
import { FakeCatalog } from '../fake-catalog.ts';

test.each([
  [false, ['passing', 'warning']],
  [true, ['passing']],
])('with only_passing = %s, a virtual address uses the instances that are %j', async (onlyPassing, expected) => {
  const catalog = new FakeCatalog();
  for (const Status of ['passing', 'warning', 'critical'] as const) {
    catalog.register({
      Node: Status,
      Address: '10.0.0.1',
      Service: { Service: 'db' },
      Check: { CheckID: 'c', Status },
    });
  }
  const { Nodes } = await catalog.call('Health.ServiceNodes', { Datacenter: 'dc1', ServiceName: 'db' });
  const options = { ...defaultDnsOptions, nodeName: 'n', datacenter: 'dc1', onlyPassing };
  const healthy = endpointsOf(Nodes, 'dc1', options).filter(({ health }) => health === 'healthy');
  expect(healthy.map(({ instance }) => instance.Node.Node)).toEqual(expected);
});

test('a downgraded check of a restored instance changes neither its health nor its weight', async () => {
  const catalog = new FakeCatalog();
  const Service = { Service: 'db', Weights: { Passing: 5, Warning: 1 } };
  const passing = { CheckID: 'c', Status: 'passing', Output: '' } as const;
  for (const Check of [downgrade(passing), { CheckID: `${restoredCheckPrefix}db`, Status: 'critical' } as const])
    catalog.register({ Node: 'a', Address: '10.0.0.1', Service, Check });
  const { Nodes } = await catalog.call('Health.ServiceNodes', { Datacenter: 'dc1', ServiceName: 'db' });
  const options = { ...defaultDnsOptions, nodeName: 'n', datacenter: 'dc1', onlyPassing: true };
  expect(endpointsOf(Nodes, 'dc1', options)).toMatchObject([{ health: 'agent-failed', weight: 5 }]);
});

test.each([
  ['dc1', '10.0.0.1'],
  ['dc2', '198.51.100.1'],
])('with translate_wan_addrs, an agent in %s calls an instance in dc1 at %s', async (datacenter, expected) => {
  const catalog = new FakeCatalog();
  catalog.register({
    Node: 'a',
    Address: '10.0.0.1',
    TaggedAddresses: { wan: '198.51.100.1' },
    Service: { Service: 'db' },
  });
  const { Nodes } = await catalog.call('Health.ServiceNodes', { Datacenter: 'dc1', ServiceName: 'db' });
  const options = { ...defaultDnsOptions, nodeName: 'n', datacenter, translateWanAddrs: true };
  expect(endpointsOf(Nodes, 'dc1', options).map(({ address }) => address)).toEqual([expected]);
});
