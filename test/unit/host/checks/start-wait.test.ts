// The first run of a command as root waits until a container that has just started listens on the service's port.
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import {
  type ContainerInspect,
  type DockerEngine,
  EngineError,
  type ExecResult,
} from '../../../../src/base/interfaces/index.ts';
import { stateNotePrefixes } from '../../../../src/base/model/index.ts';
import { CheckManager } from '../../../../src/host/checks/index.ts';
import { recordingLogger, recordingMetrics } from '../../../helpers/components/checks.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

type Initial = Partial<Parameters<CheckManager['add']>[2]>;

const exitWith = (exitCode: number, text = ''): ExecResult => ({
  exitCode,
  output: Buffer.from(text),
  outputBytesTotal: text.length,
  timedOut: false,
});
/** Lists the ports as listeners on `::1`. */
const socketTable = (ports: readonly number[]): string =>
  ports.reduce((table, port) => {
    const hexPort = port.toString(16).toUpperCase().padStart(4, '0');
    return `${table}0: ${'0'.repeat(24)}01000000:${hexPort} ${'0'.repeat(32)}:0000 0A 0\n`;
  }, 'sl local_address\n');

/** The container is on the host's network, so the agent could connect to its ports. */
function setUp(
  changes: { user?: string; ageMs?: number; hasRunBefore?: boolean; hasGrep?: boolean; isRunning?: boolean } = {},
) {
  const clock = new VirtualClock({ drain: () => new Promise((resolve) => setImmediate(resolve)) });
  const container = { user: '', ageMs: 0, hasRunBefore: false, hasGrep: true, isBusy: false, exitCode: 2, ...changes };
  const ports: number[] = [];
  let startedMs = clock.wallMs() - container.ageMs;
  /** The times of the command's runs since the container's start, in ms. */
  const runs: number[] = [];
  /** The times at which the agent has read the sockets, in ms. */
  const reads: number[] = [];
  const inspectContainer = vi.fn(async (): Promise<ContainerInspect> => {
    const FinishedAt = container.hasRunBefore ? new Date(startedMs).toISOString() : '0001-01-01T00:00:00Z';
    const State = { Running: changes.isRunning ?? true, StartedAt: new Date(startedMs).toISOString(), FinishedAt };
    return { Id: 'c1', State, Config: { User: container.user }, HostConfig: { NetworkMode: 'host' } };
  });
  const engine: Partial<DockerEngine> = {
    inspectContainer,
    info: vi.fn().mockResolvedValue({}),
    exec: async (_id, { argv }) => {
      if (argv[0] === 'grep') reads.push(clock.wallMs() - startedMs);
      if (argv[0] === 'grep' && container.isBusy) return { ...exitWith(0), timedOut: true };
      if (argv[0] === 'grep') return container.hasGrep ? exitWith(0, socketTable(ports)) : exitWith(127);
      runs.push(clock.wallMs() - startedMs);
      return exitWith(container.exitCode);
    },
  };
  const checks = new CheckManager({
    clock,
    random: new SeededRandom(1),
    logger: recordingLogger().logger,
    metrics: recordingMetrics().metrics,
    processRunner: undefined as never,
    aliasSource: undefined as never,
    engines: [engine as DockerEngine],
    onStatus: () => undefined,
  });
  const defaults = {
    status: 'critical',
    output: '',
    container: 'c1',
    containerPort: 80,
    firstRun: { reason: 'container' } as const,
  };
  const add = (id: string, initial: Initial = {}, intervalMs = 60_000): void =>
    checks.add(id, { dockerContainerId: 'c1', scriptArgs: ['probe'], intervalMs }, { ...defaults, ...initial });
  const restart = (intervalMs?: number): void => {
    checks.remove('a');
    container.hasRunBefore = true;
    startedMs = clock.wallMs();
    ports.length = 0;
    runs.length = 0;
    add('a', {}, intervalMs);
  };
  return { clock, engine, container, ports, runs, reads, inspectContainer, checks, defaults, add, restart };
}

test.each(['', 'root', '0:1000'])('a command as the user %j runs once the port listens', async (user) => {
  const { clock, ports, runs, add } = setUp({ user });
  ports.push(9000);
  add('a');
  await clock.advance(2000);
  expect(runs).toEqual([]);
  ports.push(80);
  await clock.advance(2000);
  expect(runs).not.toEqual([]);
});

test.each([
  [60_000, 0, [10_000, 10_250, 11_250, 13_250]],
  [60_000, 4000, [10_000, 10_250, 11_250, 13_250]],
  [3000, 0, [3000, 3250, 4250, 6250]],
])(
  'with an interval of %i ms and a registration after %i ms, the limit gives the runs %j',
  async (intervalMs, ageMs, expected) => {
    const { clock, runs, add } = setUp({ ageMs });
    add('a', {}, intervalMs);
    await clock.advance(14_000);
    expect(runs.slice(0, 4)).toEqual(expected);
  },
);

