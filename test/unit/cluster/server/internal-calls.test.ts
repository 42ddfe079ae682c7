import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { beforeEach, describe, expect, test } from 'vitest';
import { makeCertificateRequest } from '../../../../src/base/codec/index.ts';
import { anonymousTokenSecret, emptyPolicy, emptyToken } from '../../../../src/base/model/index.ts';
import type { AnyCallName, AnyCallReply } from '../../../../src/cluster/rpc/server-methods.ts';
import { insecureMethods } from '../../../../src/cluster/rpc/server-methods.ts';
import { type SingleServer, singleServer } from '../../../helpers/sim/single-server.ts';

const context = { remote: { address: '192.0.2.1', port: 1 }, signal: new AbortController().signal };
const master = '11111111-2222-4333-8444-555555555555';
const acl = { enabled: true, defaultPolicy: 'deny', keyListPolicy: false, masterToken: master } as const;

/** Makes a call through the handlers of the RPC port. */
async function rpc<M extends AnyCallName>(
  { server }: SingleServer,
  method: M,
  request: object,
): Promise<AnyCallReply<M>> {
  const { handler, insecureHandler } = server.rpc;
  const serve = method in insecureMethods ? insecureHandler : handler;
  return (await serve(method, { Datacenter: 'dc1', ...request }, context)) as AnyCallReply<M>;
}

describe('a standalone server', () => {
  let single: SingleServer;
  beforeEach(async () => {
    single = singleServer();
    await single.server.start();
  });

  test('a standalone server returns its Raft statistics', async () => {
    expect(await single.server.rpc.handler('Status.RaftStats', null, context)).toEqual({
      LastContact: '0',
      LastTerm: 2,
      LastIndex: single.store.lastIndex,
      ID: single.store.nodes().result[0]!.ID,
      Address: await single.call('Status.Leader', {}),
      Leaving: false,
    });
  });

  test('a standalone server lists its services', async () => {
    expect(await rpc(single, 'Catalog.ServiceList', {})).toMatchObject({ Services: [{ Name: 'consul' }] });
  });

  test('a standalone server also serves the public API’s methods on the RPC port', async () => {
    expect(await rpc(single, 'Status.Leader', {})).toBe('127.0.0.1:8300');
  });

  test.each([
    ['ACL.PolicyResolve', { PolicyIDs: [] }, 'ACL support disabled'],
    ['ACL.Bootstrap', {}, 'ACL support disabled'],
    ['AutoEncrypt.Sign', { CSR: '' }, 'AutoEncrypt.AllowTLS must be enabled in order to use this endpoint'],
    ['AutoConfig.InitialConfiguration', {}, 'Auto Config is disabled'],
    ['ConnectCA.SignIntermediate', { CSR: '' }, 'Connect must be enabled in order to use this endpoint'],
    ['Catalog.ServiceList', { Datacenter: '' }, 'No path to datacenter'],
    ['AutoEncrypt.Sign', { Datacenter: 'dc2', CSR: '' }, 'No path to datacenter'],
  ] as const)('a standalone server rejects %s %j', async (method, request, message) => {
    await expect(rpc(single, method, request)).rejects.toThrow(message);
  });
});

