// Tests from the engine to DNS what the exit code of a label's command does.
import { expect, test } from 'vitest';
import { agentOnHost } from '../../helpers/components/agent-on-host.ts';

async function setUp(labels: Record<string, string>) {
  const host = await agentOnHost();
  const command = { exitCode: 0 };
  host.engine.onExec = (_, { argv }) => (argv[0] === 'probe' ? command : {});
  const container = host.run(8080, { labels });
  expect(await host.portsAfter(15_000)).toEqual([8080]);
  return { host, command, container };
}

test.each(['SERVICE_CHECK_DOCKER', 'SERVICE_CHECK_EXEC', 'SERVICE_80_CHECK_2_DOCKER', 'portolan.check.exec'])(
  'exit code 1 of %s takes the service out of DNS',
  async (name) => {
    const { host, command } = await setUp({ [name]: 'probe' });
    command.exitCode = 1;
    expect(await host.portsAfter(10_000)).toEqual([]);
  },
);

test('exit code 1 counts towards the threshold of failures', async () => {
  const { host, command } = await setUp({ SERVICE_CHECK_EXEC: 'probe', SERVICE_CHECK_FAILURES_BEFORE_CRITICAL: '3' });
  command.exitCode = 1;
  expect([await host.portsAfter(20_000), await host.portsAfter(10_000)]).toEqual([[8080], []]);
});