test.each<[string, Parameters<typeof setUp>[0], Initial]>([
  ['the user is not root', { user: 'app' }, {}],
  ['the container has not just started', { ageMs: 10_000 }, {}],
  ['the container is not running', { isRunning: false }, {}],
  ["the command runs in another container than its service's", {}, { container: 'c2' }],
  ['the agent has not seen the first start', { hasRunBefore: true }, {}],
  ['the sockets are unknown', { hasGrep: false }, {}],
  ['the service has no TCP port', {}, { containerPort: undefined }],
  ['the check starts as passing', {}, { status: 'passing' }],
  ['the check has a result from before a restart of the agent', {}, { firstRun: { reason: 'restored' } as const }],
])('a command runs at once if %s', async (_title, container, initial) => {
  const { clock, runs, add } = setUp(container);
  add('a', initial);
  await clock.advance(1);
  expect(runs).toHaveLength(1);
});

test.each([
  [0, 0],
  [2, 10_000],
])('after runs with the exit code %i, the first run after a restart is at %i ms', async (exitCode, firstMs) => {
  const { clock, container, ports, runs, add, restart } = setUp();
  container.exitCode = exitCode;
  ports.push(80);
  add('a');
  await clock.advance(100);
  expect(runs).toEqual([0]);
  restart();
  await clock.advance(10_001);
  expect(runs[0]).toBe(firstMs);
});

test('a command that several services share runs once any of their ports listens', async () => {
  const { clock, ports, runs, add } = setUp();
  add('a', { containerPort: 443 });
  await clock.advance(10);
  add('b');
  ports.push(80);
  await clock.advance(400);
  expect(runs).toHaveLength(1);
});

test('neither a reload nor the end of a pause ends the wait, and a removed check never runs', async () => {
  const { clock, runs, checks, defaults, add } = setUp();
  add('a');
  await clock.advance(100);
  add('a');
  checks.add('state', { ttlMs: 60_000 }, defaults);
  checks.updateTtl('state', 'critical', stateNotePrefixes.paused);
  checks.remove('state');
  await clock.advance(5000);
  checks.remove('a');
  await clock.advance(60_000);
  expect(runs).toEqual([]);
});

test('a check from a file waits too', async () => {
  const { clock, ports, runs, add } = setUp();
  add('file', { container: undefined, firstRun: { reason: 'defined', delayMs: 0 } });
  clock.after(1100, () => ports.push(80));
  await clock.advance(2000);
  expect(runs).toEqual([1250]);
});

test('the checks of a container share the request for its state', async () => {
  const { clock, inspectContainer, add } = setUp();
  for (const intervalMs of [20_000, 30_000]) add(String(intervalMs), {}, intervalMs);
  await clock.advance(1);
  expect(inspectContainer).toHaveBeenCalledExactlyOnceWith('c1', expect.anything());
});

test('a status that a check has only kept is no pass, so the command waits after a restart', async () => {
  const { clock, engine, runs, add, restart } = setUp();
  add('a');
  await clock.advance(1);
  const exec = engine.exec!;
  engine.exec = () => Promise.reject(new EngineError('no response', undefined));
  engine.version = vi.fn().mockResolvedValue({});
  add('a', { status: 'passing', firstRun: { reason: 'restored' } }, 30_000);
  await clock.advance(1);
  engine.exec = exec;
  restart(30_000);
  await clock.advance(10_001);
  expect(runs[0]).toBe(10_000);
});

test('a UDP socket on the port does not end the wait', async () => {
  const { clock, engine, runs, add } = setUp();
  const exec = engine.exec!;
  const table = 'sl local_address\n0: 00000000:0050 00000000:0000 07 0\n';
  engine.exec = async (id, options) => (options.argv[0] === 'grep' ? exitWith(0, table) : exec(id, options));
  add('a');
  await clock.advance(9000);
  expect(runs).toEqual([]);
});

test('a timeout while reading the sockets does not end the wait', async () => {
  const { clock, container, ports, runs, add } = setUp();
  container.isBusy = true;
  add('a');
  await clock.advance(2000);
  expect(runs).toEqual([]);
  container.isBusy = false;
  ports.push(80);
  await clock.advance(2000);
  expect(runs).not.toEqual([]);
});

test('the limit also applies if the engine does not respond', async () => {
  const { clock, runs, inspectContainer, add } = setUp();
  inspectContainer.mockReturnValue(new Promise(() => undefined));
  add('a', {}, 3000);
  await clock.advance(3001);
  expect(runs).toEqual([3000]);
});

test('the sockets are read with growing pauses until the limit', async () => {
  const { clock, reads, add } = setUp();
  add('a');
  await clock.advance(20_000);
  expect(reads.map(Math.floor)).toEqual([
    0, 250, 500, 750, 1000, 1250, 1562, 1953, 2441, 3051, 3814, 4768, 5960, 7450, 9313,
  ]);
});

test('the wait opens no connection, which would end a server that accepts only one', async () => {
  const callers: (number | undefined)[] = [];
  const server = createServer((socket) => callers.push(socket.remotePort) && socket.end());
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const { clock, ports, runs, add } = setUp();
  ports.push(port);
  add('a', { containerPort: port });
  await clock.advanceUntil(() => runs.length > 0, 10_000);
  // The server accepts its connections in order, so an earlier one would be listed before this one.
  const client = connect(port, '127.0.0.1');
  await once(client, 'connect');
  const { localPort } = client;
  await once(client.resume(), 'close');
  expect(callers).toEqual([localPort]);
});
