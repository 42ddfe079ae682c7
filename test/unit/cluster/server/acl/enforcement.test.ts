import { generateKeyPairSync, sign } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { byteStringFromUtf8 } from '../../../../../src/base/lib/index.ts';
import {
  type ACLToken,
  emptyAuthMethod,
  emptyBindingRule,
  emptyPolicy,
  emptyToken,
} from '../../../../../src/base/model/index.ts';
import type { ServerOptions } from '../../../../../src/cluster/server/index.ts';
import { recordingLogger } from '../../../../helpers/logger.ts';
import { MemoryFiles } from '../../../../helpers/sim/memory-files.ts';
import { allTokens } from '../all-tokens.ts';
import { singleServer, type SingleServer } from '../../../../helpers/sim/single-server.ts';

const master = '5ec2e7a0-0000-4000-8000-00000000dead';
const aclOn: NonNullable<ServerOptions['acl']> = {
  enabled: true,
  defaultPolicy: 'deny',
  keyListPolicy: false,
  masterToken: master,
};

async function started(acl: Partial<typeof aclOn> = {}): Promise<SingleServer> {
  const single = singleServer({ acl: { ...aclOn, ...acl } });
  await single.server.start();
  return single;
}

/** Creates a token with a policy that has these rules. */
async function tokenFor({ call }: SingleServer, rules: string, overrides: Partial<ACLToken> = {}): Promise<ACLToken> {
  const policy = await call('ACL.PolicySet', {
    Token: master,
    Policy: { ...emptyPolicy, Name: `p-${rules.length}-${rules.replaceAll(/\W/g, '').slice(0, 80)}`, Rules: rules },
  });
  return await call('ACL.TokenSet', {
    Token: master,
    Create: true,
    ACLToken: { ...emptyToken, ...overrides, Policies: [{ ID: policy.ID, Name: '' }] },
  });
}

async function register({ call }: SingleServer, node: string, service: string): Promise<void> {
  await call('Catalog.Register', {
    Token: master,
    Node: node,
    Address: '10.0.0.1',
    Service: {
      ID: service,
      Service: service,
      Kind: '',
      Tags: null,
      Address: '',
      Port: 1,
      Meta: null,
      TaggedAddresses: null,
      Weights: null,
      EnableTagOverride: false,
      Proxy: { MeshGateway: {}, Expose: {} },
      Connect: {},
    },
  });
}

