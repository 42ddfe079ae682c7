import { expect, test } from 'vitest';
import type { HealthCheck, TimelineEvent } from '../../../src/base/model/index.ts';
import { lastServiceChanges } from '../../../src/views/index.ts';

type Events = Partial<TimelineEvent>[];

const check = (Status: string, CheckID = 'web') => ({ CheckID, ServiceID: 'web', Status, Notes: '' }) as HealthCheck;
/** Each event happens at the time of its position, after the registration at 0. */
function changesAfter(events: Events, checks: HealthCheck[]) {
  const subject = { container: 'web', service: 'web', serviceId: 'web' };
  return lastServiceChanges(
    [{}, ...events].map((event, at) => ({ kind: 'registered', index: at, at, ...subject, ...event })),
    checks,
  );
}
const pause = { kind: 'check-set', check: 'Container state', to: 'critical' } as const;
const resume = { kind: 'check-removed', check: 'Container state', from: 'critical' } as const;
const turnsTo = (to: string) => ({ kind: 'turned', check: 'http', from: 'passing', to }) as const;
const [passing, warning, critical] = [check('passing'), check('warning'), check('critical')];

test.each<[string, Events, HealthCheck[], number]>([
  ['a critical check is added', [pause], [passing, critical], 1],
  ['the only critical check is removed', [pause, resume], [passing], 2],
  ['it is removed during maintenance', [pause, resume], [check('critical', '_service_maintenance:web')], 2],
  ['a critical check is added beside a warning', [turnsTo('warning'), pause], [warning, critical], 2],
  ['a passing check is added', [{ ...pause, to: 'passing' }], [passing], 0],
  ['a second critical check with the same name is added', [pause, pause], [critical, critical], 1],
  ['another check is critical throughout a pause', [turnsTo('critical'), pause, resume], [critical], 1],
  ['another check has been critical since the registration', [pause, resume], [critical], 0],
  ['another check has a warning throughout a pause', [turnsTo('warning'), pause, resume], [warning], 1],
  ['a check fails after a pause', [pause, resume, turnsTo('critical')], [critical], 3],
  ['a check is added to the node', [{ ...pause, service: '', serviceId: '' }], [], 0],
  ['the ID is registered again', [pause, { kind: 'gone' }, { kind: 'registered' }], [critical], 3],
])('the last change has the time of the current status if %s', (_, events, checks, at) => {
  expect(changesAfter(events, checks)).toMatchObject([{ at }]);
});

test('an added check keeps the fields that show whether the service has passed', () => {
  expect(changesAfter([pause], [critical])).toEqual([{ kind: 'registered', service: 'web', serviceId: 'web', at: 1 }]);
  expect(changesAfter([turnsTo('warning'), pause], [warning, critical])).toMatchObject([
    { kind: 'turned', from: 'passing' },
  ]);
});

test('a deregistered service has no change', () => {
  expect(changesAfter([pause, resume, { kind: 'gone' }], [])).toEqual([]);
});
