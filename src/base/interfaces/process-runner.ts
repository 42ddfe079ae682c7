/** How a child process ended. */
export interface ProcessResult {
  /** The exit code, or null if a signal ended the process or the process never started. */
  readonly exitCode: number | null;
  /** The name of the signal that ended the process, or null. */
  readonly signal: string | null;
  /** The last `outputBytesMax` bytes of stdout and stderr, interleaved in the order in which they were received. */
  readonly output: Uint8Array;
  /** The total number of bytes that the process wrote, including truncated ones. */
  readonly outputBytesTotal: number;
  readonly timedOut: boolean;
  /** The reason why the process could not start, in the form `fork/exec PATH: no such file or directory`. */
  readonly startError?: string;
}

/** Runs programs of the host (script checks, watch handlers, remote execution). */
export interface ProcessRunner {
  /**
   * Runs `argv` without a shell in its own process group, with `input` (if any) on stdin. After `timeoutMs`, the whole
   * group receives SIGKILL and `onTimeout` is called. The promise settles when the process has exited.
   */
  run(
    argv: readonly string[],
    options: {
      readonly timeoutMs: number;
      readonly outputBytesMax: number;
      readonly env?: Readonly<Record<string, string>>;
      readonly input?: Uint8Array;
      /** Receives stdout and stderr as they are written. */
      readonly onOutput?: (chunk: Uint8Array) => void;
      /** Called after each chunk of output. If it returns a promise, no more output is read until that resolves. */
      readonly backpressure?: () => Promise<void> | undefined;
      readonly onTimeout?: (outputSoFar: Uint8Array) => void;
      readonly signal?: AbortSignal;
    },
  ): Promise<ProcessResult>;
}
