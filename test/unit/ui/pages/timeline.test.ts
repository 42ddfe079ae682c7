// Tests the timeline's lanes (one row of health states per service instance), its time axis, and the detection of
// flapping.
import { expect, test } from 'vitest';
import { flapWindowMs, type TimelineEvent } from '../../../../src/base/model/index.ts';
import { lanesInRange, lanesOf } from '../../../../src/ui/pages/timeline/lanes.ts';
import { clampRange, fitRange, hourMs, ticksOf, zoomRange } from '../../../../src/ui/pages/timeline/time-range.ts';
import { stateOfEvent, withoutRepetitions } from '../../../../src/views/index.ts';
import { playTimeline } from '../../../helpers/components/played-timeline.ts';

function event(at: number, kind: TimelineEvent['kind'], more: Partial<TimelineEvent> = {}): TimelineEvent {
  return { index: at, at, kind, container: 'shop-1', service: 'shop', serviceId: 'id', ...more };
}

const ofContainer = (at: number, kind: TimelineEvent['kind'], more: Partial<TimelineEvent> = {}): TimelineEvent =>
  event(at, kind, { service: '', serviceId: '', ...more });

/** Returns the states of the first lane, each with the second at which it begins. */
function statesOf(events: readonly TimelineEvent[], startMs: number): string {
  const { segments } = lanesOf(events)[0]!;
  const changes = segments.filter((it, at) => it.state !== segments[at - 1]?.state || it.from > segments[at - 1]!.to);
  return changes.map(({ from, state }) => `${(from - startMs) / 1_000} ${state}`).join(', ');
}

test('each lane is labelled with its service and its container or service ID', () => {
  const health = 'passing';
  const events = [
    event(1, 'registered', { health }),
    event(2, 'registered', { container: '', serviceId: 'other', health }),
  ];
  expect(lanesOf(events).map(({ service, instance }) => `${service} ${instance}`)).toEqual([
    'shop shop-1',
    'shop other',
  ]);
});

test.each([
  [
    'the worst status among its checks',
    'warning',
    'set a critical, result a critical, result http passing, result a passing',
    '0 warning, 1 pending, 2 critical, 4 passing',
  ],
  ['a check without a result as no failure', 'critical', 'result http passing', '0 pending, 1 passing'],
  [
    'maintenance mode unless a check is failing',
    'passing',
    'set maintenance critical, result http critical, result http passing, remove maintenance',
    '0 passing, 1 maintenance, 2 critical, 3 maintenance, 4 passing',
  ],
  [
    "its node's maintenance mode",
    'passing',
    'set node-maintenance critical, remove node-maintenance',
    '0 passing, 1 maintenance, 2 passing',
  ],
  [
    'each registration with its own health',
    'critical',
    'result http critical, gone, register',
    '0 pending, 1 critical, 3 pending',
  ],
  [
    'a check only from its addition to its removal',
    'passing',
    'set state critical, remove state',
    '0 passing, 1 critical, 2 passing',
  ],
  [
    'a first result that is critical after the service is gone',
    'critical',
    'result http critical, set state passing, gone',
    '0 pending, 1 critical',
  ],
  ['no failure of a check that has never had a result', 'critical', 'set state passing, gone', '0 pending'],
  ['a service without a check as such', '', 'set state passing, gone', '0 unchecked'],
  [
    'the start period of a HEALTHCHECK as no failure',
    '',
    'set health critical, result health starting, result health critical',
    '0 unchecked, 1 pending, 3 critical',
  ],
  [
    'a pause as no failure, also while the check of the state outlasts it',
    'passing',
    'paused, set state critical, result state paused, resumed, remove state',
    '0 passing, 1 paused, 5 passing',
  ],
  [
    'a failing check of its node',
    'passing',
    'set node passing, result node critical, result node passing',
    '0 passing, 2 critical, 3 passing',
  ],
  [
    'a failure before an orderly stop, and one of the next run',
    'passing',
    'result http critical, stopping, ended stopped, started',
    '0 passing, 1 critical, 2 stopped, 4 critical',
  ],
  [
    'a task that ECS is stopping as no failure',
    'passing',
    'set state critical, result state stopping',
    '0 passing, 1 stopped',
  ],
  [
    'a container that was killed while it was stopping',
    'passing',
    'set state critical, result state stopping, result state critical',
    '0 passing, 1 critical',
  ],
  [
    'a failed state before a stop',
    'passing',
    'set state critical, result state critical, wait 9, result state stopping',
    '0 passing, 1 critical, 13 stopped',
  ],
  [
    'a failure after a stop signal that was ignored',
    'passing',
    'stopping, result http critical, wait 120',
    '0 passing, 2 critical',
  ],
])('a lane shows %s', async (_, initial, steps, expected) => {
  for (const discardCheckOutput of [false, true]) {
    const { events, startMs } = await playTimeline(steps, { initial, discardCheckOutput });
    expect(statesOf(events, startMs)).toBe(expected);
  }
});

