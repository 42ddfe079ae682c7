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
/** The limit of a pipe's new content, in bytes. It equals that of a configuration file. */
const contentBytesMax = 16 * 1024 * 1024;

const lastContentOfPipes = new Map<string, Buffer>();

/** Returns the result of `read`. A pipe that has been read before keeps its content until a writer sends another. */
export function readRepeatably(path: string, read: () => Buffer): Buffer {
  if (!isPipe(path)) return read();
  const last = lastContentOfPipes.get(path);
  const content = last === undefined ? read() : (readNewContent(path) ?? last);
  lastContentOfPipes.set(path, content);
  return content;
}

function isPipe(path: string): boolean {
  try {
    return statSync(path).isFIFO();
  } catch {
    // The read reports the error.
    return false;
  }
}

/** Returns undefined if the pipe is empty and has no writer. */
function readNewContent(path: string): Buffer | undefined {
  const descriptor = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const chunks: Buffer[] = [];
    let length = 0;
    let waitedMs = 0;
    while (waitedMs < waitMsMax && length <= contentBytesMax) {
      const chunk = readChunk(descriptor);
      if (chunk === undefined) {
        Atomics.wait(new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)), 0, 0, pauseMs);
        waitedMs += pauseMs;
        continue;
      }
      if (chunk.length === 0) return length === 0 ? undefined : Buffer.concat(chunks);
      chunks.push(chunk);
      length += chunk.length;
    }
    throw new Error(`the writer has not closed the pipe within ${waitMsMax} ms and ${contentBytesMax} bytes`);
  } finally {
    closeSync(descriptor);
  }
}

/** Returns an empty buffer at the end, and undefined if the writer has more to send. */
function readChunk(descriptor: number): Buffer | undefined {
  const buffer = Buffer.alloc(chunkBytes);
  try {
    return Buffer.from(buffer.subarray(0, readSync(descriptor, buffer)));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EAGAIN') return undefined;
    throw error;
  }
}
