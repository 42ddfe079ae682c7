/** Connects the waiting functions of a release's script to a simulated host. */
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { containerName, type RestartingHost } from './restarting-host.ts';

/** The time that a command needs to reach a host, in ms. */
const latencyMs = 500;

/**
 * Returns whether the steps succeed.
 * @param steps The last one is `await`.
 */
export async function runWait(
  host: RestartingHost,
  scriptDirectory: string,
  steps: readonly string[],
): Promise<boolean> {
  const shell = spawn('bash', [join(import.meta.dirname, 'wait.sh'), scriptDirectory, containerName, ...steps]);
  const errors = text(shell.stderr);
  const startMs = host.clock.monotonicMs();
  let status: string | undefined;
  try {
    for await (const line of createInterface({ input: shell.stdout })) {
      const [program, ...words] = line.split(' ');
      if (program === 'end') {
        status = words[0];
        break;
      }
      const { exitCode, output } = await runProgram(host, program!, words);
      const seconds = Math.floor((host.clock.monotonicMs() - startMs) / 1000);
      shell.stdin.write(`${seconds} ${exitCode} ${output.replaceAll('\n', ' ')}\n`);
    }
  } finally {
    shell.stdin.end();
  }
  if (status === undefined || (await errors) !== '')
    throw new Error(`The model cannot run the wait of ${scriptDirectory}: ${await errors}`);
  return status === '0';
}

async function runProgram(
  host: RestartingHost,
  program: string,
  words: readonly string[],
): Promise<{ readonly exitCode: number; readonly output: string }> {
  await host.clock.advance(program === 'sleep' ? 1000 * Number(words[0]) : latencyMs);
  if (program === 'portolan') return host.runCommand(words);
  if (words[0] !== 'inspect') return { exitCode: 0, output: '' };
  // This is the output for the script's `state_format`.
  const { status, exitCode, restartCount } = host.inspect();
  const code = status === 'exited' ? ` with code ${exitCode}` : '';
  return { exitCode: 0, output: `/${containerName} is ${status}${code}, ${restartCount} restarts` };
}
