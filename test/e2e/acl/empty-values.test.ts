import { execFile } from 'node:child_process';
import { generateKeyPairSync, sign } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { bundle } from '../../helpers/agents/bundle.ts';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import {
  createPolicy,
  createToken,
  manage,
  managementToken,
  primaryAcl,
  waitForStatus,
} from '../../helpers/agents/acl.ts';

const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
const Config = {
  JWTValidationPubKeys: [publicKey.export({ type: 'spki', format: 'pem' })],
  ListClaimMappings: { groups: 'groups' },
};
let agent: TestAgent;

beforeAll(async () => {
  agent = await TestAgent.start({ mode: 'dev', config: { acl: primaryAcl } });
  await waitForStatus(agent, '/v1/acl/tokens', managementToken, 200);
});
afterAll(() => agent?.close());

describe('the selector "is not empty" on a list claim', () => {
  beforeAll(async () => {
    await manage(agent, 'PUT', '/v1/acl/auth-method', { Name: 'login', Type: 'jwt', Config });
    const rule = { AuthMethod: 'login', BindType: 'service', BindName: 'web', Selector: 'list.groups is not empty' };
    await manage(agent, 'PUT', '/v1/acl/binding-rule', rule);
  });

  test.each([
    ['', 403],
    [[''], 403],
    [['', ''], 403],
    [[], 403],
    ['ops', 200],
    [['', 'ops'], 200],
  ])('a login with the claim %j returns %i', async (groups, status) => {
    const now = Math.floor(Date.now() / 1000);
    const data = [{ alg: 'RS256' }, { iat: now, exp: now + 600, groups }]
      .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
      .join('.');
    const BearerToken = `${data}.${sign('sha256', Buffer.from(data), privateKey).toString('base64url')}`;
    const response = await agent.request('POST', '/v1/acl/login', { AuthMethod: 'login', BearerToken });
    expect(response.status).toBe(status);
  });
});

describe('acl update commands', () => {
  async function update(kind: string, ...flags: string[]): Promise<unknown> {
    const connection = [`-http-addr=127.0.0.1:${agent.ports.http}`, `-token=${managementToken}`, '-format=json'];
    const argv = [bundle, 'acl', kind, 'update', ...connection, ...flags];
    return JSON.parse((await promisify(execFile)(process.execPath, argv)).stdout);
  }

  test('a policy update with an empty rules file revokes all permissions, and an update without -rules keeps them', async () => {
    const policy = await createPolicy(agent, 'key_prefix "" { policy = "write" }');
    const { SecretID } = await createToken(agent, { Policies: [policy] });
    await update('policy', `-id=${policy.ID}`, '-description=kept');
    expect((await agent.put('/v1/kv/a', '1', SecretID)).status).toBe(200);

    const file = join(agent.directory, 'empty.hcl');
    writeFileSync(file, '');
    expect(await update('policy', `-id=${policy.ID}`, `-rules=@${file}`)).toMatchObject({ Description: 'kept' });
    expect((await agent.put('/v1/kv/a', '1', SecretID)).status).toBe(403);
  });

  test.each([
    ['policy', { Name: 'p' }, ['-rules='], { Rules: 'acl = "read"' }],
    ['role', { Name: 'r', ServiceIdentities: [{ ServiceName: 'web' }] }, [], {}],
    ['token', {}, [], {}],
    [
      'auth-method',
      { Name: 'm', Type: 'jwt', Config },
      ['-display-name=', '-token-locality='],
      { DisplayName: 'M', TokenLocality: 'global' },
    ],
    [
      'binding-rule',
      { AuthMethod: 'm', BindType: 'role', BindName: 'r' },
      ['-selector='],
      { Selector: '"ops" in list.groups' },
    ],
  ])('acl %s update clears fields that are given as empty flags', async (kind, required, flags, optional) => {
    const cleared = { ...optional, Description: 'old' };
    type Fields = Record<string, string | undefined>;
    const created = await manage<Fields>(agent, 'PUT', `/v1/acl/${kind}`, { ...required, ...cleared });
    const id = created['ID'] ?? created['AccessorID'];
    await update(kind, id === undefined ? `-name=${created['Name']}` : `-id=${id}`, '-description=', ...flags);
    const stored = await manage<Fields>(agent, 'GET', `/v1/acl/${kind}/${id ?? created['Name']}`);
    expect(Object.keys(cleared).filter((field) => stored[field])).toEqual([]);
  });
});
