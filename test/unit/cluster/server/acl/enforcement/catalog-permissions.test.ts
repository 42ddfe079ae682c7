// A change to the catalog needs permission for every object that it creates, replaces, removes or refers to.
import { describe, expect, test } from 'vitest';
import { missingPermission, type RegistrationView } from '../../../../../../src/cluster/server/acl/index.ts';
import { allExcept, callWith, expectNeeds, isAllowed, only, serviceOf } from './guarded-call.ts';
import { n1, store } from './stored-objects.ts';

type Row = readonly [title: string, permissions: readonly string[], request: object];

const [node, web, db, api] = ['node:write n1', 'service:write web', 'service:write db', 'service:write api'];
const proxyOf = (Proxy: object) => serviceOf('api', 'api', { Kind: 'connect-proxy', Proxy });

const serviceWrites: readonly Row[] = [
  ['a new service', [api], serviceOf('api')],
  ['a service with the ID of another service', [api, db], serviceOf('api', 'db-1')],
  ['a service with the ID of another service in upper case', [api, db], serviceOf('api', 'DB-1')],
  ['a service whose default ID is that of another service', ['service:write db-1', db], serviceOf('db-1', '')],
  ['a proxy', [api, web], proxyOf({ DestinationServiceName: 'web' })],
  [
    'a proxy for the ID of another service',
    [api, web, db],
    proxyOf({ DestinationServiceName: 'web', DestinationServiceID: 'db-1' }),
  ],
];

const ofWeb = (CheckID: string) => ({ CheckID, ServiceID: 'web-1' });
const checkWrites: readonly Row[] = [
  ['a node check', [node], { CheckID: 'new' }],
  ['a service check', [web], ofWeb('new')],
  ['a service check that names another service', [web], { ...ofWeb('new'), ServiceName: 'db' }],
  ['a node check that is listed under a service name', [node, db], { CheckID: 'new', ServiceName: 'db' }],
  ['a check with the ID of a check of another service', [web, db], ofWeb('db-check')],
  ['a check whose default ID is that of a check of another service', [web, db], { ...ofWeb(''), Name: 'db-check' }],
  ['a service check with the ID of a node check', [web, node], ofWeb('disk')],
  ['a service check with the ID of the gossip check', [web, node], ofWeb('SerfHealth')],
  ['a service check with the ID of node maintenance', [web, node], ofWeb('_node_maintenance')],
  ['a check with the maintenance ID of another service', [web, db], ofWeb('_service_maintenance:db-1')],
];

describe('Catalog.Register', () => {
  const call = (fields: object) => ({ store, method: 'Catalog.Register', request: { ...n1, ...fields } }) as const;

  test.each<Row>([
    ['an unchanged node', [], {}],
    ['a new node', ['node:write n2'], { Node: 'n2', ID: '' }],
    ['a new node with SkipNodeUpdate', ['node:write n2'], { Node: 'n2', ID: '', SkipNodeUpdate: true }],
    ['a node with the ID of another node', ['node:write n2', node], { Node: 'n2' }],
    ['a node name in another letter case', ['node:write N1', node], { Node: 'N1' }],
    ['a changed node ID', [node], { ID: '' }],
    ['a changed address', [node], { Address: '192.0.2.2' }],
    ['a changed address with SkipNodeUpdate', [], { Address: '192.0.2.2', SkipNodeUpdate: true }],
    ['a changed datacenter', [node], { Datacenter: 'dc2' }],
    ['a changed tagged address', [node], { TaggedAddresses: { wan: '198.51.100.2' } }],
    ['changed metadata', [node], { NodeMeta: { ...n1.NodeMeta, rack: 'b' } }],
    ['added metadata', [node], { NodeMeta: { ...n1.NodeMeta, row: 'c' } }],
    ['a new service with its check', [api], { Service: serviceOf('api'), Check: { CheckID: 'c', ServiceID: 'api' } }],
    ['a list of checks', [web, node], { Checks: [ofWeb('new'), null, { CheckID: 'other', Node: 'n1' }] }],
    ...serviceWrites.map(([title, permissions, Service]): Row => [title, permissions, { Service }]),
    ...checkWrites.map(([title, permissions, Check]): Row => [title, permissions, { Check }]),
  ])('of %s needs %j', (_, permissions, fields) => expectNeeds(permissions, call(fields)));

  test.each([
    ['another node', { CheckID: 'c', Node: 'n2' }, "doesn't match register request node"],
    ['an unknown service', { CheckID: 'c', ServiceID: 'other' }, "Unknown service 'other'"],
  ])('rejects a check of %s', async (_, Check, message) => {
    await expect(callWith(allExcept(), call({ Service: serviceOf('api'), Check }))).rejects.toThrow(message);
  });
});

