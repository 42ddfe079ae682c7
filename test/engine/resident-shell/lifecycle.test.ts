// Tests when a resident shell starts and ends on a real engine. No container's first process reaps zombies.
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { TestAgent } from '../../helpers/agents/test-agent.ts';
import { engineSkipReason, startEngine, type TestEngine } from '../../helpers/engine/dockerd.ts';
import { importPrograms } from '../../helpers/engine/images/program-image.ts';
import { waitUntil } from '../../helpers/wait.ts';
import { CheckedContainer, extraProcesses, shellProcess } from './checked-container.ts';

describe.skipIf(engineSkipReason({ kind: 'docker-28' }) !== undefined)('a resident shell', () => {
  let docker: TestEngine;

  beforeAll(async () => {
    docker = await startEngine({ kind: 'docker-28', liveRestore: true });
    await importPrograms(docker, 'acme/dash', { programs: ['dash'], shell: 'dash' });
  });
  afterAll(() => docker?.close());

  const waitForShells = (id: string, count: number): Promise<unknown> =>
    waitUntil(
      `${count} shells`,
      async () => (await docker.top(id)).filter((line) => line === shellProcess).length === count,
    );

  test('follows a reload, and exits with the agent and with the last check', async () => {
    const id = await docker.run('acme/plain');
    const check = { name: 'inside', docker_container_id: id, args: ['true'], interval: '1s' };
    const configOf = (isOn: boolean, checks = [check]): object => ({
      enable_local_script_checks: true,
      performance: { resident_check_shell: isOn },
      checks,
    });
    const agent = await TestAgent.start({ mode: 'dev', config: configOf(true), env: { DOCKER_HOST: docker.host } });
    onTestFinished(() => agent.close());
    await waitForShells(id, 1);
    for (const [config, shells] of [
      [configOf(false), 0],
      [configOf(true), 1],
      [configOf(true, []), 0],
      [configOf(true), 1],
    ] as const) {
      agent.configure(config);
      expect((await agent.put('/v1/agent/reload')).status).toBe(200);
      await waitForShells(id, shells);
    }
    expect((await agent.get('/v1/agent/checks')).json).toMatchObject({ inside: { Status: 'passing' } });
    await agent.stop('SIGKILL');
    await waitForShells(id, 0);
  });

  test('reports a paused or stopped container as an exec does, and lets the container stop gracefully', async () => {
    const id = await docker.run('acme/plain', 'sh', '-c', 'trap "exit 0" TERM; sleep 1000000 & wait');
    const run = await new CheckedContainer(docker, id).residentCommand('true');
    await docker.docker('pause', id);
    await expect(run()).rejects.toThrow('is paused or stopped');
    await docker.docker('unpause', id);
    await waitUntil('a new shell', async () => (await run()).by === 'shell');
    expect(await extraProcesses(docker, id)).toEqual(['sleep 1000000', shellProcess]);
    await docker.api.stop(id, 3600);
    await expect(run()).rejects.toThrow('is paused or stopped');
    await docker.api.start(id);
    expect(await run()).toMatchObject({ exitCode: 0 });
  });

  test('ends at the stop signal of a container that waits for all other processes, but not at SIGHUP', async () => {
    // `kill -0 -1` succeeds while any other process exists. The pause lets a new shell start, if one would.
    const onStop = 'kill $!; wait; sleep 1; while kill -0 -1; do sleep 0.1; done; exit 0';
    const entryPoint = `trap : HUP; trap '${onStop}' USR1; sleep 1000000 & while :; do wait; done`;
    const id = await docker.run('--stop-signal=SIGUSR1', 'acme/plain', 'sh', '-c', entryPoint);
    const run = await new CheckedContainer(docker, id).residentCommand('true');
    await docker.docker('kill', '--signal=HUP', id);
    expect([await run(), await run()]).toMatchObject([{ by: 'shell' }, { by: 'shell' }]);
    const stopped = docker.docker('stop', '--timeout=30', id);
    await waitUntil('the end of the shell', async () => (await run().catch(() => undefined))?.by !== 'shell');
    expect((await run().catch(() => undefined))?.by).not.toBe('shell');
    await stopped;
    expect(await docker.docker('inspect', '--format={{.State.ExitCode}}', id)).toBe('0');
    await docker.api.start(id);
    await waitUntil('a shell in the next run', async () => (await run()).by === 'shell');
  });

  test('ends if such a container shuts down by itself, because its command then fails', async () => {
    const entryPoint = 'until [ -e /tmp/down ]; do sleep 0.1; done; while kill -0 -1; do sleep 0.1; done; exit 0';
    const id = await docker.run('acme/plain', 'sh', '-c', entryPoint);
    const run = await new CheckedContainer(docker, id).residentCommand('sh', '-c', '[ ! -e /tmp/down ]');
    await docker.api.exec(id, ['touch', '/tmp/down']);
    expect(await run()).toMatchObject({ exitCode: 1, by: 'shell' });
    await waitUntil('the end of the container', async () => !(await docker.api.isRunning(id)));
    expect(await docker.docker('inspect', '--format={{.State.ExitCode}}', id)).toBe('0');
  });

  test('leaves a background child running, and keeps its output out of other runs', { tags: 'release' }, async () => {
    const id = await docker.run('acme/plain');
    const container = new CheckedContainer(docker, id);
    const other = await container.residentCommand('sleep', '0.2');
    const child = 'trap "" PIPE; while sleep 0.1; do echo late; done';
    const run = await container.residentCommand('sh', '-c', `[ ! -e /tmp/fork ] || { sh -c '${child}' & }; exit 1`);
    await docker.api.exec(id, ['touch', '/tmp/fork']);
    expect(await run()).toMatchObject({ exitCode: 1, timedOut: false, by: 'shell' });
    expect(await other()).toMatchObject({ output: '', by: 'shell' });
    expect((await docker.top(id)).join()).toContain(child);
  });

  test('follows a replaced working directory', async () => {
    const id = await docker.run('--workdir=/app', 'acme/plain');
    const run = await new CheckedContainer(docker, id).residentCommand('ls');
    await docker.api.exec(id, ['sh', '-c', 'rm -r /app; mkdir -p /app/new']);
    expect(await run()).toMatchObject({ exitCode: 0, output: 'new\n', by: 'shell' });
  });

  test.each([
    ['has no /bin/sh', ['acme/bare'], ['/true']],
    [
      'environment variables',
      ['--env=a.b=c', 'acme/dash', 'sleep', '1000000'],
      ['grep', '-q', 'a.b=c', '/proc/self/environ'],
    ],
  ])('is not used if the log says "%s"', async (reason, args, argv) => {
    const id = await docker.run(...args);
    const container = new CheckedContainer(docker, id);
    const run = container.command(...argv);
    await run();
    expect(await run()).toMatchObject({ exitCode: 0, by: 'exec' });
    await waitUntil('the reason', () => JSON.stringify(container.client.lines).includes(reason));
    await waitForShells(id, 0);
  });

  test('exists once for each agent after Docker restarts with live restore', { tags: 'release' }, async () => {
    const id = await docker.run('acme/plain');
    const surviving = await new CheckedContainer(docker, id, { owner: 'surviving' }).residentCommand('true');
    await new CheckedContainer(docker, id, { owner: 'restarted' }).residentCommand('true');
    await docker.killDaemon();
    await docker.startDaemon();
    expect(await surviving()).toMatchObject({ exitCode: 0 });
    await waitUntil('a new shell', async () => (await surviving()).by === 'shell');
    await new CheckedContainer(docker, id, { owner: 'restarted' }).residentCommand('true');
    expect(await extraProcesses(docker, id)).toEqual([shellProcess, shellProcess]);
  });
});
