import { expect, test } from 'vitest';
import { aclOptions, agentAcl, remoteAclSettings, tokensOf } from '../../../../src/agent/security/acl-settings.ts';
import { AgentTokens } from '../../../../src/agent/security/tokens.ts';
import { loadConfig } from '../../../../src/base/config/index.ts';
import { TokensPendingError } from '../../../../src/cluster/server/index.ts';
import { silentLogger as logger } from '../../../helpers/logger.ts';

const text = `acl {
  enabled = true, default_policy = "deny", down_policy = "deny", enable_key_list_policy = true
  token_ttl = "1s", role_ttl = "2s", policy_ttl = "3s"
  tokens { agent_master = "outage" }
}`;
const files = [{ path: 'a.hcl', text, format: 'hcl' }] as const;
const { config } = loadConfig({ flags: { dev: true }, files, host: { hostname: 'box', interfaces: [] } });

/** Returns the ACLs of the agent `box`, whose servers fail with the error. */
function aclFailingWith(error: Error) {
  return agentAcl({
    enabled: true,
    defaultAllows: false,
    nodeName: 'box',
    tokens: new AgentTokens({ configured: tokensOf(config), files: undefined, logger }),
    initialTokens: { viewer: { secret: 'viewer' } } as never,
    server: { resolveToken: () => Promise.reject(error) },
  });
}

test('servers and client agents get the configured policies', () => {
  expect(aclOptions(config)).toMatchObject({ enabled: true, defaultPolicy: 'deny', keyListPolicy: true });
  const ttls = { tokenTtlMs: 1000, roleTtlMs: 2000, policyTtlMs: 3000 };
  expect(remoteAclSettings(config)).toEqual({ enabled: true, defaultPolicy: 'deny', downPolicy: 'deny', ...ttls });
});

test('the agent master token can write only to its own agent', async () => {
  const master = (await aclFailingWith(new Error('no servers')).resolve('outage'))!;
  expect(master.may('agent:write', 'box')).toBe(true);
  const others = [master.may('agent:read', 'box2'), master.may('node:write', 'box'), master.may('service:read', 'web')];
  expect(others).toEqual([false, false, false]);
});

test("an operator's token can only read this agent, and only until the first election", async () => {
  const pending = aclFailingWith(new TokensPendingError());
  const viewer = (await pending.resolve('viewer', true))!;
  const rights = [
    viewer.may('agent:read', 'box'),
    viewer.may('agent:write', 'box'),
    viewer.may('service:write', 'web'),
  ];
  expect(rights).toEqual([true, false, false]);
  await expect(pending.resolve('viewer', false)).rejects.toThrow(TokensPendingError);
  await expect(pending.resolve('other', true)).rejects.toThrow(TokensPendingError);
  await expect(aclFailingWith(new Error('ACL not found')).resolve('viewer', true)).rejects.toThrow('ACL not found');
});
