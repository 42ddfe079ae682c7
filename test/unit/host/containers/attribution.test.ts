// Tests that the ledger assigns each event and inspection to the right run and the right container.
import { expect, test } from 'vitest';
import { decodeStoredRuns, type Inspection, Ledger, type LedgerEvent } from '../../../../src/host/containers/index.ts';
import { deployedLabels } from '../../../helpers/components/deployed-labels.ts';
import { PlayedHost, type Setup } from './played-host.ts';

const compose = (service: string) => ({ 'com.docker.compose.project': 'shop', 'com.docker.compose.service': service });
const crashes = (count: number, steps = 'start, die 1'): string => Array<string>(count).fill(steps).join(', ');
const missed = (steps: string): string => `as b, start, as a, start, list, wait 60, agent down, ${steps}, agent up`;

test.each<[string, history: string, timeline: string[], listed: string, Setup?]>([
  [
    'an immediate removal by a deployment',
    'die 3, destroy',
    ['crashed'],
    'stopped',
    { labels: deployedLabels('shop', 'web') },
  ],
  [
    'a stop whose events are replayed',
    'start, disconnect, kill 15, die 143, wait 5, list, replay',
    ['stopped'],
    'stopped',
  ],
  ['a missed crash of a deployed container', missed('die 3'), ['crashed'], 'crashed', { deployed: 'server' }],
])('%s', async (_, history, timeline, listed, setup) => {
  const { events, exits } = await PlayedHost.play(history, setup);
  expect([events.flatMap(({ cause }) => cause ?? []), exits.map(({ cause }) => cause)]).toEqual([timeline, [listed]]);
});

test('a container that crashes after each long run may be recycling itself', async () => {
  const { verdict } = await PlayedHost.play(crashes(3, 'start, wait 62, crash 1'));
  expect(verdict).toEqual({ state: 'restarting', fault: 'restart-loop', isRecycling: true });
});

test('a container keeps its number of crashes when another Compose service crashes after it', async () => {
  const labelsOf = { a: compose('api'), b: compose('web') };
  const { exits } = await PlayedHost.play(`${crashes(2)}, as b, start, die 1`, { labelsOf });
  expect(exits.map((exit) => exit.crashes)).toEqual([2, undefined]);
});

const at = (seconds: number) => ({ monotonicMs: seconds * 1000, wallMs: seconds * 1000 });

function record(ledger: Ledger, seconds: number, kind: LedgerEvent['kind'], id = 'a', more = {}) {
  const exit = { exitCode: 1, labelledServices: ['orders'], restartsAlways: false, mayRemoveItself: false };
  const event = { id, name: id, image: 'orders:2', workload: {}, engineMs: seconds * 1000, kind, ...exit, ...more };
  return ledger.record(event as LedgerEvent, at(seconds));
}

const runningSince = (seconds: number): Inspection =>
  ({
    id: 'a',
    name: 'a',
    state: 'running',
    startedAt: '',
    services: [],
    run: { startedMs: seconds * 1000 },
  }) as unknown as Inspection;

test.each([
  ['lacks the container', []],
  ['still shows the run that has crashed', [runningSince(1)]],
  ['shows a start whose event may still arrive', [runningSince(201)]],
])('a list that %s does not end a recent failure', (_, containers) => {
  const ledger = new Ledger(0);
  record(ledger, 200, 'die');
  ledger.observe(containers, at(202));
  expect(ledger.exits(202_000).exits).toMatchObject([{ cause: 'crashed', hasRestarted: false }]);
});

test.each([{ image: 'billing:1' }, { labelledServices: ['billing'] }])(
  'a container with %j does not continue the crashes of another',
  (difference) => {
    const ledger = new Ledger(0);
    for (const kind of ['start', 'die', 'start', 'die'] as const) record(ledger, 1, kind);
    record(ledger, 2, 'start', 'b', difference);
    expect(record(ledger, 3, 'die', 'b', difference)[0]).not.toHaveProperty('event.restartLoop');
  },
);

test('with 5,000 containers, the oldest one without a service is forgotten', () => {
  const ledger = new Ledger(0);
  record(ledger, 1, 'die', 'crashed');
  record(ledger, 1, 'oom');
  for (let number = 0; number < 4_999; number++) ledger.recordServices(`web${number}`, ['web']);
  expect([ledger.exits(2_000).exits.length, ledger.historyOf(runningSince(0), at(2)).memoryKills]).toEqual([
    1,
    undefined,
  ]);
});

test('the damaged fields of a stored run are skipped', () => {
  expect(decodeStoredRuns({ a: { startedMs: '1', exitedMs: null, ending: 'killed' } })).toEqual({
    a: { ending: 'killed' },
  });
  expect(decodeStoredRuns(7)).toBeUndefined();
});

test('crashes that a restart has ended do not displace one that lasts from the list', () => {
  const ledger = new Ledger(0);
  record(ledger, 1, 'die');
  for (let number = 0; number < 100; number++)
    for (const kind of ['die', 'start'] as const) record(ledger, 2, kind, `web${number}`);
  expect(ledger.exits(3_000).exits[0]).toMatchObject({ container: 'a', hasRestarted: false });
});

test.each([
  ['the newest of more than 100 crashes', 3, 1],
  ['a crash before 100 finished jobs', 1, 0],
])('the list keeps %s', (_, seconds, exitCode) => {
  const ledger = new Ledger(0);
  record(ledger, 0, 'start');
  for (let number = 0; number < 100; number++) record(ledger, 2, 'die', `web${number}`, { exitCode });
  record(ledger, seconds, 'die');
  expect(ledger.exits(4_000).exits.map(({ container }) => container)).toContain('a');
});

test('the exit that begins a loop is not a repetition, so that the timeline keeps it', () => {
  const ledger = new Ledger(0);
  const exits = [1, 2, 3, 4].flatMap((seconds) => {
    record(ledger, seconds, 'start');
    return record(ledger, seconds, 'die');
  });
  expect(exits).toMatchObject([false, false, false, true].map((isRepetition) => ({ isRepetition })));
});

test('a removed container is forgotten at once if it has never run or has had no service', () => {
  const ledger = new Ledger(0);
  record(ledger, 1, 'die', 'worker', { labelledServices: [] });
  ledger.recordServices('created', ['orders']);
  expect([record(ledger, 2, 'destroy', 'worker'), record(ledger, 2, 'destroy', 'created')]).toEqual([[], []]);
  expect(ledger.size).toBe(0);
});

test('a container keeps its number of crashes when another one of its image finishes', async () => {
  const { exits } = await PlayedHost.play(`${crashes(2)}, as b, start, die 0`);
  expect(exits.map((exit) => exit.crashes)).toEqual([2, undefined]);
});
