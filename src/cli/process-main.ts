// Connects the CLI to the process: its arguments, streams, signals and exit code.
import { compatibleVersion, portolanRevision, portolanVersion } from '../lib/index.ts';
import { type LogOutput, openLogOutput } from '../platform/log/output.ts';
import { startGcTuning, type HeapGoal, isGcTuningEnabled } from '../platform/runtime/gc-tuning.ts';
import { withSourcePositions } from '../platform/runtime/stack-trace.ts';
import { StandardOutput } from '../platform/runtime/standard-output.ts';
import { processTerminal } from '../platform/terminal.ts';
import type { Command } from './command.ts';
import { runCli } from './run.ts';

/** 128 + SIGPIPE, the exit code that a shell reports for a process killed by that signal. */
const sigpipeExitCode = 141;
/** A command that runs longer than this, in ms, is treated as long-running. */
const longRunMs = 1_000;
/** The time that a started agent needs to inspect its containers and serve its first requests, in ms. */
const warmUpMs = 1_000;
/** An agent whose startup takes longer than this, in ms, is assumed to be waiting for other agents. */
const startLimitMs = 30_000;
/** The maximum delay of a Node.js timer, in ms. */
const timerDelayMsMax = 2 ** 31 - 1;

// Exits silently, like other Unix tools, when the reader closes the pipe (`portolan members | head -1`).
function exitOnBrokenPipe(stream: NodeJS.WriteStream): NodeJS.WriteStream {
  return stream.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') process.exit(sigpipeExitCode);
    throw error;
  });
}

/**
 * Runs the process's command line and exits with its exit code.
 * @param keepCompiled Saves the compiled code to the cache for the next start.
 */
export type RunProcess = (keepCompiled: () => void) => Promise<void>;

/** @param commandsAtHand Commands that are found without loading the command table. */
export function createEntryPoint(commandsAtHand: readonly Command[]): RunProcess {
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
  const stdout = new StandardOutput(1, () => exitOnBrokenPipe(process.stdout));
  const stderr = new StandardOutput(2, () => exitOnBrokenPipe(process.stderr));
  let gcGoal: HeapGoal = 'little memory';
  // Ends the startup phase. The code cache is saved before the V8 flags for a long-running process are set.
  const finishStartup = (): void => {
    keepCompiled();
    if (isGcTuningEnabled(process.versions.node, process.env)) startGcTuning(gcGoal);
  };
  let startupTimer = setTimeout(finishStartup, longRunMs).unref();
  const finishStartupAfter = (delayMs: number): void => {
    clearTimeout(startupTimer);
    startupTimer = setTimeout(finishStartup, delayMs).unref();
  };
  const code = await runCli(
    process.argv.slice(2),
    {
      // Standard input is opened lazily, because opening it is slow.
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
        finishStartupAfter(startLimitMs);
        const { runAgent } = await import('../agent/index.ts');
        // The agent's timers are unreferenced, and it may wait for servers long before one of its sockets keeps the
        // process alive.
        setInterval(() => undefined, timerDelayMsMax);
        errorOutput = openLogOutput(process.stderr);
        const agentIo = { stdout: openLog(), stderr: errorOutput, env: io.env, isTTY: io.isTTY };
        return runAgent(argv, agentIo, ({ copiesPrimary }) => {
          if (copiesPrimary) gcGoal = 'short pauses';
          finishStartupAfter(warmUpMs);
        });
      },
      version: { version: portolanVersion, revision: portolanRevision, consul: compatibleVersion },
    },
    commandsAtHand,
  );
  // Output to a pipe may still be buffered, so it is flushed before the exit.
  await Promise.all([stdout.flushed(), stderr.flushed(), logOutput?.flushed(), errorOutput?.flushed()]);
  process.exit(code);
}
