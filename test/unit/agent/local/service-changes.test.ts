// Changes the checks of a service in the local state, and tests its events in the timeline and the time of its status.
import { expect, test } from 'vitest';
import { lastServiceChanges } from '../../../../src/base/model/index.ts';
import { playTimeline } from '../../../helpers/components/played-timeline.ts';

async function play(...args: Parameters<typeof playTimeline>) {
  const { events, startMs } = await playTimeline(...args);
  const changes = lastServiceChanges(events).map(({ at, ...change }) => ({
    ...change,
    second: (at - startMs) / 1_000,
  }));
  return { events, changes };
}

const [pause, resume] = ['set state critical', 'remove state'];

test.each([
  ['a critical check is added', pause, 1],
  ['the only critical check is removed', `${pause}, ${resume}`, 2],
  ['it is removed during maintenance', `${pause}, set maintenance critical, ${resume}`, 3],
  ['a critical check is added beside a warning', `result http warning, ${pause}`, 2],
  ['a passing check is added', 'set other passing', 0],
  ['a second critical check is added', `${pause}, set other critical`, 1],
  ['another check is critical throughout a pause', `result http critical, ${pause}, ${resume}`, 1],
  ['another check has a warning throughout a pause', `result http warning, ${pause}, ${resume}`, 3],
  ['a check fails after a pause', `${pause}, ${resume}, result http critical`, 3],
  ['a check is added to the node', 'set node critical', 0],
  ['the ID is registered again', `${pause}, gone, register`, 3],
])('the last change has the time of the current status if %s', async (_, steps, second) => {
  expect((await play(steps)).changes).toMatchObject([{ second }]);
});

test('a service that has been critical since its registration has no later change', async () => {
  const { changes } = await play(`result http critical, ${pause}, ${resume}`, { initial: 'critical' });
  expect(changes).toMatchObject([{ kind: 'registered', second: 0 }]);
});

test('an added check keeps the fields that show whether the service has passed', async () => {
  expect((await play(pause)).changes).toEqual([{ kind: 'registered', service: 'web', serviceId: 'web', second: 1 }]);
  expect((await play(`result http warning, ${pause}`)).changes).toMatchObject([{ kind: 'turned', from: 'passing' }]);
});

test('a deregistered service has no change', async () => {
  expect((await play(`${pause}, ${resume}, gone`)).changes).toEqual([]);
});

test.each([false, true])(
  'a first critical result has one event (discard_check_output: %s)',
  async (discardCheckOutput) => {
    const { events } = await play('result http critical, result http critical, gone', {
      initial: 'critical',
      discardCheckOutput,
    });
    expect(events.filter(({ check }) => check !== undefined)).toMatchObject([
      { kind: 'turned', from: 'critical', to: 'critical', hadResult: false },
    ]);
  },
);

test('a HEALTHCHECK that fails after its start period has an event, and its probes before that have none', async () => {
  const { events } = await play('set health critical, result health starting, result health critical');
  expect(events.filter(({ kind }) => kind === 'turned')).toMatchObject([{ to: 'critical', hadResult: false }]);
});

test("the check of a container's state is marked, and has no first result", async () => {
  const { events } = await play(`${pause}, result state critical, ${resume}`);
  const own = events.filter(({ isStateCheck }) => isStateCheck);
  expect(own.map(({ kind, hasResult }) => [kind, hasResult])).toEqual([
    ['check-set', undefined],
    ['check-removed', undefined],
  ]);
});

test('a check that has its status at the registration keeps an event after the deregistration', async () => {
  expect((await play('gone')).events[1]).toMatchObject({ kind: 'check-set', to: 'passing', isInitial: true });
});
