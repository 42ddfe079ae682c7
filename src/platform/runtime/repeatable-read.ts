/**
 * Lets the process read a setting from a pipe more than once, as with `-config-file=/dev/stdin` or `<(command)`. A second
 * plain read would return nothing, which is a valid configuration, or would block until a named pipe has a writer.
 */
import { closeSync, constants, openSync, readSync, statSync } from 'node:fs';

/** The size of one read, in bytes. It is the default capacity of a pipe. */
const chunkBytes = 65_536;
/** The pause while a writer has the pipe open and has sent nothing more, in ms. */
const pauseMs = 10;
/** The limit of all those pauses, in ms. They block the event loop, like any read of the configuration. */
const waitMsMax = 30_000;
/**
 * How long a pipe stays open after a read has found no writer, in ms. It covers a writer that was started together with
 * the reload. An unlimited time would take the content that is meant for `validate` or for the agent's next start.
 */
const lingerMs = 2000;
/** The limit of a pipe's new content, in bytes. It equals that of a configuration file. */
const contentBytesMax = 16 * 1024 * 1024;

const pipes = new Map<string, Pipe>();

/** Returns the result of `read`. A pipe that has been read before keeps its content until a writer sends another. */
export function readRepeatably(path: string, read: () => Buffer): Buffer {
  const inode = inodeOfPipe(path);
  if (inode === undefined) return read();
  const known = pipes.get(path);
  if (known !== undefined) return known.read(inode);
  const content = read();
  pipes.set(path, new Pipe(path, content));
  return content;
}

function inodeOfPipe(path: string): number | undefined {
  try {
    const stats = statSync(path);
    return stats.isFIFO() ? stats.ino : undefined;
  } catch {
    // The read reports the error.
    return undefined;
  }
}

/** One opening of a pipe, and what has arrived through it. */
interface Transfer {
  readonly descriptor: number;
  readonly inode: number;
  chunks: Buffer[];
  length: number;
}

/**
 * A writer can open a pipe whenever a reader has it open. If the reader then closes it, a part of the content is lost,
 * and the next read can get the other part. A transfer therefore continues in the background after `read` has returned
 * or failed, until its writer has finished or {@link lingerMs} have passed without one.
 */
class Pipe {
  readonly #path: string;
  #content: Buffer;
  #transfer: Transfer | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(path: string, content: Buffer) {
    this.#path = path;
    this.#content = content;
  }

  read(inode: number): Buffer {
    clearTimeout(this.#timer);
    // The path can name a new pipe.
    if (this.#transfer?.inode !== inode) this.#close();
    const transfer = (this.#transfer ??= {
      descriptor: openSync(this.#path, constants.O_RDONLY | constants.O_NONBLOCK),
      inode,
      chunks: [],
      length: 0,
    });
    let state = this.#receive(transfer);
    for (let waitedMs = 0; state === 'writing' && waitedMs < waitMsMax; waitedMs += pauseMs) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)), 0, 0, pauseMs);
      state = this.#receive(transfer);
    }
    if (state === 'no-writer' || state === 'writing') this.#continueInBackground(transfer, lingerMs);
    if (state === 'no-writer' || state === 'complete') return this.#content;
    throw new Error(`the writer has not closed the pipe within ${waitMsMax} ms and ${contentBytesMax} bytes`);
  }

  #continueInBackground(transfer: Transfer, remainingMs: number): void {
    this.#timer = setTimeout(() => {
      const state = this.#receive(transfer);
      if (state === 'no-writer' && remainingMs <= 0) this.#close();
      else if (state === 'no-writer' || state === 'writing')
        this.#continueInBackground(transfer, remainingMs - pauseMs);
    }, pauseMs).unref();
  }

  /** Reads what the pipe holds, and closes it when a writer has finished. */
  #receive(transfer: Transfer): 'no-writer' | 'writing' | 'complete' | 'too-large' {
    // Each call stops at the limit, because a writer may never end.
    for (const end = transfer.length + contentBytesMax; transfer.length <= end;) {
      const chunk = readChunk(transfer.descriptor);
      if (chunk === undefined) return transfer.length > contentBytesMax ? 'too-large' : 'writing';
      if (chunk.length === 0) return transfer.length === 0 ? 'no-writer' : this.#finish(transfer);
      transfer.length += chunk.length;
      if (transfer.length <= contentBytesMax) transfer.chunks.push(chunk);
      else transfer.chunks = [];
    }
    return 'too-large';
  }

  #finish({ chunks, length }: Transfer): 'complete' | 'too-large' {
    this.#close();
    if (length > contentBytesMax) return 'too-large';
    this.#content = Buffer.concat(chunks);
    return 'complete';
  }

  #close(): void {
    if (this.#transfer !== undefined) closeSync(this.#transfer.descriptor);
    this.#transfer = undefined;
  }
}

/** Returns an empty buffer at the end, and undefined if the writer has more to send. */
function readChunk(descriptor: number): Buffer | undefined {
  const buffer = Buffer.allocUnsafe(chunkBytes);
  try {
    return Buffer.from(buffer.subarray(0, readSync(descriptor, buffer)));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EAGAIN') return undefined;
    throw error;
  }
}
