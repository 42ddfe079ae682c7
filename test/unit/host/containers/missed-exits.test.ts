// Tests what the ledger reports about the exits that happen while the agent is down or disconnected, or before it restarts.
import { expect, test } from 'vitest';
import { describeEvent } from '../../../../src/views/event-text.ts';
import { PlayedHost, type Setup } from './played-host.ts';

const running = 'start, wait 60';
const named = { labels: { SERVICE_NAME: 'orders' } };
/** Another container has kept running, so Docker has not restarted. */
const beside = 'as b, start, as a';

/** Returns the fault, the causes of the listed exits that last, and those of the timeline's exits. */
function answersOf({ verdict, exits, events }: PlayedHost): unknown[] {
  const listed = exits.filter(({ hasRestarted }) => !hasRestarted).map(({ cause }) => cause);
  return [verdict.fault, listed, events.flatMap(({ cause }) => cause ?? [])];
}

test.each<[string, history: string, fault: string | undefined, Setup?]>([
  ['a crash before a restart of the agent', `${running}, die 3, agent down, agent up`, 'crashed'],
  ['a crash before two restarts', `${running}, die 3, agent down, agent up, agent down, agent up`, 'crashed'],
  ['docker kill before a restart', `${running}, kill 9, die 137, agent down, agent up`, 'killed'],
  [
    'the same with a restart policy',
    `${running}, kill 9, die 137, agent down, agent up`,
    'killed',
    { restartsAlways: true },
  ],
  [
    'docker stop with exit code 1 before a restart',
    `${running}, kill 15, die 1, stop, agent down, agent up`,
    undefined,
  ],
  ['a finished job before a restart', `${running}, die 0, agent down, agent up`, undefined],
  ['a crash while the agent is down', `${running}, agent down, die 3, agent up`, 'crashed'],
  ['a lack of memory while the agent is down', `${running}, agent down, oom, die 137, agent up`, 'out-of-memory'],
  ['docker stop while the agent is down', `${running}, agent down, kill 15, die 143, agent up`, undefined],
  ['docker stop with its timeout while the agent is down', `${running}, agent down, die 137, agent up`, undefined],
  [
    'docker stop of a container that Docker would restart',
    `${running}, agent down, die 1, agent up`,
    undefined,
    { restartsAlways: true },
  ],
  [
    'docker stop with exit code 1 while the agent is down',
    `${running}, agent down, kill 15, die 1, agent up`,
    undefined,
  ],
  ['the same with its timeout', `${running}, agent down, kill 15, wait 90, kill 9, die 1, agent up`, undefined],
  ['the same from Podman, which sends no signal', `${running}, agent down, died 1, stop, agent up`, undefined],
  ['the same, if Docker has lost the events', `${running}, agent down, kill 15, die 1, overflow, agent up`, 'crashed'],
  [
    'the same, if Docker restarts it after a failure',
    `${running}, agent down, kill 15, die 1, overflow, agent up`,
    undefined,
    { restartsOnFailure: true },
  ],
  ['docker kill while the agent is down', `${running}, agent down, kill 9, die 137, agent up`, 'killed'],
  ['a missed crash after a reload', `${running}, agent down, kill 1, die 1, agent up`, 'crashed'],
  [
    'a missed crash after docker restart',
    `${running}, agent down, kill 15, die 1, stop, start, die 1, agent up`,
    'crashed',
  ],
  ['a job that finishes while the agent is down', `${running}, agent down, die 0, agent up`, undefined],
  ['exit code 1 at a shutdown', `${running}, agent down, kill 15, die 1, reboot, agent up`, undefined],
  ['exit code 1 at a restart of Docker', `${running}, disconnect, die 1, reboot, wait 5, connect, list`, undefined],
  ['a crash before a reboot', `${running}, die 1, agent down, reboot, agent up`, 'crashed'],
  ['a missed crash after a reboot', `reboot, ${running}, agent down, die 1, agent up`, 'crashed'],
  ['a missed crash beside a survivor', `${beside}, ${running}, agent down, die 1, reboot, agent up`, 'crashed'],
  ['docker stop of a container and the agent', `${running}, kill 15, agent down, die 1, agent up`, undefined],
  ['the same without its events', `${running}, kill 15, agent down, die 1, overflow, agent up`, undefined],
  ['a crash long after SIGTERM', `${running}, kill 15, wait 130, list, agent down, die 1, agent up`, 'crashed'],
  ['an end by its own stop signal while the agent is down', `${running}, agent down, die 131, agent up`, undefined],
  ['a power cut', `${running}, agent down, die 255, agent up`, undefined],
  ['exit code 255 without a power cut', `${beside}, ${running}, agent down, die 255, agent up`, 'crashed'],
  [
    'a stop, and then a start and a crash while the agent is down',
    `${running}, kill 15, die 143, agent down, start, die 3, agent up`,
    'crashed',
  ],
  [
    'a crash, and then a start and a stop while the agent is down',
    `${running}, die 3, agent down, start, die 143, agent up`,
    undefined,
  ],
  ['a crash, and then a start while the agent is down', `${running}, die 3, agent down, start, agent up`, undefined],
  [
    'a crash of a worker while the agent is down',
    `${running}, agent down, die 3, agent up`,
    undefined,
    { services: [] },
  ],
  [
    'a named container that only ran while the agent was down',
    `as b, ${running}, as a, agent down, start, die 3, agent up`,
    'crashed',
    named,
  ],
  [
    'the same for an ignored container',
    `as b, ${running}, as a, agent down, start, die 3, agent up`,
    undefined,
    { ...named, isIgnored: true },
  ],
  ['an old crash at a first installation', 'agent down, start, die 3, wait 60, agent up', undefined, named],
  [
    'the same after a restart',
    'agent down, start, die 3, wait 60, agent up, as b, start, wait 1, as a, agent down, agent up',
    undefined,
    named,
  ],
  ['a crash while the agent is disconnected', `${running}, disconnect, die 3, wait 5, connect, list`, 'crashed'],
  ['a crash whose event is replayed late', `${running}, disconnect, die 3, wait 5, list, replay, list`, 'crashed'],
  ['a crash that is not yet overdue', `${running}, disconnect, die 3, wait 4, list`, undefined],
  [
    'a crash while an upgrade from 0.10.0 has stopped the agent',
    `${running}, agent down, die 3, agent up`,
    'crashed',
    { stored: '{}' },
  ],
  [
    'a crash, if the file is damaged',
    `${running}, agent down, die 3, agent up`,
    'crashed',
    { stored: '{"ID":{"services":7,"ending":"x"}}' },
  ],
])('%s', async (_, history, fault, setup = {}) => {
  const causes = fault === undefined ? [] : [fault];
  expect(answersOf(await PlayedHost.play(history, setup))).toEqual([fault, causes, causes]);
});

