/** Script checks run a program on the host, without a shell. */
import type { ProcessRunner } from '../../../base/interfaces/index.ts';
import { programOutput, timeoutOutput } from '../output-limit.ts';
import { summarized } from '../private-output.ts';
import { describeExit, resultOfExit, type CheckRunner } from '../runner.ts';

/** The default timeout, in ms. */
export const scriptTimeoutMsDefault = 30_000;

export function scriptRunner(options: {
  readonly argv: readonly string[];
  readonly timeoutMs: number;
  readonly outputBytesMax: number;
  readonly processRunner: ProcessRunner;
  /** Whether the output has only the agent's own words. */
  readonly isPrivate?: boolean;
}): CheckRunner {
  const { argv, timeoutMs, outputBytesMax, processRunner } = options;
  const withSummary: typeof summarized = options.isPrivate === true ? summarized : (result) => result;
  return {
    async run(report, signal) {
      let reported = false;
      const result = await processRunner.run(argv, {
        timeoutMs,
        outputBytesMax,
        signal,
        // A timeout is reported at once, but the next run waits until the killed process has exited.
        onTimeout: (output) => {
          reported = true;
          const text = Buffer.from(output).toString('utf8');
          const timeout = { status: 'critical', output: timeoutOutput(timeoutMs, text) } as const;
          report(withSummary(timeout, timeoutOutput(timeoutMs, ''), text.trim() !== ''));
        },
      });
      if (reported) return;
      if (result.startError !== undefined) {
        report(withSummary({ status: 'fatal', output: result.startError }, 'the command could not be started'));
        return;
      }
      const output = programOutput(result.output, result.outputBytesTotal);
      report(withSummary(resultOfExit(result, output), describeExit(result), output.trim() !== ''));
    },
  };
}
