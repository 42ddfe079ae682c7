// Each row is a whole history of one check: when it runs, and which statuses it publishes. Times are in seconds.
import { describe, expect, test } from 'vitest';
import { changesOf, type History, play } from './history.ts';

type Row = [title: string, history: History, starts: number[], changes: string[]];

const defined = { firstRun: { reason: 'defined', delayMs: 0 } } as const;
const gracePeriod = { firstRun: { reason: 'grace-period' }, initialStatus: 'passing' } as const;
const restored = { firstRun: { reason: 'restored' }, initialStatus: 'passing' } as const;
const three = { thresholds: { successBeforePassing: 3, failuresBeforeCritical: 3 } };

function verify(_title: string, history: History, starts: number[], changes: string[]): void {
  expect({ starts: play(history).starts, changes: changesOf(history) }).toEqual({ starts, changes });
}

describe("a container's check", () => {
  test.each<Row>([
    ['runs at once, and then on its schedule', { runs: ['passing'], until: 25 }, [0, 5, 15, 25], ['0 passing']],
    [
      'is retried quickly until it passes',
      { runs: ['critical', 'critical', 'warning'], until: 16 },
      [0, 0.25, 1.25, 6, 16],
      ['0 critical', '1.25 warning'],
    ],
    ['has four quick retries', { runs: ['critical'], until: 22 }, [0, 0.25, 1.25, 3.25, 7.25, 12, 22], ['0 critical']],
    [
      'has no retry that is slower than its interval',
      { settings: { intervalMs: 1000 }, runs: ['critical'], until: 2 },
      [0, 0.25, 0.7, 1.7],
      ['0 critical'],
    ],
    [
      'waits until it is ready, even beyond its interval',
      { runs: ['passing'], events: { ready: 12 }, until: 17 },
      [12, 17],
      ['12 passing'],
    ],
    [
      'has no quick retry after a pass, although an outage follows the end of a pause',
      { runs: [['passing', 2], 'outage'], events: { paused: 1, resumed: 1.5 }, until: 6 },
      [0, 2],
      ['2 passing', '2 passing?'],
    ],
    [
      'has no quick retry after a pass, although a blocked run follows the end of a pause',
      { runs: [['passing', 2], 'blocked'], events: { paused: 1, resumed: 1.5 }, until: 6 },
      [0, 2],
      ['2 passing', '2 passing?'],
    ],
    [
      'repeats a blocked run after 30 s at the latest',
      { settings: { intervalMs: 100_000 }, runs: ['passing', 'blocked'], until: 110 },
      [0, 50, 80, 110],
      ['0 passing', '50 passing?'],
    ],
    [
      'pauses for half an interval after a slow run',
      { runs: ['passing', ['passing', 30]], until: 40 },
      [0, 5, 40],
      ['0 passing'],
    ],
    [
      'counts an early failure towards its thresholds',
      { settings: three, runs: ['critical', 'passing'], until: 15 },
      [0, 0.25, 5, 15],
      ['0 critical', '15 passing'],
    ],
    [
      'fails at once if its script cannot start',
      { settings: three, runs: ['passing', 'fatal'], until: 5 },
      [0, 5],
      ['0 passing', '5 critical'],
    ],
  ])('%s', verify);
});

