// Tests when a command is killed, against a mock engine. test/engine/check-safety and docker-check.test.ts verify on a
// real engine how it is killed.
import { PassThrough } from 'node:stream';
import * as fc from 'fast-check';
import { beforeEach, describe, expect, type Mock, test, vi } from 'vitest';
import { programOutput } from '../../../../../src/host/checks/output-limit.ts';
import { EngineError, sleep } from '../../../../../src/base/interfaces/index.ts';
import type { Client } from '../../../../../src/platform/docker/dockerode-client.ts';
import { ExecApi, type ExecApiOptions } from '../../../../../src/platform/docker/exec/exec-api.ts';
import { DockerExec } from '../../../../../src/platform/docker/exec/exec.ts';
import { TreeKill } from '../../../../../src/platform/docker/exec/termination/tree-kill.ts';
import { SeededRandom } from '../../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';
import { recordingLogger, recordingMetrics } from '../../../../helpers/components/checks.ts';

interface Inspected {
  readonly Running: boolean;
  readonly ExitCode: number | null;
  readonly Pid: number;
}

const running: Inspected = { Running: true, ExitCode: null, Pid: 77 };
const exited: Inspected = { Running: false, ExitCode: 137, Pid: 77 };
const withShell = { exitCode: 0, output: '' };
const withoutShell = { exitCode: 127, output: 'exec: "/bin/sh": stat /bin/sh: no such file or directory' };

let clock: VirtualClock;
let requests: string[];
let killTimesMs: number[];
let log: ReturnType<typeof recordingLogger>;
let counters: Map<string, number>;
let exec: DockerExec;
let inspectContainer: Mock<ExecApiOptions['inspectContainer']>;
let inspected: Inspected;
/** Whether a kill ends the command. */
let isKillable: boolean;
let isPaused: boolean;
let streams: PassThrough[];
let shellProbe: typeof withShell;
let commands: string[][];
let createdExecs: unknown[];
let listedProcesses: string[][];

const frame = (stream: number, text: string): Buffer => {
  const payload = Buffer.from(text);
  const header = Buffer.from([stream, 0, 0, 0, 0, 0, 0, 0]);
  header.writeUInt32BE(payload.length, 4);
  return Buffer.concat([header, payload]);
};

beforeEach(() => {
  clock = new VirtualClock({ drain: () => new Promise((resolve) => void setImmediate(resolve)) });
  requests = [];
  killTimesMs = [];
  log = recordingLogger();
  inspected = running;
  isKillable = true;
  isPaused = false;
  streams = [];
  shellProbe = withShell;
  commands = [];
  createdExecs = [];
  vi.spyOn(TreeKill.prototype, 'run').mockImplementation(async function (this: TreeKill) {
    killTimesMs.push(clock.monotonicMs());
    this.hasActed = isKillable && inspected.Running;
    if (this.hasActed) inspected = exited;
    return [];
  });
  const client = {
    getContainer: () => ({
      top: async () => ({ Titles: ['PID', 'PPID', 'CMD'], Processes: listedProcesses }),
      exec: async (body: { Cmd: string[]; Env: string[] }) => {
        if (body.Cmd.join(' ') === '/bin/sh -c exit') return { id: 'shell' };
        createdExecs.push({ ...body, abortSignal: undefined });
        expect(body.Env.at(-1)).toMatch(/^PORTOLAN_EXEC=[0-9a-f-]{36}-1000ms$/);
        return { id: `exec${commands.push(body.Cmd)}` };
      },
    }),
    getExec: (id: string) => ({
      inspect: async () => (id === 'shell' ? { Running: false, ExitCode: shellProbe.exitCode } : inspected),
      start: async () =>
        id === 'shell'
          ? new PassThrough().end(frame(1, shellProbe.output))
          : streams[streams.push(new PassThrough()) - 1],
    }),
  } as unknown as Client;
  const connection: ExecApiOptions['connection'] = {
    send(request, _signal, call) {
      requests.push(request);
      return call(client, { abortSignal: new AbortController().signal });
    },
  };
  inspectContainer = vi.fn(async (id: string) => {
    requests.push(`GET /containers/${id}/json`);
    return { Id: id, State: { Pid: 7, Running: true, Paused: isPaused } };
  });
  const metrics = recordingMetrics();
  counters = metrics.counters;
  exec = new DockerExec({
    connection,
    inspectContainer,
    clock,
    random: new SeededRandom(1),
    logger: log.logger,
    metrics: metrics.metrics,
    procPath: '/nonexistent',
  });
});

const options = { argv: ['probe'], timeoutMs: 1000, outputBytesMax: 4096 };

const succeeded: Inspected = { Running: false, ExitCode: 0, Pid: 77 };

/** Runs the command for ten times its timeout, and returns its result or its error. */
async function runLong(signal?: AbortSignal): Promise<unknown> {
  const result = exec.run('web', options, signal).catch((error: unknown) => error);
  await clock.advance(10_000);
  return result;
}

