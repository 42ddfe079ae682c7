// What the agent knows about its checks beyond the catalog's fields, before and after a restart.
import { beforeEach, describe, expect, test } from 'vitest';
import { createLocalBackend } from '../../../../src/agent/local/registrator-backend.ts';
import { type DockerEngine, EngineError } from '../../../../src/base/interfaces/index.ts';
import { hasFailed, type ServiceDefinition } from '../../../../src/base/model/index.ts';
import { healthOf, withCheckDetails } from '../../../../src/views/index.ts';
import { MemoryFiles } from '../../../helpers/sim/memory-files.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import { api, build } from './registry-with-server.ts';

const marker = 'jane@example.test';
const container = 'c'.repeat(64);
const meta = {
  'external-source': 'portolan',
  'portolan-engine': 'engine',
  'portolan-container': container,
  'portolan-port': '53/udp',
};
const command = { id: 'service:web', dockerContainerId: container, scriptArgs: ['probe'], intervalMs: 10_000 };
const mirror = { id: 'service:web:health', ttlMs: 3_600_000 };
const web = (...checks: NonNullable<ServiceDefinition['checks']>) => ({ id: 'web', name: 'web', meta, checks });

let clock: VirtualClock;
let files: MemoryFiles;
let agent: ReturnType<typeof build>;
let probe: { readonly exitCode: number; readonly output: string } | Error;

async function start(discardsOutput = false): Promise<void> {
  const exec: DockerEngine['exec'] = async () => {
    if (probe instanceof Error) throw probe;
    const output = Buffer.from(probe.output);
    return { exitCode: probe.exitCode, output, outputBytesTotal: output.length, timedOut: false };
  };
  const version = () => Promise.reject(new EngineError('no response', undefined));
  const engines = [{ exec, version } as Partial<DockerEngine> as DockerEngine];
  agent = build(clock, files, { fromApi: true, fromFiles: true }, { engines }, discardsOutput);
  await agent.server.start();
  await agent.registry.restore();
}

async function restart(meanwhile = async (): Promise<void> => {}): Promise<void> {
  await clock.advance(1);
  await agent.registry.stop();
  await meanwhile();
  await clock.advance(1000);
  await start();
}

const backend = () => createLocalBackend(agent.state, agent.registry);
const details = (id = 'service:web') => agent.state.checks.get(id)!.details;
const published = async () => (await agent.catalog('web'))[0]!.Checks.filter(({ ServiceID }) => ServiceID === 'web');
const shown = async () => withCheckDetails(await published(), agent.state.reportedChecks());

async function stateFiles(): Promise<readonly (readonly [path: string, text: string])[]> {
  const paths = (await files.list('checks/state')).map((name) => `checks/state/${name}`);
  return await Promise.all(
    paths.map(async (path) => [path, Buffer.from((await files.read(path))!).toString()] as const),
  );
}

beforeEach(() => {
  clock = new VirtualClock();
  files = new MemoryFiles();
  probe = { exitCode: 0, output: marker };
});

describe.each([false, true])('with discard_check_output = %s', (discardsOutput) => {
  test('a TTL check that has failed without a note has a result, and a new one has none', async () => {
    await start(discardsOutput);
    await agent.registry.registerService({ name: 'web', checks: [{ ttlMs: 60_000 }] }, api);
    expect([(await shown()).some(hasFailed), healthOf(await shown()).line]).toEqual([
      false,
      'the TTL check has not been reported as passing',
    ]);
    await agent.registry.updateTtlCheck('service:web', 'passing', '');
    await clock.advance(5000);
    const sinceMs = clock.wallMs();
    await agent.registry.updateTtlCheck('service:web', 'critical', '');
    expect([(await shown()).some(hasFailed), healthOf(await shown()).line]).toEqual([true, 'no output']);
    await restart();
    expect(details()).toEqual({ hasResult: true, sinceMs });
  });

  test('a command that fails after it has passed has failed', async () => {
    await start(discardsOutput);
    await backend().register(web(command));
    await clock.advance(1000);
    probe = { exitCode: 1, output: marker };
    await clock.advance(20_000);
    expect([(await shown()).some(hasFailed), healthOf(await shown()).line]).toEqual([
      true,
      discardsOutput ? 'no output' : marker,
    ]);
  });
});

test('an initial status is no result after a restart either, and maintenance mode keeps its time', async () => {
  await start();
  const sinceMs = clock.wallMs();
  await agent.registry.registerService({ name: 'web', checks: [{ ttlMs: 60_000, status: 'passing' }] }, api);
  await agent.registry.setServiceMaintenance('web', true, '', '');
  await restart();
  expect([details(), details('_service_maintenance:web')]).toEqual([
    { hasResult: false, sinceMs },
    { hasResult: true, sinceMs },
  ]);
});

