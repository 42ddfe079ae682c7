// Tests when a container with a HEALTHCHECK is in DNS: after its start, and after a pause.
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { AgentProcess } from '../helpers/agents/agent-process.ts';
import { engineSkipReason, startEngine, type TestEngine } from '../helpers/engine/dockerd.ts';
import { waitUntil } from '../helpers/wait.ts';

let engine: TestEngine;
let agent: AgentProcess;

async function startAgent(): Promise<void> {
  agent = new AgentProcess({
    ports: { http: 21_500, dns: 21_600 },
    address: engine.hostAddress,
    netns: engine.netns,
    env: { DOCKER_HOST: engine.host },
    args: [`-advertise=${engine.hostAddress}`],
  });
  await agent.start();
}

function useEngine(kind: TestEngine['kind']): void {
  beforeAll(async () => {
    engine = await startEngine({ kind });
    await startAgent();
  });
  afterEach(async () => {
    await engine.docker('rm', '-f', 'web');
    await waitUntil('the deregistration', async () => !(await checks()).includes('HEALTHCHECK'));
  });
  afterAll(async () => {
    await agent?.close();
    await engine?.close();
  });
}

const run = (...options: string[]): Promise<string> =>
  engine.run('--name=web', '-p', '80', '--health-cmd=test ! -e /tmp/sick', ...options, 'acme/one');
const checks = async (): Promise<string> => (await agent.get('/v1/health/checks/one')).text;
const reported = (field: string): Promise<string> => engine.docker('inspect', `-f={{.State.Health.${field}}}`, 'web');
const isInDns = async (): Promise<boolean> => (await agent.dns('one.service.consul', 'A')).length > 0;
const waitForDns = (expected: boolean): Promise<unknown> =>
  waitUntil(`the service to ${expected ? 'enter' : 'leave'} DNS`, async () => (await isInDns()) === expected);
const failProbes = (): Promise<string> => engine.docker('exec', 'web', 'touch', '/tmp/sick');

async function pauseAndResume(): Promise<void> {
  await engine.docker('pause', 'web');
  await waitUntil('the state check', async () => (await checks()).includes('is paused'));
  expect(await isInDns()).toBe(false);
  await engine.docker('unpause', 'web');
  await waitUntil('the removal of the state check', async () => !(await checks()).includes('is paused'));
}

describe.skipIf(engineSkipReason({ kind: 'docker-28' }))('on Docker', () => {
  useEngine('docker-28');
  /** The first probe runs during the start period, and the second one after the test. */
  const oneProbe = ['--health-interval=1h', '--health-start-period=1m'];

  test('a healthy container returns without a further probe, also for an agent that starts after the pause', async () => {
    await run(...oneProbe);
    await waitForDns(true);
    await pauseAndResume();
    await waitForDns(true);
    await agent.close();
    await startAgent();
    await waitForDns(true);
    expect(await reported('Status')).toBe('unhealthy');
  });

  test('a healthy container returns after docker commit', async () => {
    await run(...oneProbe);
    await waitForDns(true);
    await engine.docker('commit', 'web');
    // The new service ID shows that the agent has inspected the container since the commit.
    await engine.docker('rename', 'web', 'committed');
    await waitUntil('the new service ID', async () => !(await checks()).includes(':web:'));
    await waitForDns(true);
    await engine.docker('rename', 'committed', 'web');
    expect(await reported('Status')).toBe('unhealthy');
  });

  test('a container with fewer failures than retries returns, and leaves when they are reached', async () => {
    await run('--health-interval=1s', '--health-retries=10');
    await waitForDns(true);
    await failProbes();
    await waitUntil('a failed probe', async () => (await reported('FailingStreak')) !== '0');
    await pauseAndResume();
    await waitForDns(true);
    await waitForDns(false);
    expect(Number(await reported('FailingStreak'))).toBeGreaterThanOrEqual(10);
  });

  test('an unhealthy container stays out', async () => {
    await run('--health-interval=1s');
    await waitForDns(true);
    await failProbes();
    await waitForDns(false);
    await pauseAndResume();
    expect(await isInDns()).toBe(false);
  });

  test.each(['critical', 'passing'])('a container without a result keeps the starting status %s', async (status) => {
    await run('--health-interval=1h', `--label=SERVICE_CHECK_HEALTH_STARTING=${status}`);
    await pauseAndResume();
    await waitUntil('the output of a starting container', async () => (await checks()).includes('no result yet'));
    await waitForDns(status === 'passing');
  });
});

describe.skipIf(engineSkipReason({ kind: 'podman-5' }))('on Podman', { tags: 'release' }, () => {
  useEngine('podman-5');
  /** Without systemd, Podman schedules no probes. */
  const probe = (): Promise<string> => engine.podman('healthcheck', 'run', 'web');

  test('a healthy container returns after a pause, and an unhealthy one stays out', async () => {
    await run('--health-interval=1h', '--health-retries=1', '--stop-timeout=1');
    await probe();
    await waitForDns(true);
    await pauseAndResume();
    await waitForDns(true);
    await failProbes();
    await expect(probe()).rejects.toThrow('healthcheck');
    await waitForDns(false);
    await pauseAndResume();
    expect(await isInDns()).toBe(false);
  });
});