test.each<[stored: string, exitCode: number, Setup['deployed'], fault: string | undefined]>([
  ['{"ID":{"startedMs":START,"ending":"stopped"}}', 1, 'server', 'stopped'],
  ['{"ID":{"startedMs":START,"ending":"killed"}}', 137, 'server', 'killed'],
  ['{"ID":{"startedMs":START,"ending":"finished"}}', 0, 'server', 'exited'],
  ['{"ID":{"startedMs":START,"ending":"finished"}}', 0, 'job', undefined],
  ['{"ID":{"startedMs":1,"ending":"finished"}}', 0, 'job', 'interrupted'],
  ['{"ID":{}}', 143, 'server', 'interrupted'],
  ['{}', 0, 'job', undefined],
  ['{}', 0, 'server', 'stopped'],
  ['{}', 3, 'server', 'crashed'],
])(
  'with the file %s of 0.10.0, the exit code %i of a deployed %s has the fault %s',
  async (stored, exitCode, deployed, fault) => {
    const host = await PlayedHost.play(`agent down, start, wait 60, die ${exitCode}, agent up`, {
      stored,
      deployed: deployed!,
    });
    expect(host.verdict.fault).toBe(fault);
  },
);

test('docker stop of a deployed container while the agent is down is a stop, whatever its exit code', async () => {
  const host = await PlayedHost.play(`${beside}, ${running}, list, agent down, kill 15, die 1, agent up`, {
    deployed: 'server',
  });
  expect(answersOf(host)).toEqual(['stopped', [], []]);
});

