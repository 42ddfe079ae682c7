import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { HealthCheck } from '../../../src/base/model/index.ts';
import type { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { aclConfig, startAclAgent } from '../support/acl-agent.ts';
import { createTokenWithRules, managementToken, type TestToken, waitForAcls } from '../../helpers/agents/acl.ts';

let agent: TestAgent;
beforeAll(async () => {
  agent = await startAclAgent('agent', 'server');
});
afterAll(() => agent?.close());

const newToken = (prefix = ''): Promise<TestToken> =>
  createTokenWithRules(agent, `service_prefix "${prefix}" { policy = "write" }`);
const setDefault = (token: TestToken) => agent.put('/v1/agent/token/default', { Token: token.secret }, managementToken);

async function register(Name: string, token?: TestToken): Promise<void> {
  const body = { Name, Check: { CheckID: Name, TTL: '10h', Status: 'passing' } };
  expect((await agent.put('/v1/agent/service/register', body, token?.secret)).status).toBe(200);
}

async function catalogChecks(service: string): Promise<HealthCheck[]> {
  const { status, json } = await agent.get(`/v1/health/checks/${service}`, managementToken);
  return status === 200 ? (json as HealthCheck[]) : [];
}

async function expectFailureInCatalog(name: string): Promise<void> {
  expect((await agent.put(`/v1/agent/check/fail/${name}`, '', managementToken)).status).toBe(200);
  await waitUntil(`${name} to be critical`, async () => (await catalogChecks(name))[0]?.Status === 'critical');
}

/**
 * Removes `TokenIsExplicit` from the stored registrations, because Consul and earlier Portolan versions do not write
 * that field.
 */
function rewriteInEarlierFormat(): void {
  for (const directory of ['services', 'checks'].map((name) => join(agent.dataDir, name))) {
    for (const name of readdirSync(directory).filter((each) => each !== 'state')) {
      const { TokenIsExplicit: _, ...document } = JSON.parse(readFileSync(join(directory, name), 'utf8')) as {
        TokenIsExplicit?: boolean;
      };
      writeFileSync(join(directory, name), JSON.stringify(document));
    }
  }
}

test('a service that was registered without a token is synced with the new default token after a rotation', async () => {
  const [first, second] = [await newToken(), await newToken()];
  await setDefault(first);
  await register('web');
  await register('drained');
  await agent.put('/v1/agent/service/maintenance/drained?enable=true');
  await setDefault(second);
  await first.delete();
  await expectFailureInCatalog('web');
  for (const directory of ['services', 'checks'].map((name) => join(agent.dataDir, name))) {
    for (const name of readdirSync(directory).filter((each) => each !== 'state')) {
      expect(readFileSync(join(directory, name), 'utf8')).not.toContain(first.secret);
    }
  }
});

test('a check is still synced to the catalog after it moves to a service that has a different token', async () => {
  const [a, b] = [await newToken('a'), await newToken('b')];
  for (const owner of ['a', 'b']) {
    const services = Object.entries({ a, b }).map(([name, token]) => ({
      name,
      token: token.secret,
      checks: name === owner ? [{ id: 'shared', ttl: '10h' }] : [],
    }));
    agent.configure({ ...aclConfig('agent'), services });
    expect((await agent.put('/v1/agent/reload', '', managementToken)).status).toBe(200);
    await waitUntil(`the check of ${owner}`, async () => (await catalogChecks(owner)).length === 1);
  }
});

test('registrations stored without TokenIsExplicit switch to a rotated default token, but a registration with an explicit token does not', async () => {
  const [former, current, next, explicit] = [await newToken(), await newToken(), await newToken(), await newToken()];
  await register('rotated-before', former);
  await register('rotated-after', current);
  rewriteInEarlierFormat();
  await register('explicit', explicit);
  await former.delete();
  await explicit.delete();
  agent.configure(aclConfig('agent', { default: current.secret }));
  await agent.restart();
  await waitForAcls(agent);
  await expectFailureInCatalog('rotated-before');

  // Rotate the default token again. This time the previous token is not deleted, but loses its permissions.
  await setDefault(next);
  await current.setRules('operator = "read"');
  await expectFailureInCatalog('rotated-after');

  await agent.put('/v1/agent/check/fail/explicit', '', managementToken);
  await waitUntil('the refusal', () => /blocked by ACLs.*check=explicit/.test(agent.log));
  expect(await catalogChecks('explicit')).toMatchObject([{ Status: 'passing' }]);
});
