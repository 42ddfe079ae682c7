import { beforeEach, describe, expect, test } from 'vitest';
import { type ACLToken, type CallName, type CallRequest, emptyToken } from '../../../../../src/base/model/index.ts';
import { allTokens } from '../all-tokens.ts';
import { type Datacenter, Datacenters } from '../datacenters.ts';

const config = { Op: 'upsert', Entry: { Kind: 'service-defaults', Name: 'web', Protocol: 'http' } } as const;
const remote = {
  enabled: true,
  defaultPolicy: 'allow',
  downPolicy: 'extend-cache',
  tokenTtlMs: 30_000,
  roleTtlMs: 30_000,
  policyTtlMs: 30_000,
} as const;
const acl = { enabled: true, defaultPolicy: 'allow', keyListPolicy: false, masterToken: '', remote } as const;

let primary: Datacenter;
let all: Datacenters;
beforeEach(async () => {
  all = new Datacenters();
  primary = all.add('main', { acl });
  await primary.server.start();
});

const secondary = async (options: Parameters<Datacenters['add']>[1] = {}): Promise<Datacenter> => {
  const made = all.add('branch', { acl, primaryDatacenter: 'main', ...options });
  await made.server.start();
  primary.received.length = 0;
  return made;
};

describe('global data is written in the primary datacenter', () => {
  test('a config entry is stored in the primary', async () => {
    const branch = await secondary();
    expect(await branch.call('ConfigEntry.Apply', config)).toBe(true);
    expect(primary.received).toContain('ConfigEntry.Apply');
    expect(primary.store.configEntries.get('service-defaults', 'web').result).toMatchObject({ Protocol: 'http' });
  });

  test.each<[CallName, object, hasMesh?: boolean]>([
    ['ConfigEntry.Delete', config],
    ['Intention.Apply', { Op: 'create', Intention: { SourceName: 'a', DestinationName: 'b', Action: 'deny' } }, true],
    ['ACL.PolicySet', { Policy: { ID: '', Name: 'p', Rules: '', Syntax: 0, Datacenters: null, Description: '' } }],
    ['ACL.TokenSet', { Create: true, ACLToken: emptyToken }],
    ['ACL.TokenList', allTokens],
  ])('%s is forwarded to the primary', async (method, request, connectEnabled = false) => {
    const branch = await secondary({ connectEnabled });
    // The primary may deny the call. The error is ignored, because only the routing matters here.
    await branch.call(method, request as CallRequest<typeof method>).catch(() => undefined);
    expect(primary.received).toContain(method);
  });

  test('reads and KV writes are not forwarded, nor are intention writes while Connect is disabled', async () => {
    const branch = await secondary();
    const Intention = { SourceName: 'a', DestinationName: 'b', Action: 'deny' } as const;
    await branch.call('Intention.Apply', { Op: 'create', Intention });
    await branch.call('ConfigEntry.List', { Kind: '' });
    await branch.call('KVS.Apply', { Op: 'set', DirEnt: { Key: 'k' } });
    for (const call of ['Intention.Apply', 'ConfigEntry.List', 'KVS.Apply'])
      expect(primary.received).not.toContain(call);
  });

  test('the creation of a local token is not forwarded if token replication is enabled', async () => {
    const branch = await secondary({ replication: { tokens: true, token: () => 'x' } });
    const ACLToken: ACLToken = { ...emptyToken, Local: true };
    await branch.call('ACL.TokenSet', { Create: true, ACLToken }).catch(() => undefined);
    expect(primary.received).not.toContain('ACL.TokenSet');
  });
});

test('each datacenter is its own primary unless it names another', async () => {
  const other = all.add('other');
  await other.server.start();
  await other.call('ConfigEntry.Apply', config);
  expect(other.store.configEntries.get('service-defaults', 'web').result).toBeDefined();
  expect(primary.received).toEqual([]);
});
