/** A check executor on a virtual clock. Its programs and its Docker engine are simulated, and it opens no connection. */
import { type DockerEngine, type ProcessRunner, sleep } from '../../../../src/base/interfaces/index.ts';
import { CheckManager, type ChecksDeps, type FirstRun } from '../../../../src/host/checks/index.ts';
import { recordingLogger } from '../../../helpers/logger.ts';
import { silentMetrics } from '../../../helpers/metrics.ts';
import { SeededRandom } from '../../../helpers/sim/seeded-random.ts';
import { VirtualClock } from '../../../helpers/sim/virtual-clock.ts';

interface Program {
  readonly exitCode?: number;
  readonly output?: string;
  readonly durationMs?: number;
}

/** With this interval, the first regular run of a check is due after 30 s. */
export const intervalMs = 60_000;

export const startingAs = (firstRun: FirstRun, status = 'critical') => ({ status, output: '', firstRun });

/** A program has the name of its last argument. `programs` says how it ends, and the default is a success at once. */
export function simulateChecks(programs: (name: string) => Program = () => ({}), more: Partial<ChecksDeps> = {}) {
  const clock = new VirtualClock();
  const { logger, lines } = recordingLogger();
  /** The starts of programs as `NAME at MS`. */
  const starts: string[] = [];
  /** The published results as `ID STATUS`, and their outputs. */
  const statuses: string[] = [];
  const outputs: string[] = [];
  const run: ProcessRunner['run'] = async (argv, { signal }) => {
    starts.push(`${argv.at(-1)} at ${clock.monotonicMs()}`);
    const { exitCode = 0, output = '', durationMs = 0 } = programs(argv.at(-1)!);
    if (durationMs > 0) await sleep(clock, durationMs, signal);
    return { exitCode, signal: null, output: Buffer.from(output), outputBytesTotal: output.length, timedOut: false };
  };
  const engine: Partial<DockerEngine> = {
    exec: (_container, { argv, timeoutMs, outputBytesMax }, signal) =>
      run(argv, { timeoutMs, outputBytesMax, signal: signal! }),
  };
  const checks = new CheckManager({
    clock,
    logger,
    random: Object.assign(new SeededRandom(1), { next: () => 0.5 }),
    metrics: silentMetrics,
    processRunner: { run },
    engines: [engine as DockerEngine],
    aliasSource: undefined as never,
    onStatus: (id, status, output) => {
      statuses.push(`${id} ${status}`);
      outputs.push(output);
    },
    ...more,
  });
  return { clock, checks, starts, statuses, outputs, lines };
}
