// Tests what the rest of the agent learns about a result: its report, its log lines and its metric.
import { expect, test, vi } from 'vitest';
import type { Metrics } from '../../../../src/base/interfaces/index.ts';
import type { CheckDefinition } from '../../../../src/base/model/index.ts';
import type { AliasedCheck, AliasSource, ChecksDeps } from '../../../../src/host/checks/index.ts';
import { silentMetrics } from '../../../helpers/metrics.ts';
import { intervalMs, simulateChecks, startingAs } from './simulated-checks.ts';

const ofContainer = startingAs({ reason: 'container' });

const failing = (CheckID: string, ServiceID: string, Type: string): AliasedCheck => ({
  CheckID,
  Name: CheckID,
  Status: 'critical',
  Output: 'down',
  ServiceID,
  Type,
});

/** Returns the reports of a check named `c`, on a node with the services `web` and `db` and the given checks. */
async function reportsOf(definition: CheckDefinition, nodeChecks: AliasedCheck[] = [], outputMaxSize = 4096) {
  const aliasSource: AliasSource = {
    local: () => ({ hasService: (id) => ['web', 'db'].includes(id), checks: () => nodeChecks }),
    onLocalChange: () => () => undefined,
    watchNode: () => () => undefined,
  };
  const onStatus = vi.fn<ChecksDeps['onStatus']>();
  const { clock, checks } = simulateChecks(undefined, { aliasSource, onStatus, options: { outputMaxSize } });
  checks.add('c', definition, ofContainer);
  if (definition.ttlMs !== undefined) checks.updateTtl('c', 'warning', 'nearly full');
  await clock.advance(0);
  return onStatus.mock.calls.map((call) => call.slice(0, 4));
}

test.each<[string, CheckDefinition, AliasedCheck[], string]>([
  ['its target service', { aliasService: 'db' }, [failing('sql', 'db', 'tcp')], 'critical'],
  ['no other service', { aliasService: 'web' }, [failing('sql', 'db', 'tcp')], 'passing'],
  [
    "the node's aliases if it has a service",
    { aliasService: 'db', serviceId: 'web' },
    [failing('a', '', 'alias')],
    'critical',
  ],
  ["none of the node's aliases if it is one", { aliasService: 'db' }, [failing('a', '', 'alias')], 'passing'],
])('an alias check mirrors %s', async (_title, definition, nodeChecks, status) => {
  expect(await reportsOf(definition, nodeChecks)).toEqual([['c', status, expect.any(String), 'result']]);
});

test('an alias check without a target service mirrors the checks of the other node', async () => {
  const watchNode: AliasSource['watchNode'] = (_node, onView) => {
    queueMicrotask(() => onView({ hasService: () => false, checks: () => [] }));
    return () => undefined;
  };
  const { clock, checks, outputs } = simulateChecks(undefined, { aliasSource: { watchNode } as AliasSource });
  checks.add('c', { aliasNode: 'other' }, ofContainer);
  await clock.advance(0);
  expect(outputs).toEqual(['No checks found.']);
});

test.each<[CheckDefinition, string, string]>([
  [{ ttlMs: 1000 }, 'warning', 'nearly ... (captured 6 of 11 bytes)'],
  [{ ttlMs: 1000, outputMaxSize: 1 }, 'warning', 'n ... (captured 1 of 11 bytes)'],
  [{ aliasService: 'db' }, 'passing', 'No che'],
])("the output of %j obeys the agent's limit", async (definition, status, output) => {
  expect(await reportsOf(definition, [], 6)).toEqual([['c', status, output, 'result']]);
});

test.each<CheckDefinition>([{}, { dockerContainerId: 'web' }])(
  'a command with %j gets its output limit',
  async (more) => {
    const run = vi.fn(() => new Promise<never>(() => undefined));
    const engines = [{ exec: run }] as unknown as ChecksDeps['engines'];
    const { clock, checks } = simulateChecks(undefined, { processRunner: { run }, engines });
    checks.add('c', { scriptArgs: ['a'], intervalMs, outputMaxSize: 7, ...more }, ofContainer);
    await clock.advance(0);
    expect(run.mock.calls).toMatchObject([{ 1: { outputBytesMax: 7 } }]);
  },
);

test('the first failure of a TTL check is logged unless it belongs to a new container', () => {
  const { checks, lines } = simulateChecks();
  checks.add('api', { ttlMs: 1000 }, startingAs({ reason: 'defined', delayMs: 0 }));
  checks.add('container', { ttlMs: 1000 }, ofContainer);
  for (const id of ['api', 'container']) checks.updateTtl(id, 'critical', '');
  expect(lines).toEqual(['WARN Check is now critical check=api']);
});

test.each([
  [
    'critical',
    0,
    'Check passed but has not reached success threshold check=c status=passing success_count=1 success_threshold=2',
  ],
  [
    'passing',
    2,
    'Check failed but has not reached failure threshold check=c status=critical failure_count=1 failure_threshold=3',
  ],
])('a %s check logs the exit code %i that is below its threshold', async (status, exitCode, line) => {
  const { clock, checks, lines } = simulateChecks(() => ({ exitCode }));
  const definition = { scriptArgs: ['a'], intervalMs, successBeforePassing: 2, failuresBeforeCritical: 3 };
  checks.add('c', definition, startingAs({ reason: 'restored' }, status));
  await clock.advance(0);
  expect(lines).toEqual([`WARN ${line}`]);
});

test('a failing check is warning from failures_before_warning on', async () => {
  const { clock, checks, statuses } = simulateChecks(() => ({ exitCode: 2 }));
  const definition = { scriptArgs: ['a'], intervalMs, failuresBeforeWarning: 2, failuresBeforeCritical: 3 };
  checks.add('c', definition, startingAs({ reason: 'restored' }, 'passing'));
  await clock.advance(2000);
  expect(statuses).toEqual(['c warning', 'c critical']);
});

test('the duration of each run is sampled with the type of its check', async () => {
  const sample = vi.fn<Metrics['sample']>();
  const { clock, checks } = simulateChecks(() => ({ durationMs: 40 }), { metrics: { ...silentMetrics, sample } });
  checks.add('c', { scriptArgs: ['a'], intervalMs }, { status: 'passing', output: '' });
  await clock.advance(intervalMs);
  expect(sample.mock.calls).toEqual([[['checks', 'run'], 40, [{ name: 'type', value: 'script' }]]]);
});

test('the warning at shutdown counts only the runs that have not ended', async () => {
  const run = (): Promise<never> => new Promise(() => undefined);
  const { clock, checks, lines } = simulateChecks(undefined, { processRunner: { run } });
  checks.add('idle', { scriptArgs: ['a'], intervalMs }, { status: 'passing', output: '' });
  checks.add('hung', { scriptArgs: ['b'], intervalMs }, ofContainer);
  await clock.advance(0);
  await Promise.all([checks.stop(), clock.advance(1500)]);
  expect(lines).toEqual([
    'WARN checks are still running at shutdown; their commands or the Docker daemon may be hung checks=1',
  ]);
});
