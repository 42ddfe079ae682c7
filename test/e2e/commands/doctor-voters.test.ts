// Tests that `doctor` gives the same advice about missing voters on servers and on clients.
import { afterAll, expect, test } from 'vitest';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { portolan } from './command-process.ts';

const timeout = 180_000;
const agents: TestAgent[] = [];
afterAll(() => Promise.all(agents.map((agent) => agent.close())));

// With this stabilization time, a server that joins after the first election gets no vote during the test.
const serverConfig = { bootstrap: false, bootstrap_expect: 3, autopilot: { server_stabilization_time: '1h' } };

async function launch(mode: 'server' | 'client'): Promise<TestAgent> {
  const config = {
    registrator: { enabled: false },
    performance: { raft_multiplier: 5 },
    ...(mode === 'server' && serverConfig),
    ...(agents[0] && { retry_join: [`127.0.0.1:${agents[0].ports.serf_lan}`], retry_interval: '1s' }),
  };
  const agent = await TestAgent.create({ mode, config });
  agents.push(agent);
  agent.launch();
  await waitUntil('the start', () => agent.log.includes('Portolan agent running'), timeout / 3);
  return agent;
}

/** `doctor` shows a server's own problem instead of the one that it derives, so the server must list it first. */
async function expectAdvice(server: TestAgent, client: TestAgent, advice: string): Promise<void> {
  const isListed = async (): Promise<boolean> => (await server.get('/v1/agent/problems')).text.includes(advice);
  await waitUntil(() => `the server to advise "${advice}"\n${server.log}`, isListed, timeout / 3);
  for (const agent of [server, client]) {
    let stdout = '';
    const isPrinted = async (): Promise<boolean> => {
      ({ stdout } = await portolan(agent, 'doctor', '-metadata=never').result());
      return stdout.includes(`fix: ${advice}`);
    };
    await waitUntil(() => `"${advice}" in:\n${stdout}`, isPrinted, timeout / 3);
    expect(stdout).toContain('2 of the 3 expected voters');
  }
}

test('doctor advises to start a missing server, and to wait once it runs', { timeout }, async () => {
  const [server, , third] = [await launch('server'), await launch('server'), await launch('server')];
  const client = await launch('client');
  const canWrite = async (): Promise<boolean> => (await third.put('/v1/kv/ready', 'yes')).status === 200;
  await waitUntil('the leader', canWrite, timeout / 3);

  expect(await third.put('/v1/agent/leave')).toMatchObject({ status: 200 });
  await expectAdvice(server, client, 'Start the missing servers');

  await launch('server');
  await expectAdvice(server, client, 'Enough servers run');
});
