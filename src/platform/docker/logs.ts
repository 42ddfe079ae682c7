/** Reads the last log lines of a container, within fixed limits on memory and on the data that is read. */
import { stripVTControlCharacters } from 'node:util';
import type { ContainerLogs, LogLine } from '../../base/interfaces/index.ts';
import { demultiplexer } from './demultiplexer.ts';

/**
 * The maximum number of bytes that are kept of one line. Docker splits a message and repeats its timestamp only after
 * 16 KiB, so the kept part has a single timestamp.
 */
export const lineBytesMax = 4 * 1024;
/** The maximum total size of the kept lines, in bytes. The oldest lines are dropped first. */
export const keptBytesMax = 256 * 1024;
/** The maximum number of bytes to read from the engine. The line count alone is no limit, because lines can be huge. */
export const readBytesMax = 32 * 1024 * 1024;

/** The stream numbers are 0 (stdin), 1 (stdout), 2 (stderr) and 3 (errors of the engine). */
const streamNumberMax = 3;
const stderrNumber = 2;
const lineFeed = 0x0a;

type StreamName = LogLine['stream'];

/**
 * Parses the body of `GET /containers/ID/logs?timestamps=1`. The body consists of stdout and stderr frames, or of plain
 * text if the container has a terminal. The first byte identifies the format: a frame starts with a stream number, and
 * plain text with a timestamp.
 */
export async function readLogs(body: AsyncIterable<Buffer>, linesMax: number): Promise<ContainerLogs> {
  const lines = new LineCollector(linesMax);
  const pushFrames = demultiplexer((bytes, number) => lines.push(number >= stderrNumber ? 'stderr' : 'stdout', bytes));
  let push: ((chunk: Buffer) => void) | undefined;
  let readBytes = 0;
  for await (const chunk of body) {
    if (chunk.length === 0) continue;
    push ??= chunk[0]! <= streamNumberMax ? pushFrames : (raw) => lines.push('stdout', raw);
    push(chunk);
    readBytes += chunk.length;
    if (readBytes > readBytesMax) return { ...lines.finish(), truncated: true };
  }
  return lines.finish();
}

/** Splits stdout and stderr into lines and keeps the newest lines. */
class LineCollector {
  readonly #linesMax: number;
  readonly #lines: { readonly stream: StreamName; readonly bytes: Buffer }[] = [];
  readonly #unfinished: Record<StreamName, Buffer> = { stdout: Buffer.alloc(0), stderr: Buffer.alloc(0) };
  #keptBytes = 0;
  #isTruncated = false;

  constructor(linesMax: number) {
    this.#linesMax = linesMax;
  }

  push(stream: StreamName, bytes: Buffer): void {
    let start = 0;
    for (let end = bytes.indexOf(lineFeed); end >= 0; end = bytes.indexOf(lineFeed, start)) {
      this.#append(stream, bytes.subarray(start, end));
      this.#endLine(stream);
      start = end + 1;
    }
    this.#append(stream, bytes.subarray(start));
  }

  finish(): ContainerLogs {
    for (const stream of ['stdout', 'stderr'] as const) if (this.#unfinished[stream].length > 0) this.#endLine(stream);
    return { lines: this.#lines.map(({ stream, bytes }) => decodeLine(stream, bytes)), truncated: this.#isTruncated };
  }

  #append(stream: StreamName, bytes: Buffer): void {
    const start = this.#unfinished[stream];
    const kept = bytes.subarray(0, lineBytesMax - start.length);
    if (kept.length < bytes.length) this.#isTruncated = true;
    if (kept.length > 0) this.#unfinished[stream] = Buffer.concat([start, kept]);
  }

  #endLine(stream: StreamName): void {
    const bytes = this.#unfinished[stream];
    this.#unfinished[stream] = Buffer.alloc(0);
    this.#lines.push({ stream, bytes });
    this.#keptBytes += bytes.length;
    if (this.#lines.length > this.#linesMax) this.#dropOldest();
    while (this.#keptBytes > keptBytesMax) {
      this.#dropOldest();
      this.#isTruncated = true;
    }
  }

  #dropOldest(): void {
    this.#keptBytes -= this.#lines.shift()!.bytes.length;
  }
}

/** Separates the timestamp and removes escape sequences and control characters, so that the text is safe to print. */
function decodeLine(stream: StreamName, bytes: Buffer): LogLine {
  const line = bytes.toString('utf8');
  const time = /^\d{4}-\d\d-\d\dT\S+/.exec(line)?.[0] ?? '';
  const message = time === '' ? line : line.slice(time.length + 1);
  return { time, stream, text: stripVTControlCharacters(message).replaceAll(/(?!\t)\p{Cc}/gu, '') };
}
