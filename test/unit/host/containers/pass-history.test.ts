// Tests what a repeated deployment learns about a container that an earlier one has rejected.
import { expect, test } from 'vitest';
import {
  type ContainerVerdict,
  type HealthCheck,
  portWaitCheckId,
  portWaitNames,
} from '../../../../src/base/model/index.ts';
import { type Inspection, PassHistory, stableRunMs } from '../../../../src/host/containers/index.ts';

const agentStartMs = 1_000;

const deployed = (facts: Partial<Inspection['deployment']> = {}, state = 'running'): Inspection =>
  ({ id: 'a', state, deployment: { createdMs: agentStartMs, ...facts } }) as Inspection;
const check = (Status: string, more: Partial<HealthCheck> = {}): HealthCheck =>
  ({ CheckID: 'service:web', ServiceID: 'web', Name: '', Type: 'http', Notes: '', Status, ...more }) as HealthCheck;
const [passing, failing] = [check('passing'), check('critical')];
const portWait = check('critical', { CheckID: portWaitCheckId('web'), Name: portWaitNames.starting });

test.each<[string, Inspection, sightings: HealthCheck[][], hasNeverPassed: boolean]>([
  ['has no check', deployed(), [[]], false],
  ['fails its check', deployed(), [[], [failing]], true],
  ['passes only one of its checks', deployed(), [[passing, failing]], true],
  ['has passed once', deployed(), [[failing], [passing], [failing]], false],
  ['waits for its port', deployed(), [[portWait]], false],
  ['has a failing alias', deployed(), [[passing, check('critical', { Type: 'alias' })]], false],
  ['is in maintenance', deployed(), [[passing, check('critical', { CheckID: '_service_maintenance:web' })]], false],
  ['has a HEALTHCHECK that is starting', deployed({ health: 'starting' }), [[passing]], true],
  ['has a HEALTHCHECK that passes', deployed({ health: 'healthy' }), [[]], false],
  ['is older than the agent', deployed({ createdMs: agentStartMs - 1 }), [[failing]], false],
  ['has exited', deployed({}, 'exited'), [[failing]], false],
  ['was not deployed', { id: 'a', state: 'running' } as Inspection, [[failing]], false],
])('a container that %s', (_, container, sightings, hasNeverPassed) => {
  const history = new PassHistory(agentStartMs);
  for (const checks of sightings) history.record(container, checks);
  expect(history.hasNeverPassed('a')).toBe(hasNeverPassed);
});

const working: ContainerVerdict = { state: 'running' };
const looping: ContainerVerdict = { state: 'restarting', fault: 'restart-loop' };
const rejected: ContainerVerdict = { state: 'unhealthy', hasNeverPassed: true };

test.each<[string, ContainerVerdict[], hasNeverWorked: boolean]>([
  ['has worked for 5 s', [working, working], true],
  ['has worked for 10 s before a loop', [working, working, working, looping, working], false],
  ['has not worked for 10 s between two loops', [working, looping, working, working], true],
  ['has never passed', [rejected, rejected, rejected], true],
])('a container that %s', (_, verdicts, hasNeverWorked) => {
  const history = new PassHistory(agentStartMs);
  history.record(deployed(), []);
  for (const [step, verdict] of verdicts.entries()) history.recordVerdict('a', verdict, (step * stableRunMs) / 2);
  expect(history.hasNeverWorked('a')).toBe(hasNeverWorked);
});

test('a failure is remembered while the container exists, and an unknown container counts as having worked', () => {
  const history = new PassHistory(agentStartMs);
  history.record(deployed(), [failing]);
  history.retain([deployed()]);
  expect(history.hasNeverPassed('a')).toBe(true);
  history.retain([]);
  history.recordVerdict('a', looping, 0);
  expect([history.hasNeverPassed('a'), history.hasNeverWorked('a')]).toEqual([false, false]);
});
