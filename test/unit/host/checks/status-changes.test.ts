// The rules by which a sequence of results changes the status of a check.
import { expect, test } from 'vitest';
import { CheckManager } from '../../../../src/host/checks/index.ts';
import type { ProcessResult } from '../../../../src/base/interfaces/index.ts';
import type { CheckDefinition } from '../../../../src/base/model/index.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';
import { recordingLogger, recordingMetrics } from '../../../helpers/components/checks.ts';

const exitCodes: Readonly<Record<string, number>> = { p: 0, w: 1, c: 2 };
const statusNames: Readonly<Record<string, string>> = { p: 'passing', w: 'warning', c: 'critical' };

/**
 * Runs a script check once for each letter of `results` (passing, warning, critical) and returns the status after each
 * run in the same notation.
 * @param restored The status from before a restart, or `-` for a new check.
 */
async function statusesAfter(thresholds: CheckDefinition, restored: string, results: string): Promise<string> {
  const clock = new VirtualClock();
  let status = restored;
  const beforeEachRun: string[] = [];
  const run = async (): Promise<ProcessResult> => {
    const exitCode = exitCodes[results.charAt(beforeEachRun.push(status) - 1)] ?? 0;
    return { exitCode, signal: null, output: new Uint8Array(), outputBytesTotal: 0, timedOut: false };
  };
  const checks = new CheckManager({
    clock,
    random: new SeededRandom(1),
    logger: recordingLogger().logger,
    metrics: recordingMetrics().metrics,
    processRunner: { run },
    engines: [],
    aliasSource: { local: () => expect.unreachable(), onLocalChange: () => () => {}, watchNode: () => () => {} },
    onStatus: (_, reported) => (status = reported.charAt(0)),
  });
  const initial = {
    status: statusNames[restored] ?? 'critical',
    output: '',
    ...(restored !== '-' && { firstRun: { reason: 'restored' } as const }),
  };
  checks.add('c', { scriptArgs: ['x'], intervalMs: 1000, ...thresholds }, initial);
  await clock.advance((results.length + 2) * 1000);
  await checks.stop();
  return beforeEachRun.slice(1, results.length + 1).join('');
}

const three = { successBeforePassing: 3, failuresBeforeCritical: 3 };
const warnsAtTwo = { failuresBeforeWarning: 2, failuresBeforeCritical: 4 };

test.each([
  ['a new check passes at its first success', three, '-', 'p', 'p'],
  ['a new check is critical at its first failure', warnsAtTwo, '-', 'c', 'c'],
  ['a restored critical check needs success_before_passing successes', three, 'c', 'ppp', 'ccp'],
  ['a restored critical check does not improve to warning by failing', warnsAtTwo, 'c', 'cc', 'cc'],
  ['a restored passing check needs failures_before_critical failures', three, 'p', 'ccc', 'ppc'],
  ['a restored warning check needs failures_before_critical failures', three, 'w', 'ccc', 'wwc'],
  ['a restored warning check passes at its first success', three, 'w', 'p', 'p'],
  ['a failure restarts the count of successes', three, '-', 'cppcppp', 'ccccccp'],
  ['a success restarts the count of failures', three, '-', 'pccpccc', 'ppppppc'],
  ['each threshold applies to its own direction', { ...three, successBeforePassing: 2 }, '-', 'pcccpp', 'pppccp'],
  ['a warning result counts as a success', three, '-', 'cwpw', 'cccw'],
  ['failures_before_warning makes a failing check warning first', warnsAtTwo, '-', 'pcccc', 'ppwwc'],
])('%s', async (_, thresholds, restored, results, statuses) => {
  expect(await statusesAfter(thresholds, restored, results)).toBe(statuses);
});
