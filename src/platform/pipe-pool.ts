/**
 * Provides pipes for the standard streams of child processes. Node.js uses sockets for them, which Linux cannot open as
 * /dev/stdin, /dev/stdout or /dev/stderr, and it has no call that creates a pipe. A short-lived shell therefore creates
 * several, and this process opens them through /proc. A FIFO would need a writable directory, and opening it as
 * /dev/stdin would block once the input has been written.
 */
import { spawn } from 'node:child_process';
import { closeSync, constants, openSync } from 'node:fs';
import { Socket } from 'node:net';

/** The shell's descriptors for the pipes. A POSIX shell has only 0 to 9, and 3 keeps its standard input. */
const shellDescriptors = [4, 5, 6, 7, 8, 9];
/** Each nested pipeline keeps its read end. The innermost prints its process ID, and waits for the end of the input. */
const script = `exec 3<&0; ${shellDescriptors.reduce(
  (inner, descriptor) => `: | { exec ${descriptor}<&0; ${inner}; }`,
  'read -r pid rest </proc/self/stat && echo "$pid" && read -r rest <&3',
)}`;
/** The time limit of the shell, in ms. It normally needs a few. */
const shellTimeoutMs = 5_000;
/** The pause after a failure, in ms, so that a host without pipes does not start a shell for every program. */
const retryDelayMs = 10_000;
/** The limit of unused pipes, each of which takes a descriptor. It is the limit of concurrent script checks. */
const idlePipesMax = 64;

/** How long a program's background processes may leave its input unread, in ms. A daemon may never read it. */
const unreadInputMs = 60_000;

export interface ChildPipe {
  /** The child's end. The caller closes it as soon as `spawn` has returned. */
  readonly descriptor: number;
  /** This process's end. */
  readonly stream: Socket;
}

/** Keeps writing the input of a program that has exited, because a background process may still read it. */
export function releaseInput(pipe: ChildPipe | undefined): void {
  pipe?.stream.unref().setTimeout(unreadInputMs, () => pipe.stream.destroy());
}

export class PipePool {
  readonly #shell: string;
  /** A read end of each unused pipe. */
  readonly #idle: number[] = [];
  #refill: Promise<void> | undefined;
  #retryAtMs = 0;

  constructor(shell = '/bin/sh') {
    this.#shell = shell;
  }

  /** Returns a pipe for a child's input or output, or undefined if none can be created. */
  async open(use: 'input' | 'output'): Promise<ChildPipe | undefined> {
    while (this.#idle.length === 0) {
      if (process.platform !== 'linux' || performance.now() < this.#retryAtMs) return undefined;
      await (this.#refill ??= this.#createPipes().finally(() => (this.#refill = undefined)));
    }
    const pipe = this.#idle.pop()!;
    const ends = openEnds(pipe, use);
    // A pipe is reused only after the end of its output, which proves that no background process can still write to it.
    // Nothing proves that for the readers of an input.
    if (ends === undefined || use === 'input') closeSync(pipe);
    else this.#reuseAfterEnd(pipe, ends.stream);
    return ends;
  }

  #reuseAfterEnd(pipe: number, output: Socket): void {
    const discard = (): void => closeSync(pipe);
    output.once('close', discard).once('end', () => {
      if (this.#idle.length >= idlePipesMax) return;
      output.off('close', discard);
      this.#idle.push(pipe);
    });
  }

  async #createPipes(): Promise<void> {
    let shell: ReturnType<typeof spawn> | undefined;
    let timer: NodeJS.Timeout | undefined;
    try {
      const pid = await new Promise<number>((resolve, reject) => {
        shell = spawn(this.#shell, ['-c', script], { env: {}, stdio: ['pipe', 'pipe', 'ignore'] });
        shell.on('error', reject).once('exit', () => reject(new Error('the shell has exited')));
        shell.stdout?.on('error', reject).once('data', (line: Buffer) => resolve(Number(line.toString())));
        // After a stall of this process, `setImmediate` lets it read a response that has already arrived.
        timer = setTimeout(() => setImmediate(reject, new Error('the shell has timed out')), shellTimeoutMs);
      });
      for (const descriptor of shellDescriptors) {
        this.#idle.push(openSync(`/proc/${pid}/fd/${descriptor}`, constants.O_RDONLY | constants.O_NONBLOCK));
      }
    } catch {
      // Programs still run without pipes.
      this.#retryAtMs = performance.now() + retryDelayMs;
    } finally {
      clearTimeout(timer);
      shell?.stdin?.destroy();
      shell?.stdout?.destroy();
    }
  }
}

/** Opens both ends of a pipe again. `spawn` switches the child's end to blocking mode. */
function openEnds(pipe: number, use: 'input' | 'output'): ChildPipe | undefined {
  const opened: number[] = [];
  const open = (mode: number): number => {
    opened.push(openSync(`/proc/self/fd/${pipe}`, mode | constants.O_NONBLOCK));
    return opened.at(-1)!;
  };
  try {
    const readEnd = open(constants.O_RDONLY);
    const writeEnd = open(constants.O_WRONLY);
    const isInput = use === 'input';
    const stream = new Socket({ fd: isInput ? writeEnd : readEnd, readable: !isInput, writable: isInput });
    // A program may exit without reading its input.
    return { descriptor: isInput ? readEnd : writeEnd, stream: stream.on('error', () => undefined) };
  } catch {
    for (const descriptor of opened) closeSync(descriptor);
    return undefined;
  }
}