const [always, onFailure] = [{ restartsAlways: true }, { restartsOnFailure: true } as const];

test.each<[string, steps: string, Setup, exits: string[]]>([
  ['a crash', 'agent down, crash 3, start, agent up', always, ['crashed, with exit code 3']],
  [
    'a lack of memory',
    'agent down, oom, crash 137, start, agent up',
    always,
    ['ran out of memory, with exit code 137'],
  ],
  [
    'a crash long after a lack of memory',
    'agent down, oom, crash 137, start, crash 3, start, agent up',
    always,
    ['crashed, with exit code 3'],
  ],
  ['a batch', 'agent down, crash 0, start, agent up', always, []],
  [
    'an exit whose event is lost',
    'agent down, crash 3, start, overflow, agent up',
    always,
    ['exited, with an unknown exit code'],
  ],
  [
    'a crash whose event is lost',
    'agent down, crash 3, start, overflow, agent up',
    onFailure,
    ['crashed, with an unknown exit code'],
  ],
  ['a crash of a worker', 'agent down, crash 3, start, agent up', { ...always, services: [] }, []],
  ['a crash that the agent has seen', 'crash 3, start, wait 6', always, ['crashed, with exit code 3']],
  [
    'a crash whose event is replayed late',
    'disconnect, crash 3, start, wait 5, overflow, list, replay',
    always,
    ['crashed, with exit code 3'],
  ],
  [
    'two crashes',
    'agent down, crash 3, start, agent up, crash 4, start',
    always,
    ['crashed, with exit code 3', 'crashed, with exit code 4'],
  ],
])('the timeline marks %s before a restart by Docker', async (_, steps, setup, exits) => {
  const { events } = await PlayedHost.play(`${running}, ${steps}, list, list`, setup);
  expect(events.filter(({ kind }) => kind === 'ended').map(describeEvent)).toEqual(exits);
});

test('a missed crash that Docker has restarted has its true times, and is listed for an hour after the restart', async () => {
  const host = await PlayedHost.play(`${running}, agent down`, always);
  const at = host.clock.wallMs();
  await host.play('crash 3, start, wait 3000, agent up');
  expect(host.events).toMatchObject([
    { kind: 'ended', at, isRecovered: true },
    { kind: 'started', at: at + 10, isRecovered: true },
  ]);
  expect([host.verdict, host.exits]).toMatchObject([{ state: 'running' }, [{ at, exitCode: 3, hasRestarted: true }]]);
  expect((await host.play('wait 601')).exits).toEqual([]);
});

test.each([
  [always, []],
  [onFailure, ['crashed']],
])('with %j, an exit with an unknown code is not listed, and the timeline has the causes %j', async (setup, causes) => {
  const host = await PlayedHost.play(`${running}, agent down, crash 3, start, overflow, agent up`, setup);
  expect([host.exits, host.events.flatMap(({ cause }) => cause ?? [])]).toEqual([[], causes]);
});

test('a restart without a known policy, of which ECS reports only the start, is no crash and has one start', async () => {
  const host = await PlayedHost.play(`${running}, disconnect, crash 0, overflow, connect, start, wait 6, list`);
  expect(host.events.slice(1).map(describeEvent)).toEqual([
    'started from orders:2',
    'exited, with an unknown exit code',
  ]);
});