describe('ACL enforcement', () => {
  test('with ACLs disabled, the token is ignored and results are returned without filtering or copying', async () => {
    const single = singleServer();
    await single.server.start();
    const open = await single.call('Catalog.ListNodes', {});
    expect((await single.call('Catalog.ListNodes', { Token: 'nobody' })).Nodes).toBe(open.Nodes);
    await expect(single.call('ACL.PolicyList', {})).rejects.toThrow('ACL support disabled');
  });

  test('ACL filtering avoids copies: a full-access token gets the stored array, and a restricted token gets a cached filtered array', async () => {
    const single = await started();
    await register(single, 'a', 'web');
    await register(single, 'b', 'web');
    const restricted = await tokenFor(single, 'node "a" { policy = "read" } service "web" { policy = "read" }');
    const read = async (Token: string): Promise<readonly { readonly Node: string }[]> =>
      (await single.call('Catalog.ServiceNodes', { Token, ServiceName: 'web' })).ServiceNodes;
    expect(await read(master)).toBe(single.store.serviceNodes('web').result);
    const first = await read(restricted.SecretID);
    expect(first.map(({ Node }) => Node)).toEqual(['a']);
    expect(await read(restricted.SecretID)).toBe(first);
    expect(await read('')).toEqual([]);
  });

  test('methods that filter by ACL reject an unknown token, and public methods ignore it', async () => {
    const single = await started();
    await expect(single.call('Catalog.ListNodes', { Token: 'nobody' })).rejects.toThrow('ACL not found');
    await expect(single.call('Status.Leader', { Token: 'nobody' })).resolves.toBe('127.0.0.1:8300');
    await expect(single.call('Catalog.ListNodes', { Token: 'manage' })).rejects.toThrow('Cannot resolve root ACL');
  });

  test('destroying a nonexistent session needs no permission', async () => {
    const single = await started();
    const Session = { ID: '11111111-1111-4111-8111-111111111111' };
    await expect(single.call('Session.Apply', { Op: 'destroy', Session })).resolves.toBeDefined();
  });

  test('the legacy API cannot modify a non-legacy token', async () => {
    const single = await started();
    const ACL = { ID: master, Name: '', Type: 'client', Rules: '', CreateIndex: 0, ModifyIndex: 0 };
    await expect(single.call('ACL.Apply', { Token: master, Op: 'set', ACL })).rejects.toThrow(
      'Cannot use legacy endpoint to modify a non-legacy token',
    );
  });

  test('a JWT login gets its service identity, in lower case, only from the binding rule that matches its claims', async () => {
    const single = await started();
    const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const pem = publicKey.export({ type: 'spki', format: 'pem' });
    const Config = { JWTValidationPubKeys: [pem], ClaimMappings: { app: 'app' }, ListClaimMappings: { in: 'in' } };
    await single.call('ACL.AuthMethodSet', {
      Token: master,
      AuthMethod: { ...emptyAuthMethod, Name: 'm', Type: 'jwt', Config },
    });
    const rule = (Selector: string, more: object = {}) =>
      single.call('ACL.BindingRuleSet', {
        Token: master,
        BindingRule: {
          ...emptyBindingRule,
          AuthMethod: 'm',
          BindType: 'service',
          BindName: '${value.app}',
          Selector,
          ...more,
        },
      });
    await rule('value.unheard == 1 or "x" in list.unheard', { BindName: 'never' });
    const { ID } = await rule('"ops" in list.in');
    await expect(rule('', { ID, AuthMethod: '', BindType: '' })).rejects.toThrow('no BindType is set');
    const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url');
    const login = (app: string) => {
      const claims = { app, in: ['ops'], exp: single.clock.wallMs() / 1000 + 60 };
      const data = `${part({ alg: 'ES256' })}.${part(claims)}`;
      const signature = sign('sha256', Buffer.from(data), { key: privateKey, dsaEncoding: 'ieee-p1363' });
      const BearerToken = `${data}.${signature.toString('base64url')}`;
      return single.call('ACL.Login', { Auth: { AuthMethod: 'm', BearerToken, Meta: null } });
    };
    expect((await login('Web')).ServiceIdentities).toEqual([{ ServiceName: 'web', Datacenters: null }]);
    await expect(login('A B')).rejects.toThrow('computed "service" bind name for bind target is invalid: "a b"');

    const withoutMapping = { ...Config, ClaimMappings: {} };
    await single.call('ACL.AuthMethodSet', {
      Token: master,
      AuthMethod: { ...emptyAuthMethod, Name: 'm', Type: 'jwt', Config: withoutMapping },
    });
    await expect(login('Web')).rejects.toThrow(
      `cannot evaluate binding rule ${ID}: unknown variable accessed: value.app`,
    );
  });

  test('a blocking query checks permissions again before it responds', async () => {
    const single = await started();
    const { SecretID, AccessorID } = await tokenFor(single, 'key_prefix "" { policy = "write" }');
    const put = (): Promise<boolean> =>
      single.call('KVS.Apply', { Token: master, Op: 'set', DirEnt: { Key: 'k', Value: new Uint8Array([1]) } });
    await put();
    const { Index } = await single.call('KVS.List', { Token: SecretID, Key: '' });
    await single.call('ACL.TokenDelete', { Token: master, TokenID: AccessorID });
    await expect(single.call('KVS.List', { Token: SecretID, Key: '' })).rejects.toThrow('ACL not found');
    const other = await tokenFor(single, 'key_prefix "k" { policy = "read" }');
    const waiting = single.call('KVS.List', { Token: other.SecretID, Key: '', MinQueryIndex: Index });
    await single.call('ACL.TokenDelete', { Token: master, TokenID: other.AccessorID });
    await single.call('KVS.Apply', { Token: master, Op: 'set', DirEnt: { Key: 'k', Value: new Uint8Array([2]) } });
    await expect(waiting).rejects.toThrow('ACL not found');
  });

  test('a policy change immediately affects its tokens', async () => {
    const single = await started();
    const token = await tokenFor(single, 'key "a" { policy = "read" }');
    const write = (): Promise<boolean> =>
      single.call('KVS.Apply', { Token: token.SecretID, Op: 'set', DirEnt: { Key: 'a' } });
    await expect(write()).rejects.toThrow('Permission denied');
    const [link] = token.Policies ?? [];
    await single.call('ACL.PolicySet', {
      Token: master,
      Policy: { ...emptyPolicy, ID: link!.ID, Name: 'renamed', Rules: 'key "a" { policy = "write" }' },
    });
    await expect(write()).resolves.toBe(false);
  });

  test('an expired token is rejected immediately and deleted soon afterwards', async () => {
    const single = await started();
    const token = await tokenFor(single, 'acl = "read"', { ExpirationTTL: 120e9 });
    const list = (Token: string): Promise<unknown> => single.call('ACL.PolicyList', { Token });
    await single.clock.advance(119_000);
    await expect(list(token.SecretID)).resolves.toBeDefined();
    await single.clock.advance(1_000);
    await expect(list(token.SecretID)).rejects.toThrow('ACL not found');
    await single.clock.advance(30_000);
    expect(single.store.acl.tokenRecord(token.SecretID)).toBeUndefined();
  });

  test.each([
    ['', false],
    ['key_prefix "a/" { policy = "write" }', true],
    ['key_prefix "a/" { policy = "write" } key "a/x" { policy = "read" }', false],
  ])('with the rules %j, the permission for a recursive delete is %s', async (rules, expected) => {
    const single = await started();
    const { SecretID } = await tokenFor(single, rules);
    const deletion = single.call('KVS.Apply', { Token: SecretID, Op: 'delete-tree', DirEnt: { Key: 'a/' } });
    if (expected) await expect(deletion).resolves.toBe(false);
    else await expect(deletion).rejects.toThrow('Permission denied');
  });

  test('a key listing is filtered by ACL before its keys are shortened at the separator', async () => {
    const single = await started();
    for (const Key of ['a/one', 'b/two', 'c']) {
      await single.call('KVS.Apply', { Token: master, Op: 'set', DirEnt: { Key } });
    }
    const { SecretID } = await tokenFor(single, 'key "a/one" { policy = "read" }');
    const { Keys } = await single.call('KVS.ListKeys', { Token: SecretID, Prefix: '', Seperator: '/' });
    expect(Keys).toEqual(['a/']);
  });

  test('listing keys requires key:list if the key list policy is enabled', async () => {
    const single = await started({ keyListPolicy: true });
    const reader = await tokenFor(single, 'key_prefix "a" { policy = "read" }');
    const lister = await tokenFor(single, 'key_prefix "a" { policy = "list" }');
    await expect(single.call('KVS.List', { Token: reader.SecretID, Key: 'a' })).rejects.toThrow('Permission denied');
    await expect(single.call('KVS.List', { Token: lister.SecretID, Key: 'a' })).resolves.toBeDefined();
  });

  test('service:write allows updating a service on its node, but not creating or deleting a node', async () => {
    const single = await started();
    await register(single, 'a', 'web');
    const { SecretID } = await tokenFor(single, 'service "web" { policy = "write" }');
    const again = (Node: string): Promise<null> =>
      single.call('Catalog.Register', {
        Token: SecretID,
        Node,
        Address: '10.0.0.1',
        Service: { ...single.store.nodeService('a', 'web')!, Port: 2 },
      });
    await expect(again('a')).resolves.toBeNull();
    await expect(again('b')).rejects.toThrow('Permission denied');
    await expect(single.call('Catalog.Deregister', { Token: SecretID, Node: 'a' })).rejects.toThrow(
      'Permission denied',
    );
    await expect(
      single.call('Catalog.Deregister', { Token: SecretID, Node: 'a', ServiceID: 'web' }),
    ).resolves.toBeNull();
  });

  test('the ACL bootstrap works once, and not at all if a master token is configured', async () => {
    const single = await started({ masterToken: '' });
    const token = await single.call('ACL.BootstrapTokens', {});
    await expect(single.call('ACL.TokenList', listAll(token.SecretID))).resolves.toMatchObject({
      Tokens: [{ Description: 'Anonymous Token' }, { Description: 'Bootstrap Token (Global Management)' }],
    });
    await expect(single.call('ACL.BootstrapTokens', {})).rejects.toThrow(/no longer allowed \(reset index: \d+\)/);
    await expect((await started()).call('ACL.BootstrapTokens', {})).rejects.toThrow('no longer allowed');
  });

  test('a reset file in the data directory allows one more bootstrap', async () => {
    const files = new MemoryFiles();
    const single = singleServer({ acl: { ...aclOn, masterToken: '' }, files });
    await single.server.start();
    await single.call('ACL.BootstrapTokens', {});
    const again = () => single.call('ACL.BootstrapTokens', {});
    const index = single.store.acl.bootstrapIndex;
    await files.write('acl-bootstrap-reset', 'soon');
    await expect(again()).rejects.toThrow(`no longer allowed (reset index: ${index})`);
    await files.write('acl-bootstrap-reset', '99999');
    await expect(again()).rejects.toThrow(`Invalid bootstrap reset index (specified 99999, reset index: ${index})`);
    expect(files.files.size).toBe(1);
    await files.write('acl-bootstrap-reset', `${index}\n`);
    const { SecretID } = await again();
    await expect(single.call('ACL.TokenList', listAll(SecretID))).resolves.toMatchObject({ Tokens: { length: 3 } });
    expect(files.files.size).toBe(0);
    await expect(again()).rejects.toThrow('no longer allowed');
  });

  test('acl:read does not reveal token secrets', async () => {
    const single = await started();
    const { SecretID } = await tokenFor(single, 'acl = "read"');
    const other = await tokenFor(single, 'operator = "write"');
    const { Token } = await single.call('ACL.TokenRead', {
      Token: SecretID,
      TokenIDType: 'accessor',
      TokenID: other.AccessorID,
    });
    expect(Token?.SecretID).toBe('<hidden>');
    await expect(single.call('ACL.TokenSet', { Token: SecretID, Create: true, ACLToken: emptyToken })).rejects.toThrow(
      'Permission denied',
    );
  });

  test('a legacy token has the permissions of its rules and receives an accessor ID', async () => {
    const single = await started();
    const ACL = {
      ID: '',
      Name: 'old',
      Type: 'client',
      Rules: 'key "a" { policy = "write" }',
      CreateIndex: 0,
      ModifyIndex: 0,
    };
    const secret = await single.call('ACL.Apply', { Token: master, Op: 'set', ACL });
    await expect(single.call('KVS.Apply', { Token: secret, Op: 'set', DirEnt: { Key: 'ab' } })).resolves.toBe(false);
    expect(single.store.acl.tokenRecord(secret)?.AccessorID).toMatch(/^[0-9a-f-]{36}$/);
    const management = await single.call('ACL.Apply', {
      Token: master,
      Op: 'set',
      ACL: { ...ACL, Type: 'management', Rules: '' },
    });
    await expect(single.call('ACL.PolicyList', { Token: management })).resolves.toBeDefined();
  });

  test('service and node identities grant permissions only in the datacenters that they list', async () => {
    const single = await started();
    const token = await single.call('ACL.TokenSet', {
      Token: master,
      Create: true,
      ACLToken: {
        ...emptyToken,
        ServiceIdentities: [
          { ServiceName: 'web', Datacenters: null },
          { ServiceName: 'far', Datacenters: ['dc2'] },
        ],
        NodeIdentities: [{ NodeName: 'n', Datacenter: 'dc2' }],
      },
    });
    const rights = (await single.server.resolveToken(token.SecretID))!;
    expect(rights.may('service:write', 'web-sidecar-proxy')).toBe(true);
    expect(rights.may('service:read', 'other')).toBe(true);
    expect(rights.may('service:write', 'far')).toBe(false);
    expect(rights.may('node:write', 'n')).toBe(false);
  });

  test('duplicate identities are merged and sorted by name', async () => {
    const single = await started();
    const service = (ServiceName: string, ...Datacenters: string[]): object => ({ ServiceName, Datacenters });
    const node = (NodeName: string, Datacenter: string): object => ({ NodeName, Datacenter });
    const token = await single.call('ACL.TokenSet', {
      Token: master,
      Create: true,
      ACLToken: {
        ...emptyToken,
        ServiceIdentities: [service('web', 'dc2'), service('db', 'dc1'), service('web', 'dc1'), service('db')] as never,
        NodeIdentities: [node('n2', 'dc1'), node('n1', 'dc2'), node('n2', 'dc1')] as never,
      },
    });
    expect(token).toMatchObject({
      ServiceIdentities: [
        { ServiceName: 'db', Datacenters: null },
        { ServiceName: 'web', Datacenters: ['dc1', 'dc2'] },
      ],
      NodeIdentities: [node('n1', 'dc2'), node('n2', 'dc1')],
    });
  });
});

