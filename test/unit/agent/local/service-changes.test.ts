// Changes the checks of a service in the local state, and tests its events in the timeline and the time of its status.
import { expect, test } from 'vitest';
import { LocalState } from '../../../../src/agent/local/local-state.ts';
import { Timeline } from '../../../../src/agent/local/timeline.ts';
import { emptyService, type HealthCheck, lastServiceChanges } from '../../../../src/base/model/index.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const ids: Readonly<Record<string, string>> = {
  state: 'service:web:container',
  health: 'service:web:health',
  maintenance: '_service_maintenance:web',
};

/**
 * Registers the service with the check `http`, and plays one step each second.
 * @param steps `set CHECK STATUS`, `result CHECK STATUS`, `remove CHECK`, `gone` or `register`.
 */
async function play(steps: string, { initial = 'passing', discardCheckOutput = false } = {}) {
  const clock = new VirtualClock();
  const startMs = clock.wallMs();
  const timeline = new Timeline(clock);
  const state: LocalState = new LocalState({
    clock,
    random: new SeededRandom(1),
    options: { checkUpdateIntervalMs: 0, discardCheckOutput },
    onDirty: () => undefined,
    onEvent: (event) => timeline.recordLocalEvent(event, state),
  });
  const owner = { token: '', origin: 'api' } as const;
  const run = (action: string, name = '', Status = ''): void => {
    const CheckID = ids[name] ?? name;
    const Type = name === 'maintenance' ? name : 'ttl';
    const check = { CheckID, Name: name, Type, Status, Output: '', Notes: '', ServiceID: name === 'node' ? '' : 'web' };
    if (action === 'set') state.setCheck({ ...owner, check: check as HealthCheck, definition: { id: CheckID } });
    else if (action === 'result' && Status === 'starting')
      state.updateCheck(CheckID, 'critical', 'output', false, { isStarting: true });
    else if (action === 'result') state.updateCheck(CheckID, Status, 'output');
    else if (action === 'remove') state.removeCheck(CheckID);
    else if (action === 'gone') state.removeService('web');
    else {
      const service = { ...emptyService, ID: 'web', Service: 'web', CreateIndex: 0, ModifyIndex: 0 };
      state.setService({ ...owner, service });
      run('set', 'http', initial);
    }
  };
  for (const step of ['register', ...steps.split(', ')]) {
    run(...(step.split(' ') as [string]));
    await clock.advance(1_000);
  }
  const events = timeline.read({ since: 0, container: '', withChecks: true });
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
  expect(events.filter(({ kind }) => kind === 'turned')).toMatchObject([{ to: 'critical', wasStarting: true }]);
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
