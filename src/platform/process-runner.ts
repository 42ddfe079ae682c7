/**
 * Runs programs on the host the way Consul runs script checks: without a shell, with stdin from /dev/null unless there
 * is input, and in a new process group. On timeout the whole group gets SIGKILL, so that no descendant survives.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { closeSync } from 'node:fs';
import type { Clock, ProcessResult, ProcessRunner, Timer } from '../base/interfaces/index.ts';
import { goErrnoText, startTimeout, TailBuffer } from '../base/lib/index.ts';
import { type ChildPipe, PipePool, releaseInput } from './pipe-pool.ts';

/** How long to wait for the output to close after the kill, in ms. A process outside the group may hold it open. */
const outputWaitMs = 1000;

/** The variables with the configuration of the container image. */
const imageConfigVariables = ['PORTOLAN_LOCAL_CONFIG', 'CONSUL_LOCAL_CONFIG'];

type RunOptions = Parameters<ProcessRunner['run']>[1];

export class SystemProcessRunner implements ProcessRunner {
  readonly #clock: Clock;
  readonly #pipes: PipePool;
  /**
   * Programs do not inherit variables with configuration, because it usually includes tokens and the gossip key, and
   * their output is published. With `NOTIFY_SOCKET`, they could change the state of the agent's systemd unit. `spawn`
   * omits a variable whose value is undefined.
   */
  readonly #withheldVariables: Readonly<Record<string, undefined>>;

  /** @param options.configVariables The names of the variables that `-hcl-env` reads. */
  constructor(options: {
    readonly clock: Clock;
    readonly configVariables?: readonly string[];
    readonly pipes?: PipePool;
  }) {
    this.#clock = options.clock;
    this.#pipes = options.pipes ?? new PipePool();
    const names = ['NOTIFY_SOCKET', ...imageConfigVariables, ...(options.configVariables ?? [])];
    this.#withheldVariables = Object.fromEntries(names.map((name) => [name, undefined]));
  }

  async run(argv: readonly string[], options: RunOptions): Promise<ProcessResult> {
    const inputPipe = options.input === undefined ? undefined : await this.#pipes.open('input');
    // As in Go, stdout and stderr share a pipe, which keeps their lines in order.
    const outputPipe = await this.#pipes.open('output');
    const pipes = [inputPipe, outputPipe].filter((pipe) => pipe !== undefined);
    try {
      const result = this.#spawn(argv, options, inputPipe, outputPipe);
      for (const { descriptor } of pipes) closeSync(descriptor);
      return await result;
    } finally {
      releaseInput(inputPipe);
      outputPipe?.stream.destroy();
    }
  }

  /** Starts the program before it returns. A stream without a pipe uses a socket. */
  #spawn(
    argv: readonly string[],
    options: RunOptions,
    inputPipe?: ChildPipe,
    outputPipe?: ChildPipe,
  ): Promise<ProcessResult> {
    const stdin = options.input === undefined ? 'ignore' : (inputPipe?.descriptor ?? 'pipe');
    const stdout = outputPipe?.descriptor ?? 'pipe';
    const output = new TailBuffer(options.outputBytesMax);
    const [program = '', ...args] = argv;
    return new Promise((resolve, reject) => {
      if (options.signal?.aborted) {
        reject(options.signal.reason as Error);
        return;
      }
      let child: ChildProcess;
      try {
        child = spawn(program, args, {
          detached: true,
          stdio: [stdin, stdout, stdout],
          env: { ...process.env, ...this.#withheldVariables, ...options.env },
        });
      } catch (error) {
        // `spawn` throws synchronously for invalid arguments, such as one that contains NUL.
        resolve(notStarted(program, error as NodeJS.ErrnoException));
        return;
      }
      let timedOut = false;
      let outputTimer: Timer | undefined;
      const stopWaitingForOutput = (): void => {
        if (child.exitCode === null && child.signalCode === null) return;
        outputTimer ??= this.#clock.after(outputWaitMs, () => ended(child.exitCode, child.signalCode));
      };
      const killGroup = (): void => {
        if (child.pid === undefined) return;
        // If the program has already exited, a descendant in another process group may keep its output open and survive
        // the kill. The wait for that output is therefore limited.
        stopWaitingForOutput();
        try {
          process.kill(-child.pid, 'SIGKILL');
        } catch {
          // The group has already exited.
        }
      };
      const onAbort = (): void => killGroup();
      const timer = startTimeout(this.#clock, options.timeoutMs, () => {
        timedOut = true;
        killGroup();
        options.onTimeout?.(output.bytes());
      });
      options.signal?.addEventListener('abort', onAbort, { once: true });
      const settle = (result: ProcessResult): void => {
        timer.cancel();
        outputTimer?.cancel();
        options.signal?.removeEventListener('abort', onAbort);
        child.stdout?.destroy();
        child.stderr?.destroy();
        if (options.signal?.aborted) reject(options.signal.reason as Error);
        else resolve(result);
      };
      for (const stream of [outputPipe?.stream, child.stdout, child.stderr]) {
        stream?.on('data', (chunk: Buffer) => {
          output.push(chunk);
          options.onOutput?.(chunk);
          const drained = options.backpressure?.();
          if (drained === undefined) return;
          stream.pause();
          void drained.then(() => stream.resume());
        });
      }
      // Write errors on stdin are ignored, because the program may exit without reading its input.
      child.stdin?.on('error', () => undefined);
      if (options.input !== undefined) (inputPipe?.stream ?? child.stdin)?.end(options.input);
      child.once('error', (error: NodeJS.ErrnoException) => {
        if (child.pid === undefined) settle(notStarted(program, error));
      });
      const ended = (exitCode: number | null, signal: NodeJS.Signals | null): void => {
        settle({ exitCode, signal, output: output.bytes(), outputBytesTotal: output.bytesTotal, timedOut });
      };
      // The result is reported only after the output has ended too. A background child that
      // keeps the output open therefore keeps the check running, as in Go.
      child.once('close', (exitCode, signal) => {
        if (outputPipe === undefined || outputPipe.stream.closed) ended(exitCode, signal);
        else outputPipe.stream.once('close', () => ended(exitCode, signal));
      });
      child.once('exit', () => {
        if (timedOut || options.signal?.aborted) stopWaitingForOutput();
      });
    });
  }
}

function notStarted(program: string, error: NodeJS.ErrnoException): ProcessResult {
  // For a program that is looked up in $PATH, a permission error is reported as "not found". This matches Go, which
  // skips unreadable directories and non-executable files.
  const isMissingFromPath = !program.includes('/') && (error.code === 'ENOENT' || error.code === 'EACCES');
  const startError = isMissingFromPath
    ? `exec: ${JSON.stringify(program)}: executable file not found in $PATH`
    : `fork/exec ${program}: ${goErrnoText(error)}`;
  return { exitCode: null, signal: null, output: new Uint8Array(), outputBytesTotal: 0, timedOut: false, startError };
}
