/**
 * Finds out whether a container has a shell by running it. The engine's archive API would need no exec, but Docker mounts
 * the container's volumes again for it, which creates the missing source of a bind mount as a directory on the host.
 */
import { type Clock, EngineError, execStartMsMax } from '../../../base/interfaces/index.ts';
import { messageOf, TailBuffer, waitAtMost } from '../../../base/lib/index.ts';
import type { ExecApi } from './exec-api.ts';
import { readFrames } from './exec-output.ts';

const shell = '/bin/sh';
/** The size limit of the output, in bytes. It fits a runtime's error message. */
const outputBytesMax = 1024;
/** From this exit code on, the runtime has failed or a signal has ended the process. */
const runtimeFailureCodeMin = 125;
const notFoundCode = 127;

/** @throws Error if the exec has failed for another reason, such as a pause or the container's process limit. */
export async function probeShell(api: ExecApi, clock: Clock, containerId: string): Promise<boolean> {
  const connection = new AbortController();
  try {
    const exec = await api.start(containerId, { argv: [shell, '-c', 'exit'] }, connection.signal);
    const output = new TailBuffer(outputBytesMax);
    const reading = readFrames(exec.stream, output).catch(() => undefined);
    await waitAtMost(clock, execStartMsMax, reading);
    exec.stream.destroy();
    const { ExitCode: exitCode, Pid: pid = 0 } = await api.inspect(exec);
    if (typeof exitCode !== 'number') {
      if (pid > 0) return true;
      throw new EngineError(`Docker has not started ${shell} within ${execStartMsMax / 1000} s`, undefined);
    }
    const text = Buffer.from(output.bytes()).toString();
    if (reportsMissingShell(text) || (exitCode === notFoundCode && text === '')) return false;
    if (exitCode < runtimeFailureCodeMin) return true;
    throw new Error(`${shell} has exited with ${exitCode}: ${text}`);
  } catch (error) {
    if (error instanceof EngineError && reportsMissingShell(messageOf(error.cause))) return false;
    throw error;
  } finally {
    connection.abort();
  }
}

/** Runtimes differ in their exit codes, but all name the program that they cannot execute. */
function reportsMissingShell(message: string): boolean {
  return message.includes(shell) && /no such file|not found|not a directory|permission denied/i.test(message);
}
