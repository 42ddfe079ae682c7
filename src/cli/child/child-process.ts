/**
 * Runs the child processes of `lock` and `watch`. A child shares this process's output, terminal and process group, and
 * its exit status is formatted as in Go.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync } from 'node:fs';
import { constants } from 'node:os';
import { type ChildPipe, releaseInput } from '../../platform/pipe-pool.ts';
import { CliError, type CliIo } from '../command.ts';
import type { ProcessTree } from './process-tree.ts';

export interface ChildOptions {
  /** Whether to join the program and its arguments with spaces and run the result in a shell. */
  readonly shell: boolean;
  /** The data for the child's stdin, which is /dev/null by default. */
  readonly input?: string;
  /** The pipe for that data, which lets the child open /dev/stdin. Without it, a socket is used. */
  readonly inputPipe?: ChildPipe | undefined;
  /** Whether the child inherits this process's stdin instead. */
  readonly inheritStdin?: boolean;
  /** Variables to add to the inherited environment. */
  readonly env: Readonly<Record<string, string>>;
  /** A new process tree, which tracks the child and the processes that it starts. */
  readonly tree: ProcessTree;
}

export interface Child {
  /**
   * Resolves when the child exits, with undefined for exit code 0 or with text such as `exit status 3` or `signal:
   * killed`.
   */
  readonly exited: Promise<string | undefined>;
  /** Returns whether a signal ended the child. */
  wasKilled(): boolean;
}

const signalNames: Readonly<Record<string, string>> = {
  SIGHUP: 'hangup',
  SIGINT: 'interrupt',
  SIGKILL: 'killed',
  SIGTERM: 'terminated',
};

/**
 * Starts the command in `words`. If the program cannot start, {@link Child.exited} rejects with a {@link CliError}.
 */
export function startChild(
  io: CliIo,
  words: readonly string[],
  { shell, input, inputPipe, inheritStdin = false, env, tree }: ChildOptions,
): Child {
  const [program = '', ...args] = shell ? [io.env.SHELL || '/bin/sh', '-c', words.join(' ')] : words;
  const stdin = input === undefined ? 'ignore' : (inputPipe?.descriptor ?? 'pipe');
  let child: ChildProcess;
  try {
    child = spawn(program, args, {
      env: { ...process.env, ...io.env, ...env, ...tree.environment(io.env) },
      // The child inherits the stdout and stderr descriptors so that it can detect a terminal. An output without a
      // descriptor, as in tests, is connected through a pipe.
      stdio: [inheritStdin ? 'inherit' : stdin, io.stdout.descriptor ?? 'pipe', io.stderr.descriptor ?? 'pipe'],
    });
  } catch (error) {
    inputPipe?.stream.destroy();
    // Node.js throws some errors, such as ENOTDIR or an empty program name, instead of emitting them.
    return { exited: Promise.reject(startError(program, error as Error)), wasKilled: () => false };
  } finally {
    if (inputPipe !== undefined) closeSync(inputPipe.descriptor);
  }
  tree.root = child.pid;
  child.once('exit', () => (tree.root = undefined));
  child.stdout?.on('data', (chunk: Buffer) => io.stdout.write(chunk));
  child.stderr?.on('data', (chunk: Buffer) => io.stderr.write(chunk));
  // Write errors on stdin are ignored, because the child may exit without reading its input.
  child.stdin?.on('error', () => undefined);
  if (input !== undefined) (inputPipe?.stream ?? child.stdin)?.end(input);
  child.once('close', () => releaseInput(inputPipe));
  const exited = new Promise<string | undefined>((resolve, reject) => {
    child.once('error', (error: NodeJS.ErrnoException) => {
      if (child.pid === undefined) reject(startError(program, error));
    });
    child.once('close', (code, signal) => resolve(describeExit(code, signal)));
  });
  return { exited, wasKilled: () => child.signalCode !== null };
}

function startError(program: string, error: NodeJS.ErrnoException): CliError {
  const reason =
    error.code === 'ENOENT'
      ? `exec: ${JSON.stringify(program)}: executable file not found in $PATH`
      : `fork/exec ${program}: ${error.message}`;
  return new CliError(reason, { cause: error });
}

function describeExit(code: number | null, signal: NodeJS.Signals | null): string | undefined {
  if (signal !== null) return `signal: ${signalNames[signal] ?? `signal ${constants.signals[signal]}`}`;
  return code === 0 ? undefined : `exit status ${code}`;
}