describe('Catalog.Deregister', () => {
  const call = (ids: object) => ({ store, method: 'Catalog.Deregister', request: { Node: 'n1', ...ids } }) as const;

  test.each<Row>([
    ['a node', [node], {}],
    ['a service', [node, web], { ServiceID: 'web-1' }],
    ['a service check', [node, web], { CheckID: 'web-check' }],
    ['a node check', [node], { CheckID: 'disk' }],
    ['a service, even if the request also names a check', [node, db], { ServiceID: 'db-1', CheckID: 'web-check' }],
  ])('of %s needs one of %j', async (_, permissions, ids) => {
    for (const permission of permissions) expect(await isAllowed(only(permission), call(ids))).toBe(true);
    expect(await isAllowed(allExcept(...permissions), call(ids))).toBe(false);
  });

  test('of a node in another letter case needs permission for both names', () =>
    expectNeeds(['node:write N1', node], call({ Node: 'N1' })));

  test.each([{ ServiceID: 'other' }, { CheckID: 'other' }])('of the unknown %j fails without node:write', (ids) =>
    expect(callWith(allExcept(node), call(ids))).rejects.toThrow('Unknown'),
  );
});

describe('a transaction', () => {
  const nodeOp = (Verb: string, Node: object) => ({ Node: { Verb, Node } });
  const serviceOp = (Verb: string, Service: object) => ({ Service: { Verb, Node: 'n1', Service } });
  const checkOp = (Verb: string, Check: object) => ({ Check: { Verb, Check: { Node: 'n1', ...Check } } });
  const call = (Ops: object) => ({ store, method: 'Txn.Apply', request: { Ops: [Ops].flat() } }) as const;

  test.each<Row>([
    ['reads', [], [nodeOp('get', n1), serviceOp('get', serviceOf('db')), checkOp('get', { CheckID: 'disk' })]],
    ['renames a node', ['node:write n2', node], nodeOp('set', { Node: 'n2', ID: n1.ID })],
    ['deletes a node', ['node:write n2'], nodeOp('delete', { Node: 'n2', ID: n1.ID })],
    ['deletes a service', [db], serviceOp('delete', serviceOf('web', 'db-1'))],
    ['deletes a service with delete-cas', [db], serviceOp('delete-cas', serviceOf('web', 'db-1'))],
    ['deletes a service that does not exist yet', [api], serviceOp('delete', serviceOf('api'))],
    ['deletes a check', [db], checkOp('delete', ofWeb('db-check'))],
    ['deletes a check that does not exist yet', [web], checkOp('delete', ofWeb('new'))],
    ['sets a check of an unknown service', [node], checkOp('set', { CheckID: 'c', ServiceID: 'other' })],
    [
      'sets a service and then its check',
      [api],
      [serviceOp('set', serviceOf('api')), checkOp('set', { CheckID: 'c', ServiceID: 'API' })],
    ],
    ...serviceWrites.map(([title, permissions, service]): Row => [
      `sets ${title}`,
      permissions,
      serviceOp('set', service),
    ]),
    ...checkWrites.map(([title, permissions, check]): Row => [`sets ${title}`, permissions, checkOp('cas', check)]),
  ])('that %s needs %j', (_, permissions, ops) => expectNeeds(permissions, call(ops)));

  test('reports each denied operation, and a denied one grants nothing to the later ones', async () => {
    const takeOver = serviceOp('set', serviceOf('api', 'db-1'));
    const ops = [nodeOp('get', n1), takeOver, serviceOp('set', serviceOf('api')), takeOver];
    const Errors = [1, 3].map((OpIndex) => ({ OpIndex, What: 'Permission denied' }));
    expect(await callWith(only(api), call(ops))).toEqual({ Results: null, Errors });
  });
});

test('an alias check needs service:read on the service whose results it copies', () => {
  const view: RegistrationView = {
    nodeName: (name) => name,
    nodeNameById: () => undefined,
    serviceNames: (_, id) => (id === '' ? [] : [id]),
    checkServiceIds: () => [],
  };
  const alias = { kind: 'set-check', node: 'n1', checkId: 'c', serviceId: 'web', aliasServiceId: 'db' } as const;
  expect(missingPermission(only(web), view, [alias])).toEqual({ right: 'service:read', name: 'db' });
  expect(missingPermission(only(web, 'service:read db'), view, [alias])).toBeUndefined();
});