describe('token resolution for agents', () => {
  let single: SingleServer;
  let policyId: string;
  let otherId: string;
  let roleId: string;
  let token: { readonly AccessorID: string; readonly SecretID: string };
  const policy = async (Name: string, Rules: string): Promise<string> =>
    (await rpc(single, 'ACL.PolicySet', { Token: master, Policy: { ...emptyPolicy, Name, Rules } })).ID;

  beforeEach(async () => {
    single = singleServer({ acl });
    await single.server.start();
    policyId = await policy('web', 'service "web" { policy = "read" }');
    otherId = await policy('other', 'key_prefix "" { policy = "read" }');
    const inRole = await policy('in-role', 'node_prefix "" { policy = "read" }');
    const Role = {
      ID: '',
      Name: 'role',
      Description: '',
      Policies: [{ ID: inRole, Name: '' }],
      ServiceIdentities: null,
      NodeIdentities: null,
    };
    roleId = (await rpc(single, 'ACL.RoleSet', { Token: master, Role })).ID;
    token = await rpc(single, 'ACL.TokenSet', {
      Token: master,
      Create: true,
      ACLToken: { ...emptyToken, Policies: [{ ID: policyId, Name: '' }], Roles: [{ ID: roleId, Name: '' }] },
    });
  });

  test('a token can fetch only the policies and roles that are linked to it', async () => {
    const Token = token.SecretID;
    const own = await rpc(single, 'ACL.PolicyResolve', { Token, PolicyIDs: [policyId, otherId] });
    expect(own.Policies.map(({ Name }) => Name)).toEqual(['web']);
    expect(own.Index).toBe(0);
    const roles = await rpc(single, 'ACL.RoleResolve', { Token, RoleIDs: [roleId, otherId] });
    expect(roles.Roles.map(({ Name }) => Name)).toEqual(['role']);
    const inRole = roles.Roles[0]!.Policies!.map(({ ID }) => ID);
    const resolved = await rpc(single, 'ACL.PolicyResolve', { Token, PolicyIDs: inRole });
    expect(resolved.Policies.map(({ Name }) => Name)).toEqual(['in-role']);
  });

  test('a legacy token whose type was changed to management resolves the global-management policy', async () => {
    const ACL = { ID: 'legacy', Name: '', Rules: '', CreateIndex: 0, ModifyIndex: 0 };
    for (const Type of ['client', 'management']) {
      await rpc(single, 'ACL.Apply', { Token: master, Op: 'set', ACL: { ...ACL, Type } });
    }
    const PolicyIDs = ['00000000-0000-0000-0000-000000000001'];
    const { Policies } = await rpc(single, 'ACL.PolicyResolve', { Token: 'legacy', PolicyIDs });
    expect(Policies.map(({ Name }) => Name)).toEqual(['global-management']);
  });

  test('the anonymous token resolves no policies, and an unknown token is rejected', async () => {
    expect(await rpc(single, 'ACL.PolicyResolve', { PolicyIDs: [policyId] })).toMatchObject({ Policies: [] });
    await expect(rpc(single, 'ACL.PolicyResolve', { Token: 'unknown', PolicyIDs: [] })).rejects.toThrow(
      'ACL not found',
    );
  });

  test('batch reads return the requested tokens, policies and roles, and require acl:read', async () => {
    const AccessorIDs = [token.AccessorID, '99999999-0000-4000-8000-000000000000'];
    const all = await rpc(single, 'ACL.TokenBatchRead', { Token: master, AccessorIDs });
    expect(all).toMatchObject({ Tokens: [{ SecretID: token.SecretID }], Redacted: false, Removed: true });
    const PolicyIDs = [policyId, otherId, policyId, token.AccessorID];
    const policies = await rpc(single, 'ACL.PolicyBatchRead', { Token: master, PolicyIDs });
    expect(policies.Policies.map(({ Name }) => Name)).toEqual(['web', 'other']);
    const roles = await rpc(single, 'ACL.RoleBatchRead', { Token: master, RoleIDs: [roleId] });
    expect(roles.Roles.map(({ Name }) => Name)).toEqual(['role']);
    for (const method of ['ACL.TokenBatchRead', 'ACL.PolicyBatchRead', 'ACL.RoleBatchRead'] as const) {
      const request = { Token: token.SecretID, AccessorIDs: [], PolicyIDs: [], RoleIDs: [] };
      await expect(rpc(single, method, request)).rejects.toThrow('Permission denied');
    }
  });

  test('batch reads redact secrets without acl:write', async () => {
    const readerPolicy = await policy('reader', 'acl = "read"');
    const reader = await rpc(single, 'ACL.TokenSet', {
      Token: master,
      Create: true,
      ACLToken: { ...emptyToken, Policies: [{ ID: readerPolicy, Name: '' }] },
    });
    const AccessorIDs = [token.AccessorID];
    const { Tokens, Redacted } = await rpc(single, 'ACL.TokenBatchRead', { Token: reader.SecretID, AccessorIDs });
    expect(Redacted).toBe(true);
    expect(Tokens[0]?.SecretID).toBe('<hidden>');
  });

  test('the service list contains only readable services', async () => {
    await rpc(single, 'Catalog.Register', {
      Token: master,
      Node: 'n',
      Address: '192.0.2.1',
      Service: { Service: 'web', Port: 80 },
    });
    const names = async (Token: string) =>
      (await rpc(single, 'Catalog.ServiceList', { Token })).Services.map(({ Name }) => Name);
    expect(await names(master)).toEqual(['consul', 'web']);
    expect(await names(token.SecretID)).toEqual(['web']);
    expect(await names('')).toEqual([]);
    expect(await names(anonymousTokenSecret)).toEqual([]);
  });

  test('the legacy bootstrap works only once', async () => {
    await expect(rpc(single, 'ACL.Bootstrap', {})).rejects.toThrow(/^ACL bootstrap no longer allowed/);
    single = singleServer({ acl: { ...acl, masterToken: '' } });
    await single.server.start();
    const first = await rpc(single, 'ACL.Bootstrap', {});
    expect(first).toMatchObject({ Name: 'Bootstrap Token', Type: 'management' });
    expect(await rpc(single, 'ACL.PolicyBatchRead', { Token: first.ID, PolicyIDs: [] })).toMatchObject({
      Policies: [],
    });
    await expect(rpc(single, 'ACL.Bootstrap', {})).rejects.toThrow(/^ACL bootstrap no longer allowed/);
  });
});

