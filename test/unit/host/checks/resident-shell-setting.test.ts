import { expect, test, vi } from 'vitest';
import type { DockerEngine, ExecResult } from '../../../../src/base/interfaces/index.ts';
import { CheckManager } from '../../../../src/host/checks/index.ts';
import { recordingLogger, recordingMetrics } from '../../../helpers/components/checks.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

const printing = (text: string) => async (): Promise<ExecResult> => ({
  exitCode: 0,
  output: Buffer.from(text),
  outputBytesTotal: text.length,
  timedOut: false,
});

test('a Docker check follows the current setting, and releases the shell when it is removed', async () => {
  const clock = new VirtualClock();
  const close = vi.fn();
  const engine: Partial<DockerEngine> = {
    exec: printing('exec'),
    repeatedCommand: () => ({ run: printing('shell'), close }),
  };
  let isEnabled = false;
  const outputs: string[] = [];
  const checks = new CheckManager({
    clock,
    random: new SeededRandom(1),
    logger: recordingLogger().logger,
    metrics: recordingMetrics().metrics,
    processRunner: undefined as never,
    aliasSource: undefined as never,
    engines: [engine as DockerEngine],
    options: { residentShell: { isEnabled: () => isEnabled, owner: 'agent' } },
    onStatus: (_id, _status, output) => outputs.push(output),
  });
  checks.add(
    'c',
    { dockerContainerId: 'c1', scriptArgs: ['true'], intervalMs: 1000 },
    { status: 'critical', output: '' },
  );
  for (const [runs, setting] of [false, true, true, false, true].entries()) {
    isEnabled = setting;
    await clock.advanceUntil(() => outputs.length > runs, 2000);
  }
  expect(outputs).toEqual(['exec', 'shell', 'shell', 'exec', 'shell']);
  expect(close).toHaveBeenCalledTimes(1);
  await checks.stop();
  expect(close).toHaveBeenCalledTimes(2);
});
