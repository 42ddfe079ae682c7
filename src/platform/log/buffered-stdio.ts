/**
 * Standard output or standard error of a daemon. A write never throws and never waits for the reader. Lines are
 * buffered up to a limit while the reader is slow, and they are dropped while the output is closed or its disk is full.
 */
import { constants, openSync, writeSync } from 'node:fs';

/** The buffer for a slow reader, in bytes. It holds several thousand typical lines. */
export const logBufferBytesMax = 1024 * 1024;
/** The pause before the next write to a full pipe, in ms. */
const retryMs = 20;
/** The longest time that an exiting process waits for a slow reader, in ms. */
const flushTimeoutMs = 1_000;
const lineFeed = 0x0a;

export class BufferedStdio {
  readonly #writeBytes: (bytes: Uint8Array) => number;
  readonly #pending: Uint8Array[] = [];
  #pendingBytes = 0;
  /** After an overflow, lines are dropped until the buffer is empty, so that the log has one gap instead of many. */
  #hasOverflowed = false;
  #isInsideLine = false;

  /** @param writeBytes returns the number of bytes written, or throws a system error. */
  constructor(writeBytes: (bytes: Uint8Array) => number) {
    this.#writeBytes = writeBytes;
  }

  write(data: string | Uint8Array): 'accepted' | 'dropped' {
    const bytes = typeof data === 'string' ? Buffer.from(data) : data;
    if (this.#pending.length > 0) {
      this.#hasOverflowed ||= this.#pendingBytes + bytes.length > logBufferBytesMax;
      if (this.#hasOverflowed) return 'dropped';
      this.#enqueue(bytes);
      return 'accepted';
    }
    this.#hasOverflowed = false;
    // If an earlier write failed in the middle of a line, a line feed ends that line before the new one starts.
    if (this.#isInsideLine) this.#enqueue(Uint8Array.of(lineFeed));
    this.#enqueue(bytes);
    return this.#drain() ? 'accepted' : 'dropped';
  }

  /** Resolves when the buffer is empty, or after a timeout. */
  async flushed(): Promise<void> {
    for (let waitedMs = 0; this.#pending.length > 0 && waitedMs < flushTimeoutMs; waitedMs += retryMs) {
      await new Promise((resolve) => setTimeout(resolve, retryMs));
    }
  }

  #enqueue(bytes: Uint8Array): void {
    this.#pending.push(bytes);
    this.#pendingBytes += bytes.length;
  }

  /** Returns false if the output failed and the buffer was discarded. */
  #drain(): boolean {
    try {
      for (let bytes = this.#pending[0]; bytes !== undefined; bytes = this.#pending[0]) {
        const written = this.#writeBytes(bytes);
        if (written > 0) this.#isInsideLine = bytes[written - 1] !== lineFeed;
        this.#pendingBytes -= written;
        if (written === bytes.length) this.#pending.shift();
        else this.#pending[0] = bytes.subarray(written);
      }
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') {
        this.#pending.length = 0;
        this.#pendingBytes = 0;
        return false;
      }
      setTimeout(() => this.#drain(), retryMs).unref();
    }
    return true;
  }
}

/**
 * Returns a non-blocking log output for the stream's file descriptor.
 * @param stream `process.stdout` or `process.stderr`. Creating this stream makes Node.js put a pipe or socket into
 * non-blocking mode. Lines are not written through the stream, because its buffer is unbounded and it stays broken
 * after its first error.
 */
export function openLogOutput(stream: NodeJS.WriteStream & { readonly fd: number }): BufferedStdio {
  // Stream errors are ignored so that they do not crash the process. They can still occur, because Node.js writes its
  // own warnings to this stream.
  stream.on('error', () => undefined);
  const descriptor = stream.isTTY ? reopenTerminal(stream.fd) : stream.fd;
  return new BufferedStdio((bytes) => writeSync(descriptor, bytes));
}

/**
 * Reopens a terminal in non-blocking mode. Node.js keeps terminals in blocking mode, in which Ctrl-S or a stalled SSH
 * session would block the process on its next log line.
 */
function reopenTerminal(descriptor: number): number {
  try {
    return openSync(`/proc/self/fd/${descriptor}`, constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY);
  } catch {
    return descriptor;
  }
}
