// Tests the ACL filter of `/v1/agent/virtual-addresses`.
import { afterEach, expect, test } from 'vitest';
import type { AgentAcl } from '../../../../src/http/index.ts';
import { start, stopAll } from '../harness.ts';

afterEach(stopAll);

const addresses = ['db', 'web'].map((service) => ({ service, instances: [{ node: 'a' }, { node: 'b' }] }));

test.each([
  { rights: [], visible: [] },
  { rights: ['node:read a', 'node:read b'], visible: [] },
  { rights: ['service:read db'], visible: [{ service: 'db', instances: [] }] },
  { rights: ['service:read web', 'node:read b'], visible: [{ service: 'web', instances: [{ node: 'b' }] }] },
  { rights: ['service:read db', 'service:read web', 'node:read a', 'node:read b'], visible: addresses },
])('a token with $rights sees only the services and nodes that it may read', async ({ rights, visible }) => {
  const may = (permission: string, name: string) => rights.includes(`${permission} ${name}`);
  const acl = {
    enabled: true,
    defaultToken: () => '',
    resolve: async () => ({ may }),
  } as unknown as AgentAcl;
  const { get } = await start(
    {},
    {},
    { virtualAddresses: { hasPrivatePorts: true, status: async () => addresses as never }, acl },
  );
  expect(JSON.parse((await get('/v1/agent/virtual-addresses')).body)).toEqual({
    enabled: true,
    hasPrivatePorts: true,
    addresses: visible,
  });
});