describe('a check from a file or the API', () => {
  test.each<Row>([
    [
      'keeps its schedule after an early pass',
      { settings: defined, runs: ['passing'], until: 15 },
      [0, 5, 15],
      ['0 passing'],
    ],
    [
      'has evidence of a failure only from a regular run',
      { settings: defined, runs: ['critical'], until: 15 },
      [0, 0.25, 1.25, 3.25, 5, 15],
      ['0 critical?', '5 critical'],
    ],
    [
      'does not count an early failure towards its thresholds',
      { settings: { ...defined, ...three }, runs: ['critical', 'passing'], until: 1 },
      [0, 0.25],
      ['0 critical?', '0.25 passing'],
    ],
    [
      'does not retry a command',
      { settings: { ...defined, isCommand: true }, runs: ['critical'], until: 5 },
      [0, 5],
      ['0 critical?', '5 critical'],
    ],
    [
      'interrupts an early run for the first regular one',
      { settings: defined, runs: [['critical', 8], 'passing'], until: 15 },
      [0, 5, 15],
      ['5 passing'],
    ],
    [
      'lets an early command end before the first regular run',
      { settings: { ...defined, isCommand: true }, runs: [['critical', 8], 'critical'], until: 15 },
      [0, 8, 15],
      ['8 critical?', '8 critical'],
    ],
    [
      'omits the first regular run if the early command passes meanwhile',
      { settings: { ...defined, isCommand: true }, runs: [['passing', 8], 'passing'], until: 15 },
      [0, 15],
      ['8 passing'],
    ],
    [
      'has evidence of a failure after an early command has replaced its first regular run',
      { settings: { ...defined, isCommand: true }, runs: [['passing', 8], 'critical'], until: 15 },
      [0, 15],
      ['8 passing', '15 critical'],
    ],
    [
      'has no early run that would coincide with the first regular one',
      { settings: defined, runs: ['critical'], events: { ready: 4.75 }, until: 6 },
      [4.75, 5],
      ['4.75 critical?', '5 critical'],
    ],
    [
      'has no early run if it is ready too late',
      { settings: defined, runs: ['critical'], events: { ready: 6 }, until: 15 },
      [5, 15],
      ['5 critical'],
    ],
    [
      'has no early run during a grace period',
      { settings: gracePeriod, runs: ['critical'], until: 15 },
      [5, 15],
      ['5 critical'],
    ],
  ])('%s', verify);
});

describe('a restored check', () => {
  test.each<Row>([
    [
      'runs at once, and applies its thresholds to its earlier status',
      { settings: { ...restored, ...three }, runs: ['critical'], until: 2 },
      [0, 0.25, 1.25],
      ['1.25 critical'],
    ],
    [
      'keeps its status during an outage',
      { settings: restored, runs: ['outage', 'critical'], until: 1 },
      [0, 0.25],
      ['0 passing?', '0.25 critical'],
    ],
  ])('%s', verify);
});

describe('a pause of the container', () => {
  test.each<Row>([
    [
      'suspends the runs, and ends with one',
      { runs: ['passing'], events: { paused: 1, resumed: 42 }, until: 52 },
      [0, 42, 52],
      ['0 passing'],
    ],
    [
      'discards a failure during it',
      { runs: ['passing', ['critical', 2], 'passing'], events: { paused: 6, resumed: 9 }, until: 9 },
      [0, 5, 9],
      ['0 passing'],
    ],
    [
      'discards the failure of a run that outlasts it',
      { runs: ['passing', ['critical', 4], 'passing'], events: { paused: 6, resumed: 7 }, until: 9 },
      [0, 5, 9],
      ['0 passing'],
    ],
    [
      'does not start a check that is not ready',
      { runs: ['passing'], events: { paused: 1, resumed: 2, ready: 3 }, until: 3 },
      [3],
      ['3 passing'],
    ],
    [
      'between two quick retries ends with a run too',
      { runs: ['critical', 'passing'], events: { paused: 0.1, resumed: 3 }, until: 3 },
      [0, 3],
      ['0 critical', '3 passing'],
    ],
    [
      'leaves the quick retries to a check that fails after it',
      { runs: [['passing', 2], 'critical'], events: { paused: 1, resumed: 1.5 }, until: 3 },
      [0, 2, 2.25],
      ['2 passing', '2 critical'],
    ],
  ])('%s', verify);
});

