// Tests the ACL checks of transaction operations that only RPC clients can send: intention operations and proxy
// registrations. The HTTP API has no intention operations, and it drops the `Kind` that marks a service as a proxy.
import { expect, test } from 'vitest';
import { emptyPolicy, emptyService, emptyToken, type TxnOp } from '../../../../../src/base/model/index.ts';
import { singleServer } from '../../../../helpers/sim/single-server.ts';

const masterToken = '5ec2e7a0-0000-4000-8000-00000000dead';
const denied = { Results: null, Errors: [{ OpIndex: 0, What: 'Permission denied' }] };

async function start() {
  const { server, call } = singleServer({
    acl: { enabled: true, defaultPolicy: 'deny', keyListPolicy: false, masterToken },
  });
  await server.start();
  await call('Catalog.Register', { Token: masterToken, Node: 'n1', Address: '192.0.2.1' });
  const Policy = { ...emptyPolicy, Name: 'web', Rules: 'service_prefix "web" { policy = "write" }' };
  const { ID } = await call('ACL.PolicySet', { Token: masterToken, Policy });
  const ACLToken = { ...emptyToken, Policies: [{ ID, Name: '' }] };
  const { SecretID } = await call('ACL.TokenSet', { Token: masterToken, Create: true, ACLToken });
  return { call, Token: SecretID };
}

test('registering a proxy in a transaction needs write access to its destination service', async () => {
  const { call, Token } = await start();
  const proxyOf = (DestinationServiceName: string): TxnOp => {
    const Proxy = { ...emptyService.Proxy, DestinationServiceName };
    const Service = { ...emptyService, Kind: 'connect-proxy', Service: 'web-proxy', Port: 1, Proxy };
    return { Service: { Verb: 'set', Node: 'n1', Service } };
  };
  expect(await call('Txn.Apply', { Token, Ops: [proxyOf('db')] })).toEqual(denied);
  expect(await call('Txn.Apply', { Token, Ops: [proxyOf('web')] })).toMatchObject({ Errors: null });
});

test('an unauthorized intention write is denied in a transaction, and Txn.Read rejects the write even with the master token', async () => {
  const { call, Token } = await start();
  const Intention = { ID: masterToken, SourceName: 'web', DestinationName: 'db', Action: 'allow' };
  const Ops: TxnOp[] = [{ Intention: { Datacenter: 'dc1', Op: 'create', Intention } }];
  expect(await call('Txn.Apply', { Token, Ops })).toEqual(denied);
  expect(await call('Txn.Read', { Token, Ops })).toMatchObject(denied);
  await expect(call('Txn.Read', { Token: masterToken, Ops })).rejects.toThrow('send writes to Txn.Apply');
  expect((await call('Intention.List', { Token: masterToken })).Intentions).toEqual([]);
});
