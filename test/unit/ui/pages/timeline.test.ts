// Tests the timeline's lanes (one row of health states per service instance), its time axis, and the detection of
// flapping.
import { expect, test } from 'vitest';
import type { HealthCheck, TimelineEvent } from '../../../../src/base/model/index.ts';
import { flapChangesMin, flappingServices, flapWindowMs } from '../../../../src/ui/pages/host/host-items.ts';
import { lanesInRange, lanesOf } from '../../../../src/ui/pages/timeline/lanes.ts';
import { clampRange, fitRange, hourMs, ticksOf, zoomRange } from '../../../../src/ui/pages/timeline/time-range.ts';
import { stateOfEvent, stopPeriodsOf, withoutRepetitions } from '../../../../src/views/index.ts';

function event(at: number, kind: TimelineEvent['kind'], more: Partial<TimelineEvent> = {}): TimelineEvent {
  return { index: at, at, kind, container: 'shop-1', service: 'shop', serviceId: 'id', ...more };
}

const checkChangeEvent = (
  at: number,
  check: string,
  from: string,
  to: string,
  previousOutput = 'output',
): TimelineEvent =>
  event(at, 'turned', { check, from, to, previousOutput, ...(previousOutput === '' && { hadResult: false }) });

const check = (Name: string, Status: string, CheckID = Name): HealthCheck =>
  ({ CheckID, Name, Status, ServiceID: 'id', Output: 'output', Notes: '' }) as HealthCheck;

const statesOf = (events: readonly TimelineEvent[], checks: readonly HealthCheck[]): string[] =>
  lanesOf(events, checks)[0]!.segments.map(({ from, state }) => `${from} ${state}`);

test('each lane is labelled with its service and its container or service ID', () => {
  const events = [event(1, 'registered'), event(2, 'registered', { container: '', serviceId: 'other' })];
  expect(lanesOf(events, []).map(({ service, instance }) => `${service} ${instance}`)).toEqual([
    'shop shop-1',
    'shop other',
  ]);
});

test('a lane shows the worst status among the checks of its instance', () => {
  const events = [
    event(1, 'registered'),
    checkChangeEvent(2, 'a', 'passing', 'critical'),
    checkChangeEvent(3, 'b', 'warning', 'passing'),
    checkChangeEvent(4, 'a', 'critical', 'passing'),
  ];
  const checks = [check('a', 'passing'), check('b', 'passing')];
  expect(statesOf(events, checks)).toEqual(['1 warning', '2 critical', '3 critical', '4 passing']);
});

test('a check that has no result yet is not drawn as a failure, and neither is active maintenance mode', () => {
  const events = [event(1, 'registered'), checkChangeEvent(2, 'a', 'critical', 'passing', '')];
  const checks = [check('a', 'passing'), check('m', 'critical', '_service_maintenance:id')];
  expect(statesOf(events, checks)).toEqual(['1 pending', '2 passing']);
});

test('a lane shows the maintenance mode of its service and of the node, unless a check is failing', () => {
  const ofNode = { container: '', service: '', serviceId: '' };
  const events = [
    event(1, 'registered'),
    event(2, 'maintenance-started'),
    checkChangeEvent(3, 'a', 'passing', 'critical'),
    checkChangeEvent(4, 'a', 'critical', 'passing'),
    event(5, 'maintenance-ended'),
    event(6, 'maintenance-started', ofNode),
  ];
  expect(statesOf(events, [check('a', 'passing')]).join(', ')).toBe(
    '1 passing, 2 stopping, 3 critical, 4 stopping, 5 passing, 6 stopping',
  );
  expect(statesOf(events.slice(3, 5), [check('a', 'passing')])).toEqual(['4 critical', '4 stopping', '5 passing']);
});

test('the current check status applies only to the latest registration of a service, not to earlier ones', () => {
  const events = [event(1, 'registered'), event(2, 'gone'), event(5, 'registered')];
  expect(statesOf(events, [check('a', 'critical')])).toEqual(['1 pending', '5 critical']);
});

