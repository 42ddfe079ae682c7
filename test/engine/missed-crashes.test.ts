// Ends containers of a real Docker daemon before and while the agent is down, and reads what its next process reports.
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { RegistratorView, TimelineView } from '../../src/http/index.ts';
import { AgentProcess } from '../helpers/agents/agent-process.ts';
import { engineSkipReason, startEngine, type TestEngine } from '../helpers/engine/dockerd.ts';
import { withPrograms } from '../helpers/engine/images/busybox-images.ts';
import { waitUntil } from '../helpers/wait.ts';

describe.skipIf(engineSkipReason({ own: true }))('a restarted agent', { timeout: 180_000 }, () => {
  let engine: TestEngine;
  let agent: AgentProcess;

  beforeAll(async () => {
    engine = await startEngine({ own: true });
    const { hostAddress: address, netns, host } = engine;
    const ports = { http: 21_500, dns: 21_600 };
    agent = new AgentProcess({ ports, address, netns, env: { DOCKER_HOST: host }, args: [`-advertise=${address}`] });
  }, 120_000);

  afterAll(async () => {
    await agent?.close();
    await engine?.close();
  });

  /** The program exits with code 3 after SIGUSR1, and with code 1 after SIGTERM. */
  function run(name: string): Promise<string> {
    const program = 'trap "exit 3" USR1; trap "exit 1" TERM; httpd -f -p 80 & wait';
    const options = [`--name=${name}`, `--label=SERVICE_NAME=${name}`, '--publish=80'];
    return engine.run(...options, ...withPrograms, 'sh', '-c', program);
  }

  async function crash(name: string): Promise<void> {
    await engine.docker('kill', '--signal=USR1', name);
    await engine.docker('wait', name);
  }

  const read = async <T>(path: string): Promise<T> => (await agent.get(path)).json as T;

  async function faults(): Promise<Record<string, string>> {
    const { engines } = await read<RegistratorView>('/v1/agent/registrator');
    const containers = engines.flatMap((each) => each.containers);
    return Object.fromEntries(
      containers.flatMap(({ name, verdict }) => (verdict?.fault ? [[name, verdict.fault]] : [])),
    );
  }

  test('reports the crashes before and during its downtime, but no stop and no crash before its installation', async () => {
    for (const name of ['old', 'before', 'stopped', 'during', 'paused']) await run(name);
    await crash('old');
    await agent.start();
    await waitUntil('four services', async () => Object.keys(await read<object>('/v1/agent/services')).length === 4);
    expect(await faults()).toEqual({});
    await crash('before');
    await engine.docker('stop', 'stopped');
    await waitUntil('the first crash', async () => 'before' in (await faults()));
    const stored = (): Promise<string> =>
      readFile(join(agent.dataDir, 'deployed-containers.json'), 'utf8').catch(() => '');
    await waitUntil('the stored stop', async () => (await stored()).includes('"ending":"stopped"'));
    await agent.kill();

    await crash('during');
    await agent.start();
    await waitUntil('both crashes', async () => Object.keys(await faults()).length >= 2);
    expect(await faults()).toEqual({ before: 'crashed', during: 'crashed' });
    await engine.docker('pause', 'paused');
    await engine.docker('unpause', 'paused');
    const ofContainers = async (): Promise<string[]> =>
      (await read<TimelineView>('/v1/agent/timeline?pauses')).events
        .filter(({ serviceId, container }) => serviceId === '' && container !== '')
        .map(({ container, kind, exitCode = '' }) => `${container} ${kind} ${exitCode}`.trim());
    await waitUntil('the end of the pause', async () => (await ofContainers()).includes('paused resumed'));
    expect(await ofContainers()).toEqual(['before ended 3', 'during ended 3', 'paused paused', 'paused resumed']);

    // Docker's shutdown ends the last container with code 1.
    await agent.kill();
    await engine.stopDaemon();
    await engine.startDaemon();
    expect(await engine.docker('inspect', '--format={{.State.ExitCode}}', 'paused')).toBe('1');
    await agent.start();
    await waitUntil('the stored crashes', async () => Object.keys(await faults()).length >= 2);
    await waitUntil('the stored shutdown', async () => (await stored()).includes('"ending":"interrupted"'));
    expect(await faults()).toEqual({ before: 'crashed', during: 'crashed' });
  });
});
