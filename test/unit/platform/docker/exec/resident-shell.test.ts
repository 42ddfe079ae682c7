// Tests the protocol and the decisions of the resident shell with a simulated shell on a virtual clock.
// test/engine/resident-shell runs the scripts in real shells.
import { execFileSync } from 'node:child_process';
import { Duplex } from 'node:stream';
import { expect, test, vi } from 'vitest';
import {
  type ContainerInspect,
  type DockerEngine,
  EngineError,
  type ExecResult,
} from '../../../../../src/base/interfaces/index.ts';
import { ResidentCommand } from '../../../../../src/platform/docker/exec/resident-shell/command.ts';
import { ShellPool } from '../../../../../src/platform/docker/exec/resident-shell/pool.ts';
import { Reply } from '../../../../../src/platform/docker/exec/shell-protocol/reply.ts';
import { runScript } from '../../../../../src/platform/docker/exec/resident-shell/scripts.ts';
import { DockerExec } from '../../../../../src/platform/docker/exec/exec.ts';
import { recordingLogger, recordingMetrics } from '../../../../helpers/components/checks.ts';
import { SeededRandom } from '../../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../../helpers/sim/virtual-clock.ts';

const timeoutMs = 10_000;
/** In a simulated reply, `@` stands for the token. */
const started = '@ started 7\n';
const complete = (output: string, code = 0): string => `${started}${output}@ exited ${code}\n@ ended 0\n`;
const textOf = ({ output }: ExecResult): string => Buffer.from(output).toString();

class FakeShell extends Duplex {
  readonly #replyTo: (script: string) => string;
  #token = '';

  constructor(replyTo: (script: string) => string) {
    super();
    this.#replyTo = replyTo;
  }

  override _read(): void {}