test('a status stays unverified since the same time after a restart', async () => {
  await start();
  await backend().register(web(command));
  await clock.advance(1000);
  probe = new EngineError('no response', undefined);
  await clock.advance(30_000);
  const before = details();
  expect(before.caveat?.kind).toBe('unverified');
  await restart();
  expect(details()).toEqual(before);
  await clock.advance(30_000);
  expect(details()).toEqual(before);
});

test("a label's command publishes and stores only its exit status", async () => {
  await start();
  await backend().register(web(command));
  await clock.advance(1000);
  expect(await shown()).toMatchObject([{ Status: 'passing', Output: 'exit status 0' }]);
  probe = { exitCode: 3, output: `${marker} password=hunter2` };
  await clock.advance(20_000);
  expect(await published()).toMatchObject([{ Output: 'exit status 3 (for the output, run "portolan ps" on n1)' }]);
  expect(await shown()).toMatchObject([{ Output: `${marker} password=<hidden>` }]);
  expect(await stateFiles()).toEqual([[expect.any(String), expect.not.stringContaining(marker)]]);
});

test("Docker's error about a label's command is private, because it can quote the command", async () => {
  await start();
  probe = new EngineError(`cannot run ${marker}`, 500);
  await backend().register(web(command));
  await clock.advance(1000);
  expect(await published()).toMatchObject([{ Output: expect.stringMatching(/^Docker could not run the command \(/) }]);
  expect(details().privateOutput).toContain(marker);
});

test('a command from the API publishes its output, also if a standalone registrator has registered it', async () => {
  await start();
  await agent.registry.registerService(web(command), api);
  await clock.advance(1000);
  expect(await published()).toMatchObject([{ Output: marker }]);
  probe = new EngineError('no response', undefined);
  await backend().register(web(command));
  await clock.advance(1);
  expect(JSON.stringify(await published())).not.toContain(marker);
});

test('the outputs that version 0.10.0 has stored are neither published nor kept', async () => {
  await start();
  await backend().register(web(command, mirror));
  await backend().setCheckStatus(mirror.id, 'passing', 'healthy');
  await clock.advance(1000);
  await restart(async () => {
    for (const [path, text] of await stateFiles()) {
      const { CheckID, Status, Expires } = JSON.parse(text) as Record<string, unknown>;
      await files.write(path, JSON.stringify({ CheckID, Output: marker, Status, Expires }));
    }
    probe = new EngineError('no response', undefined);
  });
  expect(agent.state.detailedChecksOf('web')).toMatchObject([
    { Status: 'passing', Output: '', hasResult: true },
    { Status: 'passing', Output: '', hasResult: true },
  ]);
  await clock.advance(5000);
  expect(JSON.stringify([await published(), await stateFiles()])).not.toContain(marker);
});

test('an alias check has the cause of its target as its own private output', async () => {
  probe = { exitCode: 2, output: marker };
  await start();
  await backend().register(web(command));
  await backend().register({ id: 'www', name: 'www', meta, checks: [{ id: 'service:www', aliasService: 'web' }] });
  await clock.advance(30_000);
  const { Output } = agent.state.checks.get('service:www')!.check;
  expect([Output.includes(marker), Output.match(/portolan ps/g)]).toEqual([false, ['portolan ps']]);
  expect(details('service:www').privateOutput).toMatch(new RegExp(`^Aliased check .*${marker}`, 's'));
});

test.each(['a container', 'the API'])(
  'a passing TTL result of %s is deleted if it has expired before a restart',
  async (origin) => {
    await start();
    const checks = [{ id: 'service:web', ttlMs: 10_000 }];
    await (origin === 'the API'
      ? agent.registry.registerService({ name: 'web', checks }, api)
      : backend().register(web(...checks)));
    await agent.registry.updateTtlCheck('service:web', 'passing', '');
    const [path, text] = [...(await stateFiles())][0]!;
    await files.write(path, JSON.stringify({ ...(JSON.parse(text) as object), Expires: 1 }));
    await restart();
    const { Status } = agent.state.checks.get('service:web')!.check;
    expect([Status, details().hasResult, [...(await stateFiles())]]).toEqual(['critical', false, []]);
  },
);

test.each([
  ['a container', ['critical', true, 'TTL expired']],
  ['the API', ['critical', false, '']],
])('after a restart, the expired TTL check of %s is %j', async (origin, expected) => {
  await start();
  const checks = [{ id: 'service:web', ttlMs: 10_000 }];
  await (origin === 'the API'
    ? agent.registry.registerService({ name: 'web', checks }, api)
    : backend().register(web(...checks)));
  await agent.registry.updateTtlCheck('service:web', 'passing', '');
  await clock.advance(15_000);
  await restart();
  const { Status, Output } = agent.state.checks.get('service:web')!.check;
  expect([Status, details().hasResult, Output]).toEqual(expected);
});
