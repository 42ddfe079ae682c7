import { expect, test } from 'vitest';
import { withDatacenterCheck } from '../../../../src/cluster/server/datacenter-check.ts';

const rejected = 'No path to datacenter';

test.each([
  ['KVS.Get', { Datacenter: 'dc1' }, 'served'],
  ['KVS.Get', { Datacenter: 'dc2' }, rejected],
  ['KVS.Get', { Datacenter: '' }, rejected],
  ['Status.Leader', {}, 'served'],
  ['Status.Peers', { Datacenter: '' }, 'served'],
  ['Status.Peers', { Datacenter: 'dc2' }, rejected],
  ['Catalog.ListDatacenters', {}, 'served'],
  ['Internal.KeyringOperation', { Datacenter: 'dc2' }, 'served'],
  ['FederationState.Get', { Datacenter: 'dc2', TargetDatacenter: 'dc1' }, 'served'],
  ['FederationState.Get', { Datacenter: 'dc1', TargetDatacenter: 'dc2' }, rejected],
])('in dc1, the call %s with %j results in "%s"', async (method, request, expected) => {
  const serve: (request: object) => Promise<string> = () => Promise.resolve('served');
  const handlers = withDatacenterCheck({ [method]: serve }, 'dc1');
  expect(await handlers[method]!(request).catch((error: Error) => error.message)).toBe(expected);
});