function listAll(Token: string): typeof allTokens & { readonly Token: string } {
  return { ...allTokens, Token };
}

test('the legacy API lists only tokens that have a legacy type, including the master token', async () => {
  const { call } = await started();
  const ACL = { Name: 'old', Type: 'management', Rules: '', CreateIndex: 0, ModifyIndex: 0 } as const;
  const created = await call('ACL.Apply', { Token: master, Op: 'set', ACL: { ...ACL, ID: '' } });
  await call('ACL.TokenSet', { Token: master, Create: true, ACLToken: emptyToken });
  const { ACLs } = await call('ACL.List', { Token: master });
  expect(new Map(ACLs.map(({ ID, Type }) => [ID, Type]))).toEqual(
    new Map([
      [master, 'management'],
      [created, 'management'],
    ]),
  );
  expect((await call('ACL.Get', { Token: master, ACL: master })).ACLs).toMatchObject([{ Name: 'Master Token' }]);
});

describe('a bootstrap with a given secret', () => {
  const BootstrapSecret = '5EC2E7A0-0000-4000-8000-00000000BEEF';

  test.each(['ACL.BootstrapWithSecret', 'ACL.BootstrapTokens'] as const)('%s uses the secret', async (method) => {
    const { call } = await started({ masterToken: '' });
    await expect(call(method, { BootstrapSecret: 'short' })).rejects.toThrow('not a valid UUID');
    const reserved = '00000000-0000-0000-0000-000000000009';
    await expect(call(method, { BootstrapSecret: reserved })).rejects.toThrow('reserved');
    expect(await call(method, { BootstrapSecret })).toMatchObject({ SecretID: BootstrapSecret });
    await expect(call('ACL.PolicyList', { Token: BootstrapSecret })).resolves.toMatchObject({
      Policies: { length: 1 },
    });
    await expect(call(method, { BootstrapSecret })).rejects.toThrow('no longer allowed');
  });

  test('a secret that is in use does not spend the reset file', async () => {
    const files = new MemoryFiles();
    const { server, store, call } = singleServer({ acl: { ...aclOn, masterToken: '' }, files });
    await server.start();
    await call('ACL.BootstrapWithSecret', { BootstrapSecret });
    await files.write('acl-bootstrap-reset', String(store.acl.bootstrapIndex));
    await expect(call('ACL.BootstrapWithSecret', { BootstrapSecret })).rejects.toThrow('already in use');
    expect(files.files.size).toBe(1);
  });
});

