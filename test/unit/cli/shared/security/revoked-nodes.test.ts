import { expect, test } from 'vitest';
import { RevokedNodes } from '../../../../../src/cli/shared/security/revoked-nodes.ts';

function nodesWith({ tokens = [] as object[], Services = {} as object, Meta = {} as object, roles = [] as object[] }) {
  const bodies: Record<string, unknown> = {
    '/v1/acl/tokens': tokens,
    '/v1/acl/roles': roles,
    '/v1/catalog/node/web-1': { Node: { Node: 'web-1', Meta }, Services },
  };
  const writes: unknown[] = [];
  const agent = {
    json: async (_: string, path: string, { query }: { query: object }) => {
      expect(query).toEqual({ consistent: true });
      return bodies[path];
    },
    ok: async (method: string, path: string, { body = '{}' }) => writes.push([`${method} ${path}`, JSON.parse(body)]),
  };
  return { nodes: new RevokedNodes(agent as never, 'dc1', {}), writes };
}

test('a revocation marks the node before it removes the services, so that they cannot return', async () => {
  const { nodes, writes } = nodesWith({ Services: { api: { ID: 'api' } }, Meta: { rack: 'a' } });
  expect(await nodes.add('web-1')).toBe(1);
  expect(writes).toMatchObject([
    ['PUT /v1/acl/role', { Name: 'portolan-revoked-dc1-web-1' }],
    ['PUT /v1/catalog/register', { NodeMeta: { rack: 'a', 'portolan-revoked': 'true' } }],
    ['PUT /v1/catalog/deregister', { Node: 'web-1', ServiceID: 'api' }],
  ]);
});

test("an invitation ends only that host's revocation", async () => {
  const roles = ['web-10', 'web-1'].map((ID) => ({ ID, Name: `portolan-revoked-dc1-${ID}` }));
  const { nodes, writes } = nodesWith({ roles, Meta: { rack: 'a', 'portolan-revoked': 'true' } });
  await nodes.remove('web-1');
  expect(writes).toEqual([
    ['DELETE /v1/acl/role/web-1', {}],
    ['PUT /v1/catalog/register', { Node: 'web-1', NodeMeta: { rack: 'a' } }],
  ]);
});

test.each([
  ['another secret', { tokens: [{ NodeIdentities: [{ NodeName: 'web-1', Datacenter: 'dc1' }] }] }, true],
  ['a server', { Services: { consul: {} } }, true],
  [
    'only a host in another datacenter',
    { tokens: [{ NodeIdentities: [{ NodeName: 'web-1', Datacenter: 'dc2' }] }] },
    false,
  ],
])('it is recognized whether a name is in use if %s has it', async (_, cluster, isInUse) => {
  expect(await nodesWith(cluster).nodes.isInUse('web-1')).toBe(isInUse);
});