describe('certificates', () => {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const request = (uri: string) => makeCertificateRequest(privateKey, 'x', { uri });
  let single: SingleServer;
  let trustDomain: string;

  beforeEach(async () => {
    single = singleServer({
      connectEnabled: true,
      autoEncrypt: { manualCaRoots: () => ['PEM'], verifyServerHostname: true },
    });
    await single.server.start();
    trustDomain = (await single.call('ConnectCA.Roots', {})).TrustDomain;
  });

  test('a client agent receives its first certificate without knowing the trust domain', async () => {
    const CSR = await request('spiffe://unknown/agent/client/dc/dc1/id/n1');
    const reply = await rpc(single, 'AutoEncrypt.Sign', { CSR });
    const uri = `spiffe://${trustDomain}/agent/client/dc/dc1/id/n1`;
    expect(reply).toMatchObject({
      IssuedCert: { Agent: 'n1', AgentURI: uri, Service: '' },
      ConnectCARoots: { TrustDomain: trustDomain },
      ManualCARoots: ['PEM'],
      GossipKey: '',
      VerifyServerHostname: true,
    });
    const certificate = new X509Certificate(reply.IssuedCert.CertPEM);
    expect(certificate.subjectAltName).toBe(`URI:${uri}`);
    expect(certificate.checkIssued(new X509Certificate(reply.ConnectCARoots.Roots[0]!.RootCert))).toBe(true);
  });

  test('a client agent renews its certificate with ConnectCA.Sign', async () => {
    const CSR = await request(`spiffe://${trustDomain}/agent/client/dc/dc1/id/n1`);
    expect(await rpc(single, 'ConnectCA.Sign', { CSR })).toMatchObject({ Agent: 'n1' });
  });

  test.each([
    ['ns/default/dc/dc1/svc/web', 'SPIFFE ID in CSR must be an agent ID'],
    ['agent/client/dc/dc2/id/n1', 'from a different datacenter: dc2'],
  ])('AutoEncrypt.Sign rejects %s', async (path, message) => {
    const CSR = await request(`spiffe://${trustDomain}/${path}`);
    await expect(rpc(single, 'AutoEncrypt.Sign', { CSR })).rejects.toThrow(message);
  });

  test('another datacenter receives an intermediate signed by the root', async () => {
    const pem = await rpc(single, 'ConnectCA.SignIntermediate', { CSR: await request(`spiffe://${trustDomain}`) });
    const certificate = new X509Certificate(pem);
    const { Roots } = await single.call('ConnectCA.Roots', {});
    expect(certificate.ca).toBe(true);
    expect(certificate.verify(new X509Certificate(Roots[0]!.RootCert).publicKey)).toBe(true);
    await expect(
      rpc(single, 'ConnectCA.SignIntermediate', { CSR: await request('spiffe://other.consul') }),
    ).rejects.toThrow('from a different trust domain: other.consul');
  });
});
