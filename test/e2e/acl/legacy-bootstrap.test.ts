import { expect, onTestFinished, test } from 'vitest';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { appendToLog, command } from '../support/raft-log.ts';
import { denyByDefault, managementToken, waitForStatus } from '../../helpers/agents/acl.ts';

test('a server rejects an ACL bootstrap if its log contains a legacy bootstrap from a Consul leader', async () => {
  const server = await TestAgent.start({ config: { acl: denyByDefault } });
  onTestFinished(() => server.close());
  await server.stop();
  const ACL = { ID: managementToken, Name: 'Bootstrap Token', Type: 'management' };
  await appendToLog(server.dataDir, [command('LegacyACL', { Datacenter: 'dc1', Op: 'bootstrap-now', ACL })]);
  await server.start();
  await waitForStatus(server, '/v1/acl/tokens', managementToken, 200);

  expect(await server.put('/v1/acl/bootstrap')).toMatchObject({
    status: 403,
    text: expect.stringContaining('ACL bootstrap no longer allowed'),
  });
});
