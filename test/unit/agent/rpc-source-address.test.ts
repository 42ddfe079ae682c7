import { expect, test } from 'vitest';
import { rpcSourceAddress } from '../../../src/agent/rpc-source-address.ts';

test.each([
  ['10.0.0.5', '10.0.0.9', 'dc1', '10.0.0.5'],
  ['fd00::5', 'fd00::9', 'dc1', 'fd00::5'],
  ['10.0.0.5', '192.0.2.9', 'dc2', '192.0.2.5'],
  ['0.0.0.0', '10.0.0.9', 'dc1', undefined],
  ['::', 'fd00::9', 'dc1', undefined],
  ['10.0.0.5', 'fd00::9', 'dc1', undefined],
  ['127.0.0.1', '10.0.0.9', 'dc1', undefined],
])('with the bind address %s, a connection to %s in %s comes from %s', (bind, address, datacenter, expected) => {
  const config = { datacenter: 'dc1', addresses: { bind, serfWan: '192.0.2.5' } };
  expect(rpcSourceAddress(config, { address, datacenter })).toBe(expected);
});