describe('without evidence', () => {
  const hourly = { intervalMs: 3_600_000 };
  test.each<[string, History, string[]]>([
    ['an outage has no time limit', { runs: ['passing', 'outage'], until: 7200 }, ['0 passing', '5 passing?']],
    ['an outage ends a grace period', { settings: gracePeriod, runs: ['outage'], until: 5 }, ['5 critical?']],
    [
      'a blocked run does not end a grace period',
      { settings: gracePeriod, runs: ['blocked'], until: 5 },
      ['5 passing?'],
    ],
    [
      'blocked runs keep the status for ten minutes',
      { runs: ['warning', 'blocked'], until: 700 },
      ['0 warning', '5 warning?', '605 critical?'],
    ],
    [
      'that limit also holds for a long interval',
      { settings: hourly, runs: ['passing', 'blocked'], until: 3000 },
      ['0 passing', '1800 passing?', '2400 critical?'],
    ],
    [
      'a result restarts that limit',
      { runs: (at) => (at === 5 || at > 900 ? 'blocked' : 'passing'), until: 1505 },
      ['0 passing', '5 passing?', '15 passing', '905 passing?', '1505 critical?'],
    ],
    [
      'a short outage does not restart that limit',
      { runs: (at) => (at < 5 ? 'passing' : at === 275 ? 'outage' : 'blocked'), until: 700 },
      ['0 passing', '5 passing?', '625 critical?'],
    ],
    [
      'a long outage does not use that limit up',
      { runs: (at) => (at < 5 ? 'passing' : at > 305 && at < 7205 ? 'outage' : 'blocked'), until: 7600 },
      ['0 passing', '5 passing?', '7505 critical?'],
    ],
    [
      'blocked runs between outages add up to that limit',
      { runs: (at) => (at < 5 ? 'passing' : at % 40 === 5 ? ['blocked', 25] : ['outage', 2]), until: 1200 },
      ['0 passing', '30 passing?', '990 critical?'],
    ],
    [
      'a blocked run does not undo the failure of an early run',
      { settings: { ...defined, initialStatus: 'passing', isCommand: true }, runs: ['critical', 'blocked'], until: 5 },
      ['0 critical?'],
    ],
    [
      'a blocked run does not revive a grace period that an outage has ended',
      { settings: gracePeriod, runs: ['outage', 'blocked'], until: 15 },
      ['5 critical?'],
    ],
    [
      'a pause does not revive a check after that limit',
      { runs: ['passing', 'blocked'], events: { paused: 700, resumed: 710 }, until: 800 },
      ['0 passing', '5 passing?', '605 critical?'],
    ],
    [
      'a pause restarts that limit',
      { runs: ['passing', 'blocked'], events: { paused: 500, resumed: 510 }, until: 1200 },
      ['0 passing', '5 passing?', '1110 critical?'],
    ],
    [
      'an outage does not revive a check after that limit',
      { runs: (at) => (at < 5 ? 'passing' : at < 700 ? 'blocked' : 'outage'), until: 800 },
      ['0 passing', '5 passing?', '605 critical?'],
    ],
  ])('%s', (_title, history, changes) => {
    expect(changesOf(history)).toEqual(changes);
  });
});

test('only the reports before the last quick retry belong to the early stage', () => {
  const stages = play({ runs: ['critical'], until: 12 }).reports.map(({ stage }) => stage);
  expect(stages).toEqual(['early', 'early', 'early', 'early', 'regular', 'regular']);
});

test.each(['critical', 'passing'] as const)(
  'the %s result of an additional run belongs to the early stage',
  (status) => {
    const { reports } = play({ settings: { ...defined, isCommand: true }, runs: [status], until: 5 });
    expect(reports).toEqual([
      { at: 0, status, output: 'text', stage: 'early', basis: status === 'passing' ? 'result' : 'no-evidence' },
      { at: 5, status, output: 'text', stage: 'regular', basis: 'result' },
    ]);
  },
);

test('a command is unverified since the first run after its last evidence', () => {
  const runs = ['passing', 'outage', 'passing', 'outage', 'blocked'] as const;
  const { reports } = play({ settings: { isCommand: true }, runs, until: 35 });
  expect(reports.map(({ caveat }) => caveat)).toEqual(
    [undefined, 5000, undefined, 25_000, 25_000].map((sinceMs) => sinceMs && { kind: 'unverified', sinceMs }),
  );
  expect(reports.at(-1)).toMatchObject({ basis: 'no-evidence', stage: 'regular' });
});

test.each(['blocked', 'outage'] as const)(
  'a first run with the result %s is reported as early, so that it logs no failure of a starting container',
  (status) => {
    expect(play({ runs: [status], until: 0 }).reports).toMatchObject([{ status: 'critical', stage: 'early' }]);
  },
);
