// Tests the order of the steps that kill a timed-out command, against a mock engine. test/engine/docker-check.test.ts
// verifies on a real engine that each kill method works.
import { PassThrough } from 'node:stream';
import * as fc from 'fast-check';
import { beforeEach, describe, expect, test } from 'vitest';
import { programOutput } from '../../../../src/host/checks/output-limit.ts';
import { EngineError } from '../../../../src/base/interfaces/index.ts';
import { DockerExec, type EngineRequest, type EngineTransport } from '../../../../src/platform/docker/exec.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import { recordingLogger, recordingMetrics } from '../../../helpers/components/checks.ts';

interface Inspected {
  readonly Running: boolean;
  readonly ExitCode: number | null;
  readonly Pid: number;
}

const running: Inspected = { Running: true, ExitCode: null, Pid: 77 };
const exited: Inspected = { Running: false, ExitCode: 137, Pid: 77 };

let clock: VirtualClock;
let steps: string[];
let counters: Map<string, number>;
let exec: DockerExec;
/** The successive inspect responses for the command. The last one repeats. */
let inspects: Inspected[];
/** The outcome of the kill script: either its exit code, or the HTTP status with which the engine refuses to run it. */
let killer: { exitCode?: number; errorStatus?: number };
let streams: PassThrough[];
let hasShell: boolean;
let commands: string[][];

const frame = (stream: number, text: string): Buffer => {
  const payload = Buffer.from(text);
  const header = Buffer.from([stream, 0, 0, 0, 0, 0, 0, 0]);
  header.writeUInt32BE(payload.length, 4);
  return Buffer.concat([header, payload]);
};

beforeEach(() => {
  clock = new VirtualClock({ drain: () => new Promise((resolve) => void setImmediate(resolve)) });
  steps = [];
  inspects = [running];
  killer = { exitCode: 0 };
  streams = [];
  hasShell = true;
  commands = [];
  let created = 0;
  const kills = new Set<string>();
  const transport: EngineTransport = {
    request: async ({ method, path, body }: EngineRequest) => {
      if (method === 'HEAD' && !hasShell) throw new EngineError('no such file', 404);
      if (method === 'HEAD') return undefined;
      if (path === '/containers/web/json') return { Id: 'web', State: { Pid: 7 } };
      if (path.endsWith('/exec')) {
        const { Cmd, Env } = body as { Cmd: string[]; Env: string[] };
        commands.push(Cmd);
        const isKillCommand = Cmd.some((word) => word.includes('kill -9'));
        steps.push(isKillCommand ? 'kill' : 'create');
        if (!isKillCommand) expect(Env.at(-1)).toMatch(/^PORTOLAN_EXEC=[0-9a-f-]{36}$/);
        else if (killer.errorStatus !== undefined) throw new EngineError('is paused', killer.errorStatus);
        const Id = `exec${++created}`;
        if (isKillCommand) kills.add(Id);
        return { Id };
      }
      const id = path.split('/')[2]!;
      if (kills.has(id)) return { Running: false, ExitCode: killer.exitCode, Pid: 1 };
      const [next, ...rest] = inspects;
      if (rest.length > 0) inspects = rest;
      steps.push(`inspect ${next!.Running ? 'running' : 'gone'} ${next!.Pid}`);
      return next;
    },
    stream: async ({ path }: EngineRequest) => {
      const stream = new PassThrough();
      streams.push(stream);
      if (kills.has(path.split('/')[2]!)) stream.end();
      return stream;
    },
  };
  const metrics = recordingMetrics();
  counters = metrics.counters;
  exec = new DockerExec({
    transport,
    clock,
    random: new SeededRandom(1),
    logger: recordingLogger().logger,
    metrics: metrics.metrics,
    procPath: '/nonexistent',
  });
});

const options = { argv: ['probe'], timeoutMs: 1000, outputBytesMax: 4096 };

describe('a timed-out command', () => {
  test('a timed-out command is killed only after the engine has started it', async () => {
    inspects = [{ ...running, Pid: 0 }, { Running: false, ExitCode: null, Pid: 0 }, running, exited];
    const result = exec.run('web', options);
    await clock.advance(5000);
    expect(await result).toMatchObject({ timedOut: true, ended: { gone: true } });
    expect(steps).toEqual([
      'create',
      'inspect running 0',
      'inspect gone 0',
      'inspect running 77',
      'kill',
      'inspect gone 77',
    ]);
  });

  test('a timed-out command that survives the kill is reported and counted as an orphan', async () => {
    const result = exec.run('web', options);
    await clock.advance(10_000);
    expect(await result).toMatchObject({ exitCode: null, timedOut: true, ended: { gone: false } });
    expect(counters.get('docker.exec.orphan')).toBe(1);
  });

  test('a failed kill of a timed-out command is retried once, before the next command in the same container', async () => {
    killer = { errorStatus: 409 };
    const first = exec.run('web', options);
    await clock.advance(10_000);
    expect((await first).ended).toMatchObject({ gone: false, by: expect.stringContaining('paused or stopped') });
    killer = { exitCode: 0 };
    inspects = [{ Running: false, ExitCode: 0, Pid: 78 }];
    for (const expected of [['kill', 'create'], ['create']]) {
      steps.length = 0;
      const next = exec.run('web', options);
      while (!steps.includes('create')) await clock.advance(0);
      await clock.advance(0);
      streams.at(-1)!.end();
      expect(await next).toMatchObject({ exitCode: 0 });
      expect(steps.slice(0, expected.length)).toEqual(expected);
    }
  });
});

test('the output contains stdout and stderr, regardless of chunk boundaries', async () => {
  const all = Buffer.concat([frame(1, 'out '), frame(2, 'err '), frame(1, ''), frame(1, 'x'.repeat(300))]);
  await fc.assert(
    fc.asyncProperty(fc.array(fc.nat(all.length), { maxLength: 12 }), async (cuts) => {
      inspects = [{ Running: false, ExitCode: 1, Pid: 5 }];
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

describe('a container without a shell', () => {
  beforeEach(() => void (hasShell = false));

  async function run(argv: string[], ExitCode: number, written = '', outputBytesMax = 4096) {
    inspects = [{ Running: false, ExitCode, Pid: 5 }];
    const result = exec.run('web', { ...options, argv, outputBytesMax });
    while (streams.length === 0) await clock.advance(0);
    streams[0]!.end(written);
    const { output, outputBytesTotal, exitCode } = await result;
    return { exitCode, text: programOutput(output, outputBytesTotal) };
  }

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
    ['/busybox/sh', 'probe || exit 2'],
  ])('%s -c %j is run as it is written', async (shell, script) => {
    expect(await run([shell, '-c', script], 127)).toMatchObject({ exitCode: 127 });
    expect(commands).toEqual([[shell, '-c', script]]);
  });

  test('a shell runs the whole command if there is one', async () => {
    hasShell = true;
    await run(['/bin/sh', '-c', 'probe || exit 2'], 2);
    expect(commands).toEqual([['/bin/sh', '-c', 'probe || exit 2']]);
  });
});