test('a token can live for years, but not beyond the year 9999', async () => {
  const single = await started();
  const yearMs = 365 * 24 * 3600 * 1000;
  const token = await tokenFor(single, 'operator = "read"', { ExpirationTTL: yearMs * 1e6 });
  expect(Date.parse(token.ExpirationTime!) - Date.parse(token.CreateTime)).toBe(yearMs);
  const tooLate = tokenFor(single, 'operator = "write"', { ExpirationTime: '9999-12-31T23:59:59-10:00' });
  await expect(tooLate).rejects.toThrow('ExpirationTime cannot be after');
});

describe('the log of denials', () => {
  async function logging() {
    const { logger, lines } = recordingLogger();
    const single = singleServer({ acl: aclOn, logger });
    await single.server.start();
    const token = await tokenFor(single, 'key_prefix "app/" { policy = "read" }');
    const read = (Key: string) => single.call('KVS.Get', { Token: token.SecretID, Key: byteStringFromUtf8(Key) });
    return { single, token, read, denials: () => lines.filter((line) => line.includes('ACLs denied')) };
  }

  test('a denial names the permission and the accessor once, and its error stays the same', async () => {
    const { token, read, denials } = await logging();
    await read('app/a');
    await expect(read('größe')).rejects.toThrow(/^Permission denied$/);
    await expect(read('größe')).rejects.toThrow(/^Permission denied$/);
    expect(denials()).toEqual([
      `WARN ACLs denied a request method=KVS.Get accessorID=${token.AccessorID} missing=key:read on 'größe'`,
    ]);
  });

  test('many long keys cause few short lines', async () => {
    const { read, denials } = await logging();
    for (let key = 0; key < 50; key++) await expect(read(`${key}${'x'.repeat(400)}`)).rejects.toThrow('denied');
    expect(denials()).toHaveLength(20);
    expect(denials()[0]!.length).toBeLessThan(260);
  });

  test('a name that the caller has not sent and may not read is omitted', async () => {
    const { single, token, denials } = await logging();
    await single.call('Catalog.Register', { Token: master, Node: 'hidden-node', Address: '10.0.0.1' });
    const Session = { Node: 'hidden-node', NodeChecks: [], Checks: [] };
    const ID = await single.call('Session.Apply', { Token: master, Op: 'create', Session });
    await expect(single.call('Session.Renew', { Token: token.SecretID, SessionID: ID })).rejects.toThrow('denied');
    expect(denials()).toEqual([expect.stringMatching(/missing=session:write on a name that the token may not read$/)]);
  });
});