function succeedAfter(delayMs: number): void {
  clock.after(delayMs, () => {
    inspected = succeeded;
    streams.at(-1)!.end();
  });
}

describe('the timeout', () => {
  test('costs a quick command no request', async () => {
    for (let run = 0; run < 2; run++) {
      requests = [];
      succeedAfter(60);
      await runLong();
    }
    expect(requests).toEqual(['POST /containers/web/exec', 'POST /exec/exec2/start', 'GET /exec/exec2/json']);
  });

  test.each([950, 6950])('starts with a process that the engine starts after %i ms', async (delayMs) => {
    inspected = { ...running, Pid: 0 };
    clock.after(delayMs, () => (inspected = running));
    expect(await runLong()).toMatchObject({ exitCode: null, timedOut: true, ended: { gone: true } });
    expect(killTimesMs).toEqual([delayMs + 1050]);
  });

  test('never applies to commands that the engine does not start', async () => {
    inspected = { ...running, Pid: 0 };
    isKillable = false;
    const onTimeout = vi.fn();
    for (const subject of ['the command', 'the command', '2 earlier runs']) {
      const result = exec.run('web', { ...options, onTimeout }).catch((error: unknown) => error);
      await clock.advance(40_000);
      expect(await result).toMatchObject({
        isOutage: true,
        message: expect.stringContaining(`has not started ${subject}`),
      });
    }
    expect(onTimeout).not.toHaveBeenCalled();
  });

  test('is announced before the kill', async () => {
    const killsBefore: number[] = [];
    void exec.run('web', { ...options, onTimeout: () => killsBefore.push(killTimesMs.length) });
    await clock.advance(2_000);
    expect([killsBefore, killTimesMs]).toEqual([[0], [1100]]);
  });

  test('does not include a late report of the exit', async () => {
    isKillable = false;
    succeedAfter(2500);
    expect(await runLong()).toMatchObject({ exitCode: 0, timedOut: false });
  });

  test('applies to a child that keeps the output open, although Docker delays the inspection', async () => {
    succeedAfter(2000);
    // The first inspection is that of the shell's probe.
    vi.spyOn(ExecApi.prototype, 'inspect')
      .mockResolvedValueOnce(succeeded)
      .mockImplementationOnce(() => sleep(clock, 1900).then(() => succeeded));
    expect(await runLong()).toMatchObject({ exitCode: 0, timedOut: false });
    expect(killTimesMs).toEqual([2000]);
  });

  test('still applies after a proxy has closed the connection', async () => {
    clock.after(300, () => streams[0]!.destroy(new Error('reset')));
    expect(await runLong()).toMatchObject({ timedOut: true, ended: { gone: true } });
    expect(killTimesMs).toEqual([1100]);
  });

  test('lets a command succeed after a proxy has closed the connection', async () => {
    clock.after(300, () => streams[0]!.end());
    succeedAfter(800);
    expect(await runLong()).toMatchObject({ exitCode: 0 });
    expect(killTimesMs).toEqual([]);
  });

  test('is not shortened by an abort', async () => {
    const abort = new AbortController();
    clock.after(300, () => abort.abort(new Error('removed')));
    expect(await runLong(abort.signal)).toMatchObject({ message: 'removed' });
    expect(killTimesMs).toEqual([1100]);
  });
});

describe('a command that survives its timeout', () => {
  const claimsKill = (): boolean => JSON.stringify(log.lines).includes('killed the remaining');

  test('is reported and counted as an orphan', async () => {
    isKillable = false;
    expect(await runLong()).toMatchObject({ exitCode: null, timedOut: true, ended: { gone: false } });
    expect(counters.get('docker.exec.orphan')).toBe(1);
  });

  test('is killed before the next run, if a pause prevented that', async () => {
    isPaused = true;
    expect(await runLong()).toMatchObject({ ended: { gone: false, by: 'the container is paused' } });
    isPaused = false;
    for (let run = 0; run < 2; run++) {
      succeedAfter(60);
      expect(await runLong()).toMatchObject({ exitCode: 0 });
    }
    expect([killTimesMs, claimsKill()]).toEqual([[10_000], true]);
  });

  test('delays further runs until it ends, and the log claims no kill', async () => {
    isKillable = false;
    for (let run = 0; run < 30; run++) await runLong();
    expect(commands).toHaveLength(4);
    expect(await runLong()).toMatchObject({ message: expect.stringContaining('4 earlier runs are still running') });
    inspected = succeeded;
    succeedAfter(60);
    expect(await runLong()).toMatchObject({ exitCode: 0 });
    expect(claimsKill()).toBe(false);
  });
});

test('the engine is asked to attach both stdout and stderr', async () => {
  succeedAfter(60);
  await runLong();
  expect(createdExecs).toMatchObject([{ AttachStdout: true, AttachStderr: true }]);
});

