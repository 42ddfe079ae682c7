// The process: command line in, exit code out. Everything else is elsewhere.
import { compatibleVersion, portolanRevision, portolanVersion } from '../lib/index.ts';
import { type LogOutput, openLogOutput } from '../platform/log/output.ts';
import { followLoad, type HeapAim, isGcTuningEnabled } from '../platform/runtime/gc-tuning.ts';
import { withSourcePositions } from '../platform/runtime/stack-trace.ts';
import { StandardOutput } from '../platform/runtime/standard-output.ts';
import { processTerminal } from '../platform/terminal.ts';
import type { Command } from './command.ts';
import { runCli } from './run.ts';

/** 128 + SIGPIPE, what a shell shows for programs that let the signal end them. */
const sigpipeExitCode = 141;
/** Who runs for so long is no quick command, ms. */
const longRunMs = 1_000;
/** From the agent's start on until it has also looked at its containers and answered its first clients, ms. */
const firstWorkMs = 1_000;
/** A start that takes longer waits for others, ms. */
const startLimitMs = 30_000;
/** Longest delay that Node's timers take, ms. */
const timerDelayMsMax = 2 ** 31 - 1;

// A reader that has seen enough (`portolan members | head -1`) closes the pipe: that ends us, quietly, as it does others.
function endWithReader(stream: NodeJS.WriteStream): NodeJS.WriteStream {
  return stream.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') process.exit(sigpipeExitCode);
    throw error;
  });
}

/**
 * Runs the command line of the process and ends with its exit code.
 * @param keepCompiled keeps the code that was compiled for the next start.
 */
export type RunProcess = (keepCompiled: () => void) => Promise<void>;

/** @param commandsAtHand are found without loading the table. */
export function processOf(commandsAtHand: readonly Command[]): RunProcess {
  return (keepCompiled) => runProcess(commandsAtHand, keepCompiled);
}

async function runProcess(commandsAtHand: readonly Command[], keepCompiled: () => void): Promise<void> {
  // Without a listener, SIGUSR1 makes Node.js open its debugger port, on which any local user can run code.
  process.on('SIGUSR1', () => undefined);
  // This listener is the first, so the agent's log and Node's own report both show source files.
  process.on('uncaughtExceptionMonitor', (error: unknown) => {
    if (error instanceof Error && error.stack !== undefined) error.stack = withSourcePositions(error.stack);
  });
  let logOutput: LogOutput | undefined;
  let errorOutput: LogOutput | undefined;
  const openLog = (): LogOutput => (logOutput ??= openLogOutput(process.stdout));
  const stdout = new StandardOutput(1, () => endWithReader(process.stdout));
  const stderr = new StandardOutput(2, () => endWithReader(process.stderr));
  let aim: HeapAim = 'little memory';
  // The start is over: its code is kept before V8 gets the flags of a long life.
  const settleIn = (): void => {
    keepCompiled();
    if (isGcTuningEnabled(process.versions.node, process.env)) followLoad(aim);
  };
  let settling = setTimeout(settleIn, longRunMs).unref();
  const settleInAfter = (delayMs: number): void => {
    clearTimeout(settling);
    settling = setTimeout(settleIn, delayMs).unref();
  };
  const code = await runCli(
    process.argv.slice(2),
    {
      // Opened by whoever reads it: that takes its time.
      get stdin() {
        return process.stdin;
      },
      stdout,
      stderr,
      logOutput: openLog,
      env: process.env,
      isTTY: stdout.isTTY,
      terminal: stdout.isTTY ? processTerminal() : undefined,
      onSignal(callback) {
        const signals = ['SIGINT', 'SIGTERM'] as const;
        for (const signal of signals) process.on(signal, callback);
        return () => {
          for (const signal of signals) process.off(signal, callback);
        };
      },
    },
    {
      async runAgent(argv, io) {
        settleInAfter(startLimitMs);
        const { runAgent } = await import('../agent/index.ts');
        // Its timers let a process end, and it may wait for servers long before a socket of its own holds one.
        setInterval(() => undefined, timerDelayMsMax);
        errorOutput = openLogOutput(process.stderr);
        const agentIo = { stdout: openLog(), stderr: errorOutput, env: io.env, isTTY: io.isTTY };
        return runAgent(argv, agentIo, ({ copiesPrimary }) => {
          if (copiesPrimary) aim = 'short pauses';
          settleInAfter(firstWorkMs);
        });
      },
      version: { version: portolanVersion, revision: portolanRevision, consul: compatibleVersion },
    },
    commandsAtHand,
  );
  // Output may still be on its way into a pipe: end when it is out.
  await Promise.all([stdout.flushed(), stderr.flushed(), logOutput?.flushed(), errorOutput?.flushed()]);
  process.exit(code);
}