  override _write(script: Buffer, _encoding: string, done: () => void): void {
    const start = script.indexOf('\x1e');
    this.#token = script.toString('latin1', start, script.indexOf(' ', start));
    if (start >= 0) this.print(this.#replyTo(script.toString()));
    done();
  }

  print(text: string): void {
    const payload = Buffer.from(text.replaceAll('@', this.#token));
    this.push(Buffer.concat([Buffer.from([1, 0, 0, 0, 0, 0, 0, payload.length]), payload]));
  }
}

function setUp() {
  const clock = new VirtualClock({ drain: () => new Promise((resolve) => setImmediate(resolve)) });
  const shells: FakeShell[] = [];
  const state = {
    container: { Id: 'c1' } as ContainerInspect,
    probe: complete('A=1\0', 127),
    trial: complete('PORTOLAN_EXEC=x\0A=1\0'),
    reply: complete('shell'),
    exec: { exitCode: 0, output: Buffer.from('exec'), outputBytesTotal: 4, timedOut: false } as ExecResult,
  };
  const replyTo = (script: string): string => {
    if (script.startsWith('exec ')) return state.probe;
    return script.includes('/proc/self/environ') ? state.trial : state.reply;
  };
  const events = vi.fn<DockerEngine['events']>(() => new Promise(() => undefined));
  const engine = { exec: vi.fn(async () => state.exec), inspectContainer: vi.fn(async () => state.container), events };
  const emit = (Action: string, Attributes = {}, ID = 'c1'): void =>
    events.mock.lastCall![1].onEvent({
      Type: 'container',
      Action,
      Actor: { ID, Attributes },
      time: 5,
      timeNano: '5000000001',
    });
  const processes = { openShell: async () => shells[shells.push(new FakeShell(replyTo)) - 1]! };
  const deps = { clock, random: new SeededRandom(1), logger: recordingLogger().logger };
  const unused = { connection: { send: vi.fn() }, inspectContainer: vi.fn() };
  const { terminator } = new DockerExec({ ...deps, ...unused, metrics: recordingMetrics().metrics });
  const sweep = vi.spyOn(terminator, 'sweep').mockResolvedValue();
  const kill = vi.spyOn(terminator, 'kill').mockImplementation(async () => {
    shells.at(-1)!.print('@ exited 137\n@ ended 0\n');
    return { gone: true, by: 'killed', wasSignaled: true };
  });
  const pool = new ShellPool({ ...deps, engine, processes, terminator });
  const run = async (command: ResidentCommand, signal = new AbortController().signal): Promise<ExecResult> => {
    let isSettled = false;
    const result = command.run(signal);
    void Promise.allSettled([result]).then(() => (isSettled = true));
    await clock.advanceUntil(() => isSettled, 2 * timeoutMs);
    return result;
  };
  /** Returns a command after its first run, which must be an exec. */
  const add = async (container = 'c1', argv = ['check'], further = {}): Promise<ResidentCommand> => {
    const command = new ResidentCommand(pool, container, { argv, timeoutMs, outputBytesMax: 100, ...further }, 'agent');
    expect(await run(command)).toBe(state.exec);
    return command;
  };
  return { clock, shells, state, engine, terminator, kill, sweep, run, add, emit };
}

test('a reply is parsed in chunks of every size, and output cannot imitate a record', () => {
  const output = 'a\0\x1eother ended 0\n\x1enonc\x1e';
  const bytes = Buffer.from(`warning\n${started}${output}@ exited 3\nlate@ ended 0\n`.replaceAll('@', '\x1enonce'));
  for (let size = 1; size <= bytes.length; size++) {
    const reply = new Reply('nonce', 100);
    for (let at = 0; at < bytes.length; at += size) {
      expect(reply.hasEnded).toBe(false);
      reply.push(bytes.subarray(at, at + size));
    }
    expect([reply.pid, reply.exitCode, reply.hasEnded]).toEqual([7, 3, true]);
    expect(Buffer.from(reply.output.bytes()).toString()).toBe(`${output}late`);
  }
});

test('arguments reach the program unchanged', () => {
  const argv = ['a b', "'", '$(echo x) `echo y` *', '', '\n\\'];
  const input = `portolan_run() { shift 2; printf '%s|' "$@"; }\n${runScript('token', 'mark', argv)}`;
  expect(execFileSync('/bin/sh', { input }).toString()).toBe(`${argv.join('|')}|`);
});

test('commands share one shell, which closes with the last of them', async () => {
  const { add, run, shells, state, engine } = setUp();
  state.exec = { ...state.exec, exitCode: 2 };
  const [first, second] = [await add(), await add()];
  state.reply = complete('shell', 2);
  expect(await run(first)).toEqual({ exitCode: 2, output: Buffer.from('shell'), outputBytesTotal: 5, timedOut: false });
  expect((await Promise.all([run(first), run(second)])).map(textOf)).toEqual(['shell', 'shell']);
  expect(engine.inspectContainer).toHaveBeenCalledTimes(2);
  first.close();
  expect(shells.map(({ destroyed }) => destroyed)).toEqual([false]);
  second.close();
  expect(shells[0]!.destroyed).toBe(true);
});

test.each([
  [{ signal: '15' }, '', 'exec'],
  [{ signal: '3' }, 'SIGQUIT', 'exec'],
  [{}, '', 'exec'],
  [{ signal: '3' }, '', 'shell'],
  [{ signal: '1' }, '', 'shell'],
])('after the kill event %j with the stop signal %j, commands use an %s', async (attributes, StopSignal, expected) => {
  const { add, run, shells, state, emit, clock } = setUp();
  state.container = { Id: 'c1', Config: { StopSignal } };
  const command = await add();
  await run(command);
  emit('kill', attributes);
  expect(shells[0]!.destroyed).toBe(expected === 'exec');
  await clock.advance(3_600_000);
  expect([await run(command), await run(await add())].map(textOf)).toEqual([expected, expected]);
  expect(shells).toHaveLength(1);
  emit('start');
  expect(textOf(await run(command))).toBe('shell');
});

test.each(['passes again', 'is removed'])(
  'a container has no shell from the failure of a command that used to pass until it %s',
  async (end) => {
    const { add, run, shells, state, clock } = setUp();
    const [failing, other] = [await add(), await add()];
    state.reply = complete('shell', 1);
    expect([(await run(failing)).exitCode, shells[0]!.destroyed]).toEqual([1, true]);
    state.reply = complete('shell');
    await clock.advance(3_600_000);
    expect([textOf(await run(other)), shells.length]).toEqual(['exec', 1]);
    if (end === 'is removed') failing.close();
    else await run(failing);
    expect(textOf(await run(other))).toBe('shell');
  },
);

test('the shell returns at once after each of many failures', async () => {
  const { add, run, state } = setUp();
  const command = await add();
  for (let failures = 0; failures < 5; failures++) {
    state.reply = complete('shell', 1);
    expect([await run(command), await run(command)].map(textOf)).toEqual(['shell', 'exec']);
  }
});

test('a stop signal lets the running command finish before the shell ends', async () => {
  const { add, run, shells, state, emit, clock } = setUp();
  const command = await add();
  state.reply = started;
  clock.after(100, () => emit('kill', { signal: '15' }));
  clock.after(200, () => shells[0]!.print('late@ exited 0\n@ ended 0\n'));
  expect([textOf(await run(command)), shells[0]!.destroyed]).toEqual(['late', true]);
});

test('a container that was signalled before its first shell gets none', async () => {
  const { add, run, shells, state, emit } = setUp();
  await run(await add());
  emit('kill', { signal: '15' }, 'c2');
  state.container = { Id: 'c2' };
  expect([textOf(await run(await add('c2'))), shells.length]).toEqual(['exec', 1]);
});

test('the subscription to signals resumes at its last event, and ends with the last shell', async () => {
  const { add, run, engine, emit, clock } = setUp();
  engine.events.mockImplementationOnce(async () => {
    emit('start');
    throw new Error('connection lost');
  });
  const command = await add();
  await run(command);
  await clock.advance(60_000);
  expect(engine.events.mock.calls.slice(1).map(([{ since }]) => since)).toEqual(['5']);
  command.close();
  expect(engine.events.mock.lastCall![2].aborted).toBe(true);
});

test.each([{ user: 'app' }, { env: ['A=2'] }, { optionAddedLater: true }])(
  'every run is an exec that gets %j, because a shell cannot apply it',
  async (further) => {
    const { add, run, shells, engine } = setUp();
    const command = await add('c1', ['check'], further);
    expect([await run(command), await run(command)].map(textOf)).toEqual(['exec', 'exec']);
    const call = ['c1', expect.objectContaining(further), expect.anything()];
    expect(engine.exec.mock.calls).toEqual([call, call, call]);
    expect(shells).toEqual([]);
  },
);

test('an option that is undefined does not prevent the use of the shell', async () => {
  const { add, run } = setUp();
  expect(textOf(await run(await add('c1', ['check'], { user: undefined })))).toBe('shell');
});

test.each<[string, Partial<ReturnType<typeof setUp>['state']>]>([
  ['the process limit is tight', { container: { Id: 'c1', HostConfig: { PidsLimit: 127 } } }],
  [
    "the user's process limit is tight",
    { container: { Id: 'c1', HostConfig: { Ulimits: [{ Name: 'nproc', Soft: 9 }] } } },
  ],
  ['the PID namespace is shared', { container: { Id: 'c1', HostConfig: { PidMode: 'host' } } }],
  ['a proxy drops the input', { probe: '' }],
  ['setsid is missing', { trial: complete('A=1\0', 127) }],
  ['the shell drops a variable', { trial: complete('') }],
  ['the program has disappeared', { reply: complete('', 127) }],
  ['the program is no longer executable', { reply: complete('', 126) }],
  ['the shell does not start the command', { reply: '' }],
  ['the exit code is missing', { reply: `${started}@ ended 0\n` }],
  ['the reader of the output was killed', { reply: `${started}@ exited 141\n@ ended 137\n` }],
  ['the process ID is invalid', { reply: '@ started 1\n' }],
  ['a record does not end', { reply: `${started}@${'x'.repeat(99)}` }],
])('an exec provides the result if %s', async (_, change) => {
  const { add, run, state } = setUp();
  Object.assign(state, change);
  expect(textOf(await run(await add()))).toBe('exec');
});

test.each<[string[], Partial<ExecResult>]>([
  [['a\0b'], {}],
  [['-w'], {}],
  [['script'], { exitCode: 255, output: Buffer.from('exec /script: exec format error') }],
])('%j starts no shell', async (argv, result) => {
  const { add, run, state, shells } = setUp();
  state.exec = { ...state.exec, ...result };
  await run(await add('c1', argv));
  expect(shells).toEqual([]);
});

test('the shell is used after an exec that timed out', async () => {
  const { add, run, state } = setUp();
  state.exec = { ...state.exec, exitCode: null, timedOut: true };
  expect(textOf(await run(await add()))).toBe('shell');
});

test('a hung command is killed at its timeout, and others use an exec until then', async () => {
  const { add, run, state, clock, kill, shells } = setUp();
  const [hung, other] = [await add(), await add()];
  state.reply = `${started}begin`;
  const hanging = hung.run(new AbortController().signal);
  await clock.advance(timeoutMs - 100);
  expect(textOf(await run(other))).toBe('exec');
  expect(kill).not.toHaveBeenCalled();
  await clock.advance(100);
  expect(await hanging).toMatchObject({ exitCode: null, timedOut: true, output: Buffer.from('begin') });
  expect(kill).toHaveBeenCalledExactlyOnceWith(expect.objectContaining({ containerId: 'c1', argv: ['check'] }));
  expect(shells[0]!.destroyed).toBe(false);
});

test('a command that survives its kill is reported, and its shell is not used again', async () => {
  const { add, run, state, kill, shells } = setUp();
  state.reply = started;
  kill.mockResolvedValue({ gone: false, by: 'failed', wasSignaled: false });
  expect(await run(await add())).toMatchObject({ timedOut: true, ended: { gone: false } });
  expect(shells[0]!.destroyed).toBe(true);
});

test('the run of a removed check keeps its shell, and is killed only at its timeout', async () => {
  const { add, run, state, clock, kill, shells } = setUp();
  const abort = new AbortController();
  const command = await add();
  state.reply = started;
  clock.after(500, () => abort.abort(new Error('removed')));
  await expect(run(command, abort.signal)).rejects.toThrow('removed');
  command.close();
  await clock.advance(timeoutMs - 501);
  expect([kill.mock.calls.length, shells[0]!.destroyed]).toEqual([0, false]);
  await clock.advance(1);
  expect([kill.mock.calls.length, shells[0]!.destroyed]).toEqual([1, true]);
});

test('a child that keeps the output open survives, and later runs use execs', async () => {
  const { add, run, state, kill } = setUp();
  const command = await add();
  state.reply = `${started}@ exited 1\n`;
  expect(await run(command)).toMatchObject({ exitCode: 1, timedOut: false });
  expect(kill).not.toHaveBeenCalled();
  expect(textOf(await run(command))).toBe('exec');
});

test.each([
  [100, { exitCode: 0 }],
  [9_000, { isOutage: true }],
])('a shell that is lost after %i ms gives %j, and is abandoned and replaced', async (afterMs, expected) => {
  const { add, run, state, clock, shells, terminator, kill, sweep } = setUp();
  const command = await add();
  state.reply = started;
  clock.after(afterMs, () => shells[0]!.destroy(new Error('reset')));
  expect(await run(command).catch((error: unknown) => error)).toMatchObject(expected);
  expect(kill).not.toHaveBeenCalled();
  expect(sweep).toHaveBeenCalledExactlyOnceWith('c1');
  expect(terminator.supervised.size).toBe(0);
  state.reply = complete('shell');
  await run(command);
  expect(textOf(await run(command))).toBe('shell');
});

test('an engine that hangs during a run is an outage and not a timeout', async () => {
  const { add, run, state, clock, engine } = setUp();
  state.reply = started;
  clock.after(1, () => engine.inspectContainer.mockRejectedValue(new EngineError('no response', undefined)));
  await expect(run(await add())).rejects.toMatchObject({ isOutage: true });
});

test.each(['c1', 'name'])(
  'the shell of %s runs commands and times them out while Docker has locked it',
  async (ref) => {
    const { add, run, state, clock, engine } = setUp();
    const onTimeout = vi.fn();
    const command = await add(ref, ['check'], { onTimeout });
    await run(command);
    engine.inspectContainer.mockRejectedValue(new EngineError('no response', undefined));
    await clock.advance(600_000);
    expect(textOf(await run(command))).toBe('shell');
    state.reply = started;
    await expect(run(command)).rejects.toMatchObject({ isOutage: true });
    expect(onTimeout).toHaveBeenCalledOnce();
  },
);

test('an unusable shell is closed, and is retried with a growing delay', async () => {
  const { add, run, state, clock, shells } = setUp();
  const command = await add();
  state.trial = complete('');
  for (let runs = 0; runs < 60; runs++) {
    await run(command);
    await clock.advance(10_000);
  }
  expect(shells.map(({ destroyed }) => destroyed)).toEqual(Array.from({ length: 8 }, () => true));
});

test('the shell follows a name to another container', async () => {
  const { add, run, state, shells } = setUp();
  const command = await add('web');
  await run(command);
  await run(command);
  state.container = { Id: 'c2' };
  await run(command);
  expect(shells.map(({ destroyed }) => destroyed)).toEqual([true, false]);
});

test('the shell closes after the process limit is lowered', async () => {
  const { add, run, state, clock, shells } = setUp();
  const command = await add();
  await run(command);
  state.container = { Id: 'c1', HostConfig: { PidsLimit: 10 } };
  await clock.advance(300_000);
  expect(textOf(await run(command))).toBe('exec');
  expect(shells[0]!.destroyed).toBe(true);
});
