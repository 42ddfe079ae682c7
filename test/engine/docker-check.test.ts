// Tests Docker checks on a real engine: their results, their output and especially the termination of commands that
// hang. `docker top` verifies which processes remain in the container.
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { CheckManager } from '../../src/host/checks/index.ts';
import type { ExecResult } from '../../src/base/interfaces/index.ts';
import { SystemProcessRunner } from '../../src/platform/process-runner.ts';
import { SystemClock } from '../../src/platform/system-clock.ts';
import { SeededRandom } from '../helpers/sim/seeded-random.ts';
import { waitUntil } from '../helpers/wait.ts';
import { recordingLogger, recordingMetrics } from '../helpers/components/checks.ts';
import { engineSkipReason, startEngine, type TestEngine } from '../helpers/engine/dockerd.ts';
import { realEngine, type RealEngine } from './support/real-engine.ts';

const skipped = engineSkipReason();
const limits = { timeoutMs: 20_000, outputBytesMax: 4096 };
const short = { timeoutMs: 1500, outputBytesMax: 4096 };
/** The timeout for 120 check runs on a busy machine, in ms. */
const manyRunsLimitMs = 50_000;
const text = (result: ExecResult): string => Buffer.from(result.output).toString('utf8');

describe.skipIf(skipped !== undefined)('on a real engine', () => {
  let docker: TestEngine;
  let local: RealEngine;
  let remote: RealEngine;
  let plain: string;
  let bare: string;

  beforeAll(async () => {
    docker = await startEngine();
    local = realEngine(docker.host);
    remote = realEngine(docker.host, { remote: true });
    plain = await docker.run('acme/plain');
    bare = await docker.run('acme/bare');
  });

  afterAll(async () => {
    await docker?.close();
  });

  const waitForProcesses = (container: string, ...commands: readonly string[]): Promise<unknown> =>
    waitUntil(commands.join(), async () => {
      const running = await docker.top(container);
      return commands.every((command) => running.includes(command));
    });

  /** Runs a command whose timeout expires as soon as the given processes are running, however long that takes. */
  async function execUntilTimeout(
    { engine, clock }: RealEngine,
    container: string,
    options: { readonly argv: readonly string[]; readonly user?: string },
    ...processes: readonly string[]
  ): Promise<ExecResult> {
    const expire = clock.holdNext(short.timeoutMs);
    const [result] = await Promise.all([
      engine.exec(container, { ...options, ...short }),
      waitForProcesses(container, ...processes).finally(expire),
    ]);
    return result;
  }

  describe('a docker check', () => {
    let running: CheckManager | undefined;

    afterEach(async () => {
      await running?.stop();
    });

    function start(): { checks: CheckManager; statuses: string[] } {
      const statuses: string[] = [];
      const clock = new SystemClock();
      const checks = new CheckManager({
        clock,
        random: new SeededRandom(1),
        logger: recordingLogger().logger,
        metrics: recordingMetrics().metrics,
        processRunner: new SystemProcessRunner({ clock }),
        engines: [remote.engine],
        aliasSource: {
          local: () => ({ hasService: () => true, checks: () => [] }),
          onLocalChange: () => () => undefined,
          watchNode: () => () => undefined,
        },
        onStatus: (checkId, status, output) => statuses.push(`${checkId} ${status}: ${output}`),
      });
      running = checks;
      return { checks, statuses };
    }

    test('a Docker check is passing for exit code 0, warning for 1, and critical for 2, a missing program or a timeout, and its output includes stderr and timeouts', async () => {
      const { checks, statuses } = start();
      const initial = { status: 'critical', output: '' };
      const add = (id: string, ...scriptArgs: string[]): void => {
        checks.add(
          id,
          { dockerContainerId: plain, scriptArgs, intervalMs: 1000, timeoutMs: limits.timeoutMs },
          initial,
        );
      };
      add('zero', 'sh', '-c', 'echo out; echo err >&2');
      add('one', 'sh', '-c', 'echo careful >&2; exit 1');
      add('two', 'sh', '-c', 'exit 2');
      add('missing', '/no/such/program');
      const hang = {
        dockerContainerId: plain,
        scriptArgs: ['sh', '-c', 'echo begin; sleep 999'],
        intervalMs: 1000,
        timeoutMs: 1500,
      };
      const expire = remote.clock.holdNext(hang.timeoutMs);
      checks.add('hang', hang, initial);
      await waitForProcesses(plain, 'sleep 999').finally(expire);
      const statusOf = (id: string): Promise<string> =>
        waitUntil(id, () => statuses.find((status) => status.startsWith(`${id} `)));
      // The engine does not preserve the order between stdout and stderr.
      expect(await statusOf('zero')).toMatch(/^zero passing: (out\nerr|err\nout)\n$/);
      expect(await statusOf('one')).toBe('one warning: careful\n');
      expect(await statusOf('two')).toBe('two critical: exit status 2');
      expect(await statusOf('missing')).toMatch(/^missing critical: .*no such file or directory/s);
      expect(await statusOf('hang')).toBe('hang critical: Timed out (1.5s) running check\n\nbegin\n');
      await checks.stop();
      await expect.poll(() => docker.top(plain)).toEqual(['sleep 1000000']);
    });

    test('sixty concurrent checks each run at least twice and pass', async () => {
      const { checks, statuses } = start();
      const ids = Array.from({ length: 60 }, (_, at) => `check-${at}`);
      for (const id of ids) {
        const definition = { dockerContainerId: plain, scriptArgs: ['echo', 'ok'], intervalMs: 5000 };
        checks.add(id, definition, { status: 'critical', output: '' });
      }
      const runs = (id: string): number => statuses.filter((status) => status === `${id} passing: ok\n`).length;
      await waitUntil(
        () => `two runs of each\n${statuses.join('')}`,
        () => ids.every((id) => runs(id) >= 2),
        manyRunsLimitMs,
      );
      expect(new Set(statuses).size).toBe(ids.length);
    });
  });

  const hanging = [
    ['a command', 'echo hi; sleep 100', ['sleep 100']],
    ['a command that ignores signals', 'trap "" TERM HUP INT QUIT; sleep 101; sleep 102', ['sleep 101']],
    ['a background child', 'sleep 103 & sleep 104', ['sleep 103', 'sleep 104']],
    ['a child in another session', 'setsid sleep 105 & sleep 106; echo', ['sleep 105', 'sleep 106']],
    ['a tree', 'sh -c "sh -c \\"sleep 107; true\\"; true"; true', ['sleep 107']],
  ] as const;

  describe.each([
    ["when the agent can see the host's processes", () => local, /^host: /],
    ["when the agent cannot see the host's processes", () => remote, /^shell: /],
  ])('%s', (_name, real, by) => {
    test.each(hanging)('%s that hangs is terminated after its timeout', async (_what, script, processes) => {
      const result = await execUntilTimeout(real(), plain, { argv: ['sh', '-c', script] }, ...processes);
      expect(result).toMatchObject({
        exitCode: null,
        timedOut: true,
        ended: { gone: true, by: expect.stringMatching(by) },
      });
      expect(await docker.top(plain)).toEqual(['sleep 1000000']);
    });

    test('if a child keeps the output open after the command exits, the exit code is used and the child is terminated', async () => {
      // Docker closes the output two seconds after the exit, so the timeout must end well before that.
      const argv = ['sh', '-c', 'echo done; sleep 108 & exit 1'];
      const result = await real().engine.exec(plain, { argv, ...limits, timeoutMs: 1000 });
      expect(result).toMatchObject({ exitCode: 1, timedOut: false, ended: { gone: true } });
      expect(text(result)).toBe('done\n');
      expect(await docker.top(plain)).toEqual(['sleep 1000000']);
    });

    test('a timeout before the engine starts the command leaves no process behind', async () => {
      const run = (): Promise<ExecResult> =>
        real().engine.exec(plain, { argv: ['sleep', '116'], ...limits, timeoutMs: 1 });
      const results = await Promise.all(Array.from({ length: 8 }, run));
      for (const result of results) expect(result).toMatchObject({ timedOut: true, ended: { gone: true } });
      expect(await docker.top(plain)).toEqual(['sleep 1000000']);
    });

    test('an aborted command runs until its timeout', async () => {
      const abort = new AbortController();
      const expire = real().clock.holdNext(short.timeoutMs);
      const running = real().engine.exec(plain, { argv: ['sleep', '109'], ...short }, abort.signal);
      const outcome = running.catch((error: unknown) => error);
      await waitUntil('the command to run', async () => (await docker.top(plain)).includes('sleep 109'));
      abort.abort(new Error('check removed'));
      expect(await outcome).toMatchObject({ message: 'check removed' });
      expect(await docker.top(plain)).toContain('sleep 109');
      expire();
      await expect.poll(() => docker.top(plain)).toEqual(['sleep 1000000']);
    });
  });

  test('a command that runs as a non-root user is terminated as that user', async () => {
    const options = { argv: ['sh', '-c', 'id -u; sleep 110'], user: '1000:1000' };
    const result = await execUntilTimeout(remote, plain, options, 'sleep 110');
    expect(text(result)).toBe('1000\n');
    expect(result.ended).toMatchObject({ gone: true });
    expect(await docker.top(plain)).toEqual(['sleep 1000000']);
  });

  describe('a container without a shell', () => {
    test('the command is killed from the host if host processes are visible', async () => {
      const result = await execUntilTimeout(local, bare, { argv: ['/sleep', '111'] }, '/sleep 111');
      expect(result).toMatchObject({ timedOut: true, ended: { gone: true, by: expect.stringMatching(/^host: /) } });
      expect(await docker.top(bare)).toEqual(['/sleep 1000000']);
    });

    test('the command is terminated through its TTY if host processes are not visible', async () => {
      const result = await execUntilTimeout(remote, bare, { argv: ['/sleep', '112'] }, '/sleep 112');
      expect(result).toMatchObject({ timedOut: true, ended: { gone: true, by: expect.stringMatching(/^tty: /) } });
      expect(result.outputBytesTotal).toBe(0);
      expect(await docker.top(bare)).toEqual(['/sleep 1000000']);
      expect(await remote.engine.exec(bare, { argv: ['/true'], ...limits })).toMatchObject({ exitCode: 0 });
    });
  });

  test('the end of the output is kept, and the total size is counted', async () => {
    const argv = ['sh', '-c', 'seq 1 20000'];
    const result = await remote.engine.exec(plain, { argv, timeoutMs: 20_000, outputBytesMax: 12 });
    expect(text(result)).toBe('19999\n20000\n');
    expect(result.outputBytesTotal).toBe(108_894);
  });

  test('the deleted source of a bind mount does not return as a directory', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'portolan-mount-'));
    onTestFinished(() => rm(directory, { recursive: true }));
    const source = join(directory, 'app.conf');
    await writeFile(source, '');
    const id = await docker.run('-v', `${source}:/app.conf:ro`, 'acme/plain');
    await rm(source);
    expect(await remote.engine.exec(id, { argv: ['true'], ...limits })).toMatchObject({ exitCode: 0 });
    expect(await readdir(directory)).toEqual([]);
  });

  test('each run creates exactly one exec, after one that looks for a shell', async () => {
    const id = await docker.run('acme/plain');
    const since = String(Math.floor(Date.now() / 1000));
    for (let i = 0; i < 3; i++) await remote.engine.exec(id, { argv: ['true'], ...limits });
    const until = String(Math.floor(Date.now() / 1000) + 1);
    const seen = await docker.docker(
      'events',
      '--since',
      since,
      '--until',
      until,
      '--filter',
      `container=${id}`,
      '--format',
      '{{.Action}}',
    );
    const commands = [...seen.matchAll(/^exec_create: (.*)/gm)].map(([, command]) => command!.trim());
    expect(commands).toEqual(['/bin/sh -c exit', 'true', 'true', 'true']);
  });

  describe('while the command runs', () => {
    test('if the container is paused, the orphaned command is counted, logged and terminated before the next run', async () => {
      const id = await docker.run('acme/plain');
      const real = realEngine(docker.host, { remote: true });
      const expire = real.clock.holdNext(short.timeoutMs);
      const running = real.engine.exec(id, { argv: ['sh', '-c', 'sleep 113'], ...short });
      await waitUntil('the command to run', async () => (await docker.top(id)).includes('sleep 113'));
      await docker.docker('pause', id);
      expire();
      expect(await running).toMatchObject({
        timedOut: true,
        ended: { gone: false, by: expect.stringContaining('paused') },
      });
      expect(real.counters.get('docker.exec.orphan')).toBe(1);
      expect(real.lines).toContainEqual(
        expect.objectContaining({ level: 'warn', fields: expect.objectContaining({ container: id }) }),
      );
      await docker.docker('unpause', id);
      expect(await docker.top(id)).toContain('sleep 113');
      expect(await real.engine.exec(id, { argv: ['true'], ...limits })).toMatchObject({ exitCode: 0 });
      expect(await docker.top(id)).toEqual(['sleep 1000000']);
    });

    test.each([
      ['stopped', ['stop', '-t', '0']],
      ['killed', ['kill']],
    ])('if the container is %s, the command is killed', async (_what, command) => {
      const id = await docker.run('acme/plain');
      const running = remote.engine.exec(id, { argv: ['sleep', '114'], ...limits });
      await waitUntil('the command to run', async () => (await docker.top(id)).includes('sleep 114'));
      await docker.docker(...command, id);
      expect((await running).exitCode).toBe(137);
    });

    test('if the container is removed, the exec returns an exit code or a 404 and does not hang', async () => {
      const id = await docker.run('acme/plain');
      const running = remote.engine.exec(id, { argv: ['sleep', '115'], ...limits });
      const outcome = running.then(
        ({ exitCode }) => exitCode,
        // The engine client treats a 404 for an exec as an engine outage, so the status code is in the error's `cause`.
        (error: unknown) => (error as { cause?: { statusCode?: number } }).cause?.statusCode,
      );
      await waitUntil('the command to run', async () => (await docker.top(id)).includes('sleep 115'));
      await docker.docker('rm', '-f', id);
      expect([137, 404]).toContain(await outcome);
    });
  });

  test('an exec in a paused, stopped or removed container fails with Consul’s error message', async () => {
    const id = await docker.run('acme/plain');
    const exec = (container: string): Promise<ExecResult> =>
      remote.engine.exec(container, { argv: ['true'], ...limits });
    await docker.docker('pause', id);
    await expect(exec(id)).rejects.toThrow(`create exec failed since container ${id} is paused or stopped`);
    await docker.docker('unpause', id);
    await docker.docker('kill', id);
    await expect(exec(id)).rejects.toThrow(`create exec failed since container ${id} is paused or stopped`);
    await docker.docker('rm', id);
    await expect(exec(id)).rejects.toThrow(`create exec failed for unknown container ${id}`);
  });

  test('without an engine, the error explains how to fix it', async () => {
    const { engine } = realEngine('unix:///tmp/portolan-no-such.sock');
    await expect(engine.exec('x', { argv: ['true'], ...limits })).rejects.toThrow(
      /^create exec failed for container x: cannot connect to the Docker daemon at .*Start Docker/,
    );
  });
});