test('a lane whose registration is no longer stored begins with the health before its first event', async () => {
  const { events, startMs } = await playTimeline('result http critical, started, result http passing');
  expect(statesOf(events.slice(-2), startMs)).toBe('2 critical, 3 passing');
});

test('a lane ends with the current health if only an older event of its service is still stored', async () => {
  const { events, startMs } = await playTimeline(`result http critical${', resumed'.repeat(2_000)}`);
  expect(statesOf(events, startMs)).toBe('0 critical');
});

test('the worst state of a lane is computed only from the selected time range', async () => {
  const { events, startMs } = await playTimeline('wait 8, result http critical, wait 8, result http passing');
  const worst = (from: number, to: number) =>
    lanesInRange(lanesOf(events), { from: startMs + from * 1_000, to: startMs + to * 1_000 }).map((lane) => lane.worst);
  expect([worst(-5, -1), worst(2, 9), worst(12, 15), worst(20, 30)]).toEqual([
    [],
    ['passing'],
    ['critical'],
    ['passing'],
  ]);
});

test.each([
  ['a stop', 'stopping, wait 60, result http critical, wait 10, ended stopped', false],
  ['the end of a job', 'result http critical, ended finished', false],
  ['a forced removal', 'stopping, result http critical, ended killed, corrected stopped', false],
  ['a kill', 'stopping, result http critical, ended killed', true],
  ['a crash', 'result http critical, ended crashed', true],
  ['a crash after a reload', 'reload, result http critical, ended crashed', true],
])('a check that fails at %s is drawn accordingly', async (_, steps, isFailure) => {
  const { events, startMs } = await playTimeline(`${steps}, gone`);
  const [lane] = lanesInRange(lanesOf(events), { from: startMs, to: startMs + hourMs });
  expect([lane!.worst === 'critical', lane!.crashes.length === 1]).toEqual([isFailure, isFailure]);
  expect(events.filter((each) => stateOfEvent(each) === 'critical')).toHaveLength(isFailure ? 2 : 0);
});

test('a container without a service has a lane only if it has failed, and a restart loop is one period', () => {
  const crash = (at: number, exits: number): readonly TimelineEvent[] => [
    ofContainer(at - 1, 'started'),
    ofContainer(at, 'ended', { cause: 'crashed', ...(exits > 2 && { restartLoop: { since: 10, exits } }) }),
  ];
  const job = [
    ofContainer(1, 'started', { container: 'job' }),
    ofContainer(2, 'ended', { container: 'job', cause: 'finished' }),
  ];
  const events = [...job, ...crash(10, 1), ...crash(20, 2), ...crash(30, 3), ...crash(900, 50)];
  expect(lanesOf(events)).toMatchObject([
    { instance: 'shop-1', loops: [{ from: 10, to: 900 }], crashes: [{ at: 900 }] },
  ]);
  expect(lanesInRange(lanesOf(events), { from: 400, to: 500 })).toMatchObject([{ loops: [{ from: 400, to: 500 }] }]);
  expect(withoutRepetitions(events).map(({ at }) => at)).toEqual([1, 2, 9, 10, 900]);
});

test('the time range is fitted to a three-minute incident, even hours after the incident ended', () => {
  const [start, end] = [10 * hourMs, 10 * hourMs + 180_000];
  const { from, to } = fitRange([0, start, end], 15 * hourMs, hourMs);
  expect([from < start, to > end]).toEqual([true, true]);
  expect((end - start) / (to - from)).toBeGreaterThan(0.8);
  expect(fitRange([start, end], end + 60_000, hourMs).to).toBe(end + 60_000);
});

test('zooming never leads to an empty range or into the future, and the axis always has one to six ticks', () => {
  const nowMs = Date.UTC(2026, 2, 1, 12);
  for (const factor of [0.5, 2]) {
    let range = { from: nowMs - hourMs, to: nowMs };
    for (let step = 0; step < 30; step++) {
      range = clampRange(zoomRange(range, factor), nowMs);
      expect(range.to).toBeLessThanOrEqual(nowMs);
      expect(ticksOf(range).times.length).toSatisfy((ticks: number) => ticks >= 1 && ticks <= 6);
    }
  }
});

const outage = 'result http critical, result http passing';

test.each([
  ['two outages', 'passing', `${outage}, ${outage}`, [{ changes: 4, until: 1_000 + flapWindowMs }]],
  ['two outages that are far apart', 'passing', `${outage}, wait 600, ${outage}`, []],
  ['outages of two checks', 'passing', `${outage}, set a passing, result a critical, result a passing`, []],
  ['a first result and three changes', 'critical', `result http passing, ${outage}, result http critical`, []],
])('only recent and repeated changes of one check count as flapping: %s', async (_, initial, steps, expected) => {
  const { events, startMs } = await playTimeline(steps, { initial });
  const marks = events.flatMap(({ flapping }) => (flapping ? { ...flapping, until: flapping.until - startMs } : []));
  expect(marks).toEqual(expected);
});
