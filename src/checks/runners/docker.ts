/**
 * Docker checks run a command inside a container. Unlike in Consul, the output includes stderr, the timeout applies and
 * kills the command, and TLS endpoints work. platform/docker/exec.ts produces error messages that match Consul's.
 */
import type { DockerEngine } from '../../interfaces/index.ts';
import { programOutput, timeoutOutput } from '../output-limit.ts';
import { statusOfExitCode, type CheckRunner } from '../runner.ts';

/** The default timeout, in ms. It is the same as for scripts. Consul has none and can hang indefinitely. */
export const dockerTimeoutMsDefault = 30_000;

/** The timeout applies to the command. A busy engine needs this much more time to create, inspect or kill it, in ms. */
const engineGraceMs = 5_000;

export function dockerRunner(options: {
  readonly containerId: string;
  readonly argv: readonly string[];
  readonly timeoutMs: number;
  readonly outputBytesMax: number;
  readonly engine: () => DockerEngine | undefined;
}): CheckRunner {
  const { containerId, argv, timeoutMs, outputBytesMax } = options;
  return {
    graceMs: engineGraceMs,
    async run(report, signal) {
      const engine = options.engine();
      if (engine === undefined) {
        report({ status: 'critical', output: 'no Docker daemon is configured on this agent; set DOCKER_HOST' });
        return;
      }
      try {
        const result = await engine.exec(containerId, { argv, timeoutMs, outputBytesMax }, signal);
        const output = programOutput(result.output, result.outputBytesTotal);
        if (result.timedOut) report({ status: 'critical', output: timeoutOutput(timeoutMs, output) });
        else report({ status: statusOfExitCode(result.exitCode), output });
      } catch (error) {
        signal.throwIfAborted();
        report({ status: 'critical', output: (error as Error).message });
      }
    },
  };
}