test('a check counts only from its addition to its removal', () => {
  const added = event(5, 'check-set', { check: 'state', to: 'critical', output: 'stopping' });
  const removed = event(8, 'check-removed', { check: 'state', from: 'critical', previousOutput: 'stopping' });
  const registered = event(1, 'registered');
  const own = check('a', 'passing');
  expect(statesOf([registered, added], [own, check('state', 'critical')])).toEqual(['1 passing', '5 critical']);
  expect(statesOf([registered, added, removed], [own])).toEqual(['1 passing', '5 critical', '8 passing']);
  const relaxed = checkChangeEvent(6, 'state', 'critical', 'passing');
  expect(statesOf([registered, added, relaxed, event(7, 'gone')], [])).toEqual([
    '1 pending',
    '5 critical',
    '6 passing',
  ]);
});

test('a check that is added without a result and then fails is drawn as a failure', () => {
  const events = [event(1, 'registered'), event(5, 'check-set', { check: 'b', to: 'critical', output: '' })];
  expect(statesOf(events, [check('b', 'critical')])).toEqual(['1 unchecked', '5 critical']);
});

test('a first result that is critical stays a failure after the service is gone', () => {
  const stateCheck = { check: 'state', isStateCheck: true, to: 'passing', output: '' } as const;
  const events = [
    event(1, 'registered', { hasCheck: true }),
    event(2, 'turned', { check: 'a', from: 'critical', to: 'critical', hadResult: false }),
    event(3, 'check-set', stateCheck),
    event(4, 'gone'),
  ];
  expect(statesOf(events, [])).toEqual(['1 pending', '2 critical', '3 critical']);
  expect(statesOf(events.toSpliced(1, 1), [])).toEqual(['1 pending', '3 pending']);
});

test('two checks with the same name do not hide each other', () => {
  const result = (at: number, checkId: string, to: string): TimelineEvent =>
    event(at, 'turned', { check: 'same', checkId, from: 'critical', to, hadResult: false });
  const events = [event(1, 'registered'), result(2, 'a', 'critical'), result(3, 'b', 'passing'), event(4, 'gone')];
  expect(statesOf(events, [])).toEqual(['1 pending', '2 critical', '3 critical']);
});

test('a pause is no failure, also while the check of the state outlasts it', () => {
  const stateCheck = { check: 'state', isStateCheck: true } as const;
  const events = [
    event(1, 'registered'),
    event(2, 'paused', { service: '', serviceId: '' }),
    event(3, 'check-set', { ...stateCheck, to: 'critical' }),
    event(4, 'resumed', { service: '', serviceId: '' }),
    event(5, 'check-removed', { ...stateCheck, from: 'critical' }),
  ];
  expect(statesOf(events, [check('a', 'passing')]).join(', ')).toBe(
    '1 passing, 2 paused, 3 paused, 4 paused, 5 passing',
  );
});

test('a lane is critical while a check of its node is', () => {
  const ofNode = (at: number, from: string, to: string): TimelineEvent => ({
    ...checkChangeEvent(at, 'disk', from, to),
    serviceId: '',
  });
  const events = [event(1, 'registered'), ofNode(3, 'passing', 'critical'), ofNode(4, 'critical', 'passing')];
  expect(statesOf(events, [check('a', 'passing')])).toEqual(['1 passing', '3 critical', '4 passing']);
});

test('the worst state of a lane is computed only from the selected time range', () => {
  const events = [
    event(1, 'registered'),
    checkChangeEvent(10, 'a', 'passing', 'critical'),
    checkChangeEvent(20, 'a', 'critical', 'passing'),
  ];
  const worst = (from: number, to: number) => lanesInRange(lanesOf(events, []), { from, to }).map((lane) => lane.worst);
  expect([worst(-5, 0), worst(2, 9), worst(12, 15), worst(20, 30)]).toEqual([
    [],
    ['passing'],
    ['critical'],
    ['passing'],
  ]);
});