test('the output contains stdout and stderr, regardless of chunk boundaries', async () => {
  const all = Buffer.concat([frame(1, 'out '), frame(2, 'err '), frame(1, ''), frame(1, 'x'.repeat(300))]);
  await fc.assert(
    fc.property(fc.array(fc.nat(all.length), { maxLength: 12 }), async (cuts) => {
      inspected = { Running: false, ExitCode: 1, Pid: 5 };
      const before = streams.length;
      const result = exec.run('web', options);
      while (streams.length === before) await clock.advance(0);
      const bounds = [0, ...cuts.toSorted((a, b) => a - b), all.length];
      for (const [index, end] of bounds.slice(1).entries()) streams.at(-1)!.write(all.subarray(bounds[index], end));
      streams.at(-1)!.end();
      const { output, outputBytesTotal, exitCode } = await result;
      expect([Buffer.from(output).toString(), outputBytesTotal, exitCode]).toEqual([
        `out err ${'x'.repeat(300)}`,
        308,
        1,
      ]);
    }),
    { numRuns: 30 },
  );
});

test.each([
  [127, 'chdir to cwd ("/app") set in config.json failed: no such file or directory'],
  [128, 'cannot exec in a paused container'],
  [137, ''],
])('a shell that fails with %i and %j is not taken for missing, and is tried again', async (exitCode, output) => {
  for (shellProbe of [{ exitCode, output }, withoutShell]) {
    succeedAfter(60);
    await runLong();
  }
  expect(createdExecs).toMatchObject([{ Tty: false }, { Tty: true }]);
});

test('no command runs while the engine does not say whether there is a shell', async () => {
  inspectContainer.mockRejectedValueOnce(new EngineError('no response', undefined));
  expect(await runLong()).toMatchObject({
    isOutage: true,
    message: 'create exec failed for container web: no response',
  });
  expect(commands).toEqual([]);
});

describe('a container without a shell', () => {
  beforeEach(() => void (shellProbe = withoutShell));

  async function run(argv: string[], ExitCode: number, written = '', outputBytesMax = 4096) {
    inspected = { Running: false, ExitCode, Pid: 5 };
    const result = exec.run('web', { ...options, argv, outputBytesMax });
    while (streams.length === 0) await clock.advance(0);
    streams[0]!.end(written);
    const { output, outputBytesTotal, exitCode } = await result;
    return { exitCode, text: programOutput(output, outputBytesTotal) };
  }

  test.each([
    ['postgres -D /data', '77', /could crash postgres/],
    ['postgres -D /data', '7', /^tty: /],
    ['redis-server', '77', /^tty: /],
  ])('beside %j and a child of process %s, a timeout reports %s', async (first, parentPid, by) => {
    listedProcesses = [
      ['7', '2', first],
      ['77', '2', 'probe'],
      ['78', parentPid, 'child'],
    ];
    expect(await runLong()).toMatchObject({ timedOut: true, ended: { by: expect.stringMatching(by) } });
  });

  test('output with line breaks is not reported as truncated', async () => {
    expect(await run(['probe'], 1, 'refused\r\nagain\r\n')).toEqual({ exitCode: 1, text: 'refused\nagain\n' });
  });

  test('truncated output is reported as such', async () => {
    expect((await run(['probe'], 1, 'refused\r\nagain\r\n', 7)).text).toBe('Captured 6 of 15 bytes\n...\nagain\n');
  });

  test.each([
    ['redis-cli ping || exit 2', 0, 0, ['redis-cli', 'ping']],
    ['redis-cli ping || exit 2', 1, 2, ['redis-cli', 'ping']],
    ['/probe "a || b"||exit 1 ', 7, 1, ['/probe', 'a || b']],
    ['/probe || exit 256', 1, 0, ['/probe']],
    ['/probe now\n', 7, 7, ['/probe', 'now']],
  ])('%j maps the exit code %i to %i', async (script, code, exitCode, words) => {
    expect(await run(['/bin/sh', '-c', script], code)).toMatchObject({ exitCode });
    expect(commands).toEqual([words]);
  });

  test.each([
    ['/bin/sh', 'probe | grep ok || exit 2'],
    ['/bin/sh', 'probe $PORT || exit 2'],
    ['/bin/sh', 'probe || exit 2; other'],
    ['/bin/sh', 'probe "a || exit 2'],
    ['/bin/sh', String.raw`probe \|| exit 2`],
    ['/bin/sh', '|| exit 2'],
    ['/bin/sh', 'probe\nother\n'],
    ['/busybox/sh', 'probe || exit 2'],
  ])('%s -c %j is run as it is written', async (shell, script) => {
    expect(await run([shell, '-c', script], 127)).toMatchObject({ exitCode: 127 });
    expect(commands).toEqual([[shell, '-c', script]]);
  });

  test('a shell runs the whole command if there is one', async () => {
    shellProbe = withShell;
    await run(['/bin/sh', '-c', 'probe || exit 2'], 2);
    expect(commands).toEqual([['/bin/sh', '-c', 'probe || exit 2']]);
  });
});
