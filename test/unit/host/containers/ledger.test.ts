// Tests the histories in which one fact of the ledger decides what a user sees.
import { expect, test } from 'vitest';
import { PlayedHost, type Setup } from './played-host.ts';

const restart = 'agent down, agent up';
const server = { deployed: 'server' } as const;
const named = { labels: { SERVICE_NAME: 'other' } };
const crashes = (count: number, seconds = 20): string =>
  Array<string>(count).fill(`start, wait ${seconds}, die 1`).join(', ');

test.each<[string, history: string, Setup, fault: string | undefined]>([
  [
    'a stop just before a shutdown',
    `start, list, wait 60, kill 15, die 143, wait 4, list, ${restart}`,
    server,
    'interrupted',
  ],
  [
    'a stop long before a shutdown',
    `start, list, wait 60, kill 15, die 143, wait 6, list, ${restart}`,
    server,
    'stopped',
  ],
  [
    'a restart of Docker beside a running agent',
    'start, list, wait 60, disconnect, die 143, wait 6, list',
    server,
    'interrupted',
  ],
  [
    'a lack of memory before a reboot',
    'start, list, wait 60, agent down, oom, die 137, agent up',
    server,
    'out-of-memory',
  ],
  ['an exit whose event has not arrived', 'as b, start, as a, start, wait 60, disconnect, die 3', server, 'crashed'],
  [
    'a missed stop after an earlier crash',
    'as b, start, as a, start, die 3, disconnect, start, die 143',
    server,
    'stopped',
  ],
  [
    'a missed stop of a job that Docker would restart',
    'agent down, start, die 0, agent up',
    { deployed: 'job', restartsAlways: true },
    'stopped',
  ],
  ['a missed crash after a stop', 'start, kill 15, die 143, disconnect, start, die 3, wait 6, list', {}, 'crashed'],
  [
    'a missed crash with the exit code of a stop',
    'start, kill 15, die 1, start, disconnect, die 1, wait 6, list',
    {},
    'crashed',
  ],
  [
    'a shutdown that ends the agent between the signal and the exit',
    'start, list, wait 60, kill 15, agent down, die 143, agent up',
    server,
    'interrupted',
  ],
  [
    'a crash that follows a stop and a missed start',
    'start, kill 15, die 143, stop, disconnect, start, connect, die 3',
    {},
    'crashed',
  ],
  [
    'a loop whose last start was missed',
    `${crashes(2)}, disconnect, start, connect, crash 1, start`,
    {},
    'restart-loop',
  ],
  [
    'a reboot that follows the missed end of a job',
    'as b, start, as a, start, list, wait 60, agent down, die 0, agent up, agent down, as b, die 143, reboot, start, as a, agent up',
    { deployed: 'job' },
    undefined,
  ],
  ['a start long after a loop', `${crashes(3, 100)}, wait 130, start`, {}, undefined],
])('the fault after %s', async (_, history, setup, fault) => {
  expect((await PlayedHost.play(history, setup)).verdict.fault).toBe(fault);
});

test.each<[string, history: string, Setup, facts: object]>([
  ['a worker that has crashed', 'start, die 3', { services: [] }, { cause: 'crashed' }],
  ['a worker that was stopped', 'start, kill 15, die 3', { services: [] }, { cause: 'stopped' }],
  ['a missed crash', 'start, wait 1, agent down, die 3, agent up', {}, { cause: 'crashed' }],
  ['an old exit', 'agent down, start, die 3, wait 1, agent up', named, { likelyCause: 'crashed' }],
  ['a crash long after a lack of memory', 'start, oom, wait 60, die 3', {}, { cause: 'crashed', wasOutOfMemory: true }],
  ['a stop with a lack of memory', 'start, kill 15, die 3, oom', {}, { cause: 'stopped', wasOutOfMemory: true }],
])('the verdict has the cause of %s only if it is known', async (_, history, setup, facts) => {
  expect((await PlayedHost.play(history, setup)).verdict.exit).toEqual({ code: 3, ...facts });
});

test.each<[string, history: string, Setup]>([
  ['a container without a service', 'start, wait 1, agent down, die 3, agent up', { services: [] }],
  ['a container that has exited with code 0', 'start, wait 1, agent down, die 0, agent up', {}],
  ['a deployed container', 'start, list, disconnect, die 3, list', server],
  ['a container whose exit the agent has seen', 'start, die 3, list', {}],
])('%s is not inspected', async (_, history, setup) => {
  expect((await PlayedHost.play(history, setup)).inspections).toBe(0);
});

test.each(['start, die 3', 'start, wait 1, agent down, die 3, agent up'])(
  'after "%s", the exit has the registered services and not those of the labels',
  async (history) => {
    expect((await PlayedHost.play(history, named)).exits).toMatchObject([{ services: ['orders'] }]);
  },
);

