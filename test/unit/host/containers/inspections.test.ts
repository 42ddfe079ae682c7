// Tests what the ledger concludes from the lists and inspections of containers.
import { expect, test } from 'vitest';
import { type Inspection, Ledger, type RunFacts } from '../../../../src/host/containers/index.ts';

const at = (seconds: number) => ({ monotonicMs: seconds * 1000, wallMs: seconds * 1000 });

const runOf = (started: number, exited = 0): RunFacts => ({
  createdMs: started * 1000,
  startedMs: started * 1000,
  exitedMs: exited * 1000,
  exitCode: exited === 0 ? 0 : 3,
  wasOutOfMemory: false,
  restarts: 0,
  restartsAlways: false,
  stopSignal: 15,
});

function container(state: string, run: RunFacts, more: Partial<Inspection> = {}): Inspection {
  const services = state === 'running' ? [{ name: 'orders' }] : [];
  return { id: 'a', name: 'a', image: 'orders:2', state, startedAt: '', run, services, skipped: [], ...more };
}

const crashed = container('exited', runOf(1, 210));

/** Returns a ledger that knows the running container only from a list. */
function afterList(): Ledger {
  const ledger = new Ledger(0);
  ledger.observe([container('running', runOf(1))], at(200));
  return ledger;
}

test.each<Partial<Inspection>>([{ compose: { project: 'shop', service: 'web' } }, { taskTemplate: 'shop' }])(
  'a missed crash is listed with its services and with %j',
  (workload) => {
    const ledger = afterList();
    ledger.recover({ ...crashed, ...workload }, at(220));
    expect(ledger.exits(220_000).exits).toMatchObject([{ cause: 'crashed', services: ['orders'], ...workload }]);
  },
);

test('a missed crash is reported if Docker has marked the container as dead', () => {
  expect(afterList().recover({ ...crashed, state: 'dead' }, at(220))).toMatchObject([{ event: { cause: 'crashed' } }]);
});

test('a missed crash is reported although an outdated list has lacked the container', () => {
  const ledger = afterList();
  ledger.observe([], at(201));
  expect(ledger.recover(crashed, at(220))).toHaveLength(1);
});

test('a missed crash is not reported twice, or if the container runs again at its inspection', () => {
  const ledger = afterList();
  expect(ledger.recover(container('running', runOf(211, 210)), at(220))).toEqual([]);
  expect([ledger.recover(crashed, at(220)).length, ledger.recover(crashed, at(221)).length]).toEqual([1, 0]);
});

test('a running container without a service does not hide the missed crash of a deployed one', () => {
  const worker = container('running', runOf(1), { id: 'worker', services: [] });
  const deployed = { ...crashed, deployment: { ...runOf(1, 210), mayComplete: false } };
  const ledger = new Ledger(0);
  ledger.observe([worker, deployed], at(220));
  expect([worker, deployed].map((each) => ledger.hasMissedExit(each))).toEqual([false, true]);
  expect(ledger.recover(deployed, at(220))).toMatchObject([{ id: 'a', event: { cause: 'crashed' } }]);
});

test('a container that Docker could not start has not crashed', () => {
  const ledger = afterList();
  const notStarted = { ...crashed, startError: 'port is already allocated' };
  expect([ledger.hasMissedExit(crashed), ledger.hasMissedExit(notStarted)]).toEqual([true, false]);
});

test.each([
  ['paused', true],
  ['restarting', false],
])('whether a later run in the state %s ends a failure is %s', (state, hasRestarted) => {
  const ledger = afterList();
  ledger.recover(crashed, at(220));
  ledger.observe([container(state, runOf(230))], at(240));
  expect(ledger.exits(240_000).exits).toMatchObject([{ hasRestarted }]);
});

test('the services of a container are not replaced by those in the file of an earlier process', () => {
  const ledger = afterList();
  ledger.restore({ a: { services: ['old'] } }, at(210));
  ledger.recover(crashed, at(220));
  expect(ledger.exits(220_000).exits).toMatchObject([{ services: ['orders'] }]);
});

test('a stop in the file of an earlier process does not apply to a container that was seen running since', () => {
  const ledger = afterList();
  ledger.restore({ a: { ending: 'stopped', exitedMs: 2_000 } }, at(210));
  expect(ledger.recover(crashed, at(220))).toMatchObject([{ event: { cause: 'crashed' } }]);
});

test('a run that 0.10.0 has stored without services is kept until the first list', () => {
  const [ledger, stored] = [new Ledger(0), { startedMs: 1_000, ending: 'stopped' } as const];
  ledger.restore({ a: stored }, at(0));
  expect(ledger.storedRuns(0)['a']).toEqual(stored);
});

test('a missed restart is recovered only for a container with a service', () => {
  const restarted = container('running', { ...runOf(211, 210), restarts: 1 });
  expect([afterList(), new Ledger(0)].map((ledger) => ledger.hasMissedExit(restarted))).toEqual([true, false]);
});

test.each<[string, Inspection, boolean]>([
  ['is older than the agent', container('exited', runOf(1, 2)), true],
  ['is newer than the agent', container('exited', runOf(101, 102)), false],
  ['has had a service', container('exited', runOf(1, 2), { id: 'registered' }), false],
  ['is deployed', container('exited', runOf(1, 2), { deployment: { ...runOf(1, 2), mayComplete: false } }), false],
])('whether a stopped container that %s is left over', (_, stopped, isLeftOver) => {
  const ledger = new Ledger(100_000);
  ledger.recordServices('registered', ['orders']);
  expect(ledger.isLeftOver(stopped)).toBe(isLeftOver);
});
