// The checks of a container wait while the state check of any of its services reports a pause.
import { expect, test } from 'vitest';
import { type CheckStatus, stateNotePrefixes } from '../../../../src/base/model/index.ts';
import { intervalMs, simulateChecks } from './simulated-checks.ts';

const { paused, stopping } = stateNotePrefixes;

/** Each test has the state checks `1` and `2`, and a command whose first run is due after 30 s. */
function setUp(stateContainer = 'web', output = '') {
  const simulation = simulateChecks();
  const { checks } = simulation;
  for (const id of ['1', '2'])
    checks.add(id, { ttlMs: 10 * intervalMs }, { status: 'critical', output, container: stateContainer });
  checks.add('command', { scriptArgs: ['a'], intervalMs }, { status: 'passing', output: '', container: 'web' });
  return simulation;
}

type Update = readonly [seconds: number, id: string, status: CheckStatus, output: string];
const pause = (seconds: number, id = '1'): Update => [seconds, id, 'critical', paused];
const resume = (seconds: number, id = '1'): Update => [seconds, id, 'passing', ''];

test.each<[string, Update[], number[]]>([
  ['a pause delays a run until its end', [pause(1), resume(40)], [40]],
  ['a repeated report of a pause needs only one end', [pause(1), pause(2), resume(40)], [40]],
  ['a repeated end causes no further run', [pause(1), resume(40), resume(41)], [40]],
  ['the pause ends when no service reports it', [pause(1), pause(2, '2'), resume(40), resume(50, '2')], [50]],
  ['a second pause has the same effect', [pause(1), resume(2), pause(3), resume(50)], [2, 50]],
  ['another failure ends the pause', [pause(1), [40, '1', 'critical', stopping]], [40]],
  ['another failure is no pause', [[1, '1', 'critical', stopping]], [30]],
  ['a passing report is no pause, whatever it says', [[1, '1', 'passing', paused]], [30]],
])('%s', async (_title, updates, runSeconds) => {
  const { clock, checks, starts } = setUp();
  for (const [seconds, ...update] of updates) clock.after(seconds * 1000, () => checks.updateTtl(...update));
  await clock.advance(55_000);
  expect(starts).toEqual(runSeconds.map((seconds) => `a at ${seconds * 1000}`));
});

test('a check that is added during a pause waits for its end', async () => {
  const { clock, checks, starts } = setUp('web', paused);
  clock.after(40_000, () => ['1', '2'].forEach((id) => checks.remove(id)));
  await clock.advance(55_000);
  expect(starts).toEqual(['a at 40000']);
});

test('a check that is added after a pause follows its schedule', async () => {
  const { clock, checks, starts } = setUp('web', paused);
  for (const id of ['1', '2', 'command']) checks.remove(id);
  checks.add('later', { scriptArgs: ['b'], intervalMs }, { status: 'passing', output: '', container: 'web' });
  await clock.advance(55_000);
  expect(starts).toEqual(['b at 30000']);
});

test('the pause of another container has no effect', async () => {
  const { clock, checks, starts } = setUp('db');
  checks.updateTtl('1', 'critical', paused);
  await clock.advance(55_000);
  expect(starts).toEqual(['a at 30000']);
});