test.each<[string, history: string, causes: string[]]>([
  ['a removal after a crash', 'start, die 3, wait 10, destroy', ['crashed']],
  ['a stop just after a restart', 'start, die 3, start, stop', ['crashed']],
  ['a lack of memory just after a restart', 'start, die 3, start, oom', ['crashed']],
  ['a crash after a missed one', 'start, wait 1, agent down, die 3, agent up, start, die 3', ['crashed', 'crashed']],
  ['a missed start between two crashes', 'start, die 3, disconnect, start, connect, die 3', ['crashed', 'crashed']],
  [
    'a crash after a missed stop',
    'start, wait 1, agent down, die 143, agent up, disconnect, start, connect, die 3',
    ['crashed'],
  ],
])('the timeline has the causes of %s', async (_, history, causes) => {
  expect((await PlayedHost.play(history)).events.flatMap(({ cause }) => cause ?? [])).toEqual(causes);
});

test.each<[string, history: string, crashes: number | undefined]>([
  ['exits with code 0', 'start, crash 0, start, crash 0, start, crash 0', undefined],
  ['a container that follows one that runs again', `${crashes(2)}, start, as b, ${crashes(1)}`, undefined],
  ['a replacement that is stopped from outside', `${crashes(2)}, as b, start, die 143`, undefined],
])('the number of crashes of %s is %s', async (_, history, count) => {
  expect((await PlayedHost.play(history, { restartsAlways: true })).exits.at(-1)!.crashes).toBe(count);
});

test('a loop begins at its first exit, and again after a pause', async () => {
  const { events, lastExit } = await PlayedHost.play(`${crashes(2)}, wait 130, ${crashes(3)}`);
  expect(lastExit!.restartLoop).toEqual({ since: events.filter(({ kind }) => kind === 'ended')[2]!.at, exits: 3 });
});

test('a crash is not forgotten or reported again because of a later run', async () => {
  const host = await PlayedHost.play(`start, kill 9, die 137, start, wait 1, ${restart}`);
  expect([host.exits, host.events]).toEqual([[], []]);
  expect((await host.play('agent down, die 3, agent up')).verdict.fault).toBe('crashed');
});

test('the file has no container that was removed or never had a service', async () => {
  const { files } = await PlayedHost.play('start, die 3, destroy, as b, start, die 3');
  expect(Object.keys(JSON.parse(files.files.get('deployed-containers.json')!) as object)).toEqual([
    'agent',
    'b00000000000',
  ]);
  expect((await PlayedHost.play('start, die 3', { services: [] })).files.files.size).toBe(0);
});

test('the file has no ending of a container that runs again, which 0.10.0 would apply to the new run', async () => {
  const { files } = await PlayedHost.play('start, list, die 3, start, wait 6, list', server);
  expect(JSON.parse(files.files.get('deployed-containers.json')!)).toHaveProperty('a00000000000', {
    services: ['orders'],
    failedAt: [expect.any(Number)],
  });
});

test('a list that lacks a container does not hide the stop that its events report', async () => {
  const host = await PlayedHost.play('start, wait 200, kill 15');
  await host.recorder.observeAll([]);
  expect((await host.play('die 1, destroy')).lastExit!.cause).toBe('stopped');
});

test('a lack of memory just after a stop does not make it a failure', async () => {
  expect((await PlayedHost.play('start, kill 15, die 137, oom')).exits).toMatchObject([{ cause: 'stopped' }]);
});

test('the events of a burst on a large host share their passes, and a reader gets the current exits', async () => {
  const each = (steps: string): string => Array.from({ length: 100 }, (_, i) => `as c${i}x, ${steps}`).join(', ');
  const host = await PlayedHost.play(`${each('start')}, wait 1`);
  const { index } = host.recorder;
  await host.play(`${each('die 3')}, wait 1`);
  // The 100 exits take two seconds.
  expect(host.recorder.index - index).toBeGreaterThan(0);
  expect(host.recorder.index - index).toBeLessThanOrEqual(10);
  expect(host.files.files.get('deployed-containers.json')!.match(/crashed/g)).toHaveLength(100);
  expect((await host.play('start')).exits.filter(({ hasRestarted }) => hasRestarted)).toHaveLength(1);
});

test("Podman's stop is the cause of an exit, also if the container is older than the agent", async () => {
  const host = await PlayedHost.play(`start, wait 1, ${restart}, stop, died 1`);
  expect(host.exits).toMatchObject([{ cause: 'stopped' }]);
});

test('a deployed container keeps the names of its services, and a missed start ends its failure', async () => {
  const host = await PlayedHost.play('start, list, die 3, list', server);
  expect(host.exits).toMatchObject([{ services: ['orders'], hasRestarted: false }]);
  expect((await host.play('disconnect, start, wait 6, list')).exits).toMatchObject([{ hasRestarted: true }]);
});

test('later lists do not extend the hour for which an exit is listed after its restart', async () => {
  expect((await PlayedHost.play('start, die 3, start, wait 3000, list, wait 601')).exits).toEqual([]);
});