test('a restart before the installation of the agent has no mark', async () => {
  expect((await PlayedHost.play('agent down, start, crash 3, start, wait 60, agent up', always)).events).toEqual([]);
});

test('the file has the fields that 0.10.0 reads after a rollback', async () => {
  const host = await PlayedHost.play('start, list, wait 60, kill 15, die 1, stop, wait 5, list', {
    deployed: 'server',
  });
  const stored: unknown = JSON.parse(host.files.files.get('deployed-containers.json')!);
  expect(stored).toMatchObject({ a00000000000: { startedMs: host.events[0]!.at, ending: 'stopped' } });
});

test('a missed crash has its true time, its services and one inspection', async () => {
  const host = await PlayedHost.play(`${running}, agent down`);
  const at = host.clock.wallMs();
  await host.play('die 3, wait 600, agent up, list, list');
  expect(host.exits).toMatchObject([{ container: 'a', image: 'orders:2', services: ['orders'], at, exitCode: 3 }]);
  expect([host.events, host.inspections]).toMatchObject([[{ kind: 'ended', at, exitCode: 3, isRecovered: true }], 1]);
});

test('the replayed events of docker stop correct a crash that an inspection has reported', async () => {
  const host = await PlayedHost.play(`${running}, disconnect, kill 15, die 1, stop, wait 5, overflow, list, replay`);
  expect(answersOf(host)).toEqual([undefined, ['stopped'], ['stopped']]);
});

test.each([
  ['start', [{ hasRestarted: true }]],
  ['destroy', []],
])('a missed "%s" ends the failure', async (step, exits) => {
  const host = await PlayedHost.play(`${running}, die 3, disconnect, ${step}, wait 120, connect, list`);
  expect(host.exits).toMatchObject(exits);
});

test('a crash with --rm stays listed for an hour, although the lists lack the container', async () => {
  const host = await PlayedHost.play(`${running}, die 3, destroy, wait 3500, list`);
  expect(host.exits).toMatchObject([{ cause: 'crashed', isRemoved: true }]);
  expect((await host.play('wait 100')).exits).toEqual([]);
});

const slowLoop = 'start, wait 20, crash 2, start, wait 20, crash 2, start, wait 20, crash 2';

test.each([always, onFailure])(
  'docker stop between two restarts while the agent is down is no crash: %j',
  async (setup) => {
    const host = await PlayedHost.play(`${slowLoop}, wait 6, agent down, wait 20, stop, agent up, list`, setup);
    expect(answersOf(host)).toEqual([undefined, [], []]);
    expect((await host.play('start, wait 20, crash 2, start')).verdict.fault).toBeUndefined();
  },
);

test('a loop that is too slow to stop traffic continues after a restart of the agent', async () => {
  const host = await PlayedHost.play(`${slowLoop}, start, wait 12, agent down, agent up, list`, always);
  expect(host.verdict.fault).toBe('restart-loop');
  await host.play('wait 8, crash 2, start');
  expect([host.lastExit?.restartLoop?.exits, host.exits.at(-1)?.crashes]).toEqual([4, 4]);
  await host.play('wait 120, agent down, agent up, list');
  expect(host.verdict.fault).toBeUndefined();
});

test.each(['kill 15, die 1, stop, agent down', 'agent down, kill 15, die 1, stop'])(
  'the exit code 1 remains a stop after "%s"',
  async (steps) => {
    const { exit } = (await PlayedHost.play(`${running}, ${steps}, agent up`)).verdict;
    expect(exit?.cause ?? exit?.likelyCause).toBe('stopped');
  },
);

test('a crash that the agent has missed does not end the series of failures', async () => {
  const host = await PlayedHost.play(`${slowLoop}, start, wait 20, agent down, die 2, agent up, list`);
  expect((await host.play('start, wait 20, die 2')).lastExit?.restartLoop).toBeDefined();
});