test('a service without a check is not drawn as one without a result', () => {
  expect(statesOf([event(1, 'registered', { hasCheck: false }), event(2, 'gone')], [])).toEqual(['1 unchecked']);
  expect(statesOf([event(1, 'registered', { hasCheck: true }), event(2, 'gone')], [])).toEqual(['1 pending']);
});

const ofContainer = (at: number, kind: TimelineEvent['kind'], more: Partial<TimelineEvent> = {}): TimelineEvent =>
  event(at, kind, { service: '', serviceId: '', ...more });

test.each<[string, readonly TimelineEvent[], Partial<TimelineEvent>, isFailure: boolean]>([
  ['a stop', [ofContainer(10_000, 'stopping')], { cause: 'stopped', exitCode: 137 }, false],
  ['the end of a job', [], { cause: 'finished', exitCode: 0 }, false],
  ['a crash', [], { cause: 'crashed', exitCode: 1 }, true],
  ['a crash after a reload', [ofContainer(10_000, 'stopping', { isReload: true })], { cause: 'crashed' }, true],
])('a check that fails at %s is drawn accordingly', (_, signals, exit, isFailure) => {
  const events = [
    event(1, 'registered'),
    ...signals,
    checkChangeEvent(11_000, 'a', 'passing', 'critical'),
    ofContainer(12_000, 'ended', exit),
    event(13_000, 'gone'),
  ];
  const [lane] = lanesInRange(lanesOf(events, []), { from: 0, to: 20_000 });
  expect([lane!.worst === 'critical', lane!.crashes.length === 1]).toEqual([isFailure, isFailure]);
  const stops = stopPeriodsOf(events);
  expect(events.filter((each) => stateOfEvent(each, stops) === 'critical')).toHaveLength(isFailure ? 2 : 0);
});

test('an orderly stop hides no failure before it, and none of the next run', () => {
  const events = [
    event(1, 'registered'),
    checkChangeEvent(2, 'a', 'passing', 'critical'),
    ofContainer(3, 'stopping'),
    ofContainer(4, 'ended', { cause: 'stopped' }),
    event(5, 'gone'),
    event(6, 'registered'),
  ];
  expect(statesOf(events, [check('a', 'critical')])).toEqual(['1 passing', '2 critical', '3 stopped', '6 critical']);
});

test('a task that ECS is stopping is not drawn as a failure', () => {
  const output = 'the container is stopping (ECS is stopping its task)';
  const events = [event(1, 'registered'), event(2, 'check-set', { check: 'state', to: 'critical', output })];
  const checks = [check('a', 'passing'), { ...check('state', 'critical'), Output: output }];
  expect(statesOf(events, checks)).toEqual(['1 passing', '2 stopped']);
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
  expect(lanesOf(events, [])).toMatchObject([
    { instance: 'shop-1', loops: [{ from: 10, to: 900 }], crashes: [{ at: 900 }] },
  ]);
  expect(lanesInRange(lanesOf(events, []), { from: 400, to: 500 })).toMatchObject([
    { loops: [{ from: 400, to: 500 }] },
  ]);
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

test('only recent and repeated changes of one check count as flapping', () => {
  const flips = Array.from({ length: flapChangesMin }, (_, index) =>
    checkChangeEvent(index + 1, 'a', 'passing', 'critical'),
  );
  expect([...flappingServices(flips, 10)]).toEqual([['id', flapChangesMin]]);
  expect(flappingServices(flips, flapWindowMs + 1).size).toBe(0);
  expect(flappingServices([checkChangeEvent(1, 'b', 'passing', 'critical'), ...flips.slice(1)], 10).size).toBe(0);
  expect(flappingServices([checkChangeEvent(1, 'a', 'critical', 'passing', ''), ...flips.slice(1)], 10).size).toBe(0);
});
