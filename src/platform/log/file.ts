/**
 * Writes and rotates the log file (`log_file`, `log_rotate_*`). Each start and rotation opens a new file with a
 * nanosecond timestamp in its name, so names are unique and sort chronologically. Lines are written in the background,
 * so that a hung disk does not stop the agent, and the rest is written when the process exits. Nothing is fsynced. On a
 * full or hung disk, lines are dropped.
 */
import { close, closeSync, open, openSync, statSync, write, writeSync } from 'node:fs';
import { readdir, unlink } from 'node:fs/promises';
import { basename, dirname, extname, join } from 'node:path';
import { promisify } from 'node:util';
import type { Clock } from '../../base/interfaces/index.ts';
import { messageOf } from '../../base/lib/index.ts';
import { onDisk } from '../fs/disk-threads.ts';

/** The owner can write and the group can read, as in Consul. */
const fileMode = 0o640;

export interface LogFileOptions {
  /** `log_file`: a path prefix, or a directory, in which case the base name is `consul`. */
  readonly path: string;
  /** `log_rotate_bytes`: the size at which the file is rotated, or 0 for no size limit. */
  readonly rotateBytes?: number;
  /** `log_rotate_duration` in ms; default 24 h. */
  readonly rotateMs?: number;
  /** `log_rotate_max_files`: the number of old files to keep. 0 keeps all, and a negative value keeps none. */
  readonly filesMax?: number;
}

/** The most text that may wait for the disk, in characters. It holds about 20,000 lines. */
const queuedLengthMax = 4 * 2 ** 20;
const rotateMsDefault = 24 * 60 * 60 * 1000;

/**
 * Splits `log_file` into directory, base name and extension. The base name defaults to `consul`, and the extension to
 * `.log`.
 */
export function logFileParts(path: string): { directory: string; base: string; extension: string } {
  const isDirectory = path.endsWith('/') || statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
  if (isDirectory) return { directory: path, base: 'consul', extension: '.log' };
  const extension = extname(path);
  return { directory: dirname(path), base: basename(path, extension), extension: extension || '.log' };
}

/** Text that waits for the disk. With a `path`, it starts a new file. */
interface Chunk {
  readonly path: string | undefined;
  text: string;
}

export class LogFile {
  readonly #options: LogFileOptions;
  readonly #parts: ReturnType<typeof logFileParts>;
  readonly #clock: Clock;
  readonly #queue: Chunk[] = [];
  readonly #onExit = (): void => this.close();
  #queuedLength = 0;
  #descriptor: number;
  /** The size of the newest file, including queued text, and the time of its first line. */
  #newest: { bytes: number; readonly openedMs: number };
  #lastNanoseconds = 0n;
  #writing: Promise<void> | undefined;
  #isClosed = false;

  /** @throws Error naming the directory if it is missing or not writable. The directory is not created. */
  constructor(options: LogFileOptions, clock: Clock) {
    this.#options = options;
    this.#parts = logFileParts(options.path);
    this.#clock = clock;
    this.#newest = { bytes: 0, openedMs: clock.monotonicMs() };
    const path = this.#nextPath();
    try {
      this.#descriptor = openSync(path, 'ax', fileMode);
    } catch (error) {
      const fix = `Create the directory ${this.#parts.directory} and let this user write to it`;
      throw new Error(`log_file: cannot open ${path}: ${messageOf(error)}. ${fix}`, { cause: error });
    }
    this.#writing = onDisk(() => this.#prune(path))
      .catch(() => undefined)
      .then(() => this.#writeQueued());
    process.once('exit', this.#onExit);
  }

  write(line: string): void {
    if (this.#isClosed || this.#queuedLength > queuedLengthMax) return;
    const { rotateBytes = 0, rotateMs = rotateMsDefault } = this.#options;
    const nowMs = this.#clock.monotonicMs();
    const isDue = (rotateBytes > 0 && this.#newest.bytes >= rotateBytes) || nowMs - this.#newest.openedMs >= rotateMs;
    if (isDue) this.#newest = { bytes: 0, openedMs: nowMs };
    if (isDue || this.#queue.length === 0) this.#queue.push({ path: isDue ? this.#nextPath() : undefined, text: '' });
    this.#queue.at(-1)!.text += line;
    this.#queuedLength += line.length;
    this.#newest.bytes += Buffer.byteLength(line);
    this.#writing ??= this.#writeQueued();
  }

  /** Resolves when the queued lines have been written or dropped. */
  async flushed(): Promise<void> {
    await this.#writing;
  }

  /** Writes the queued lines synchronously, because the process may be about to exit. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    process.off('exit', this.#onExit);
    try {
      for (const { text } of this.#queue.splice(0)) writeSync(this.#descriptor, text);
    } catch {
      // The lines are dropped.
    }
    void this.flushed().then(() => closeSync(this.#descriptor));
  }

  async #writeQueued(): Promise<void> {
    // After a failure, the chunk is dropped and the next one is tried.
    while (this.#queue.length > 0) await onDisk(() => this.#writeChunk()).catch(() => undefined);
    this.#writing = undefined;
  }

  async #writeChunk(): Promise<void> {
    const path = this.#queue[0]?.path;
    // If the directory is gone or full, the old file stays in use until the next rotation is due.
    if (path !== undefined) await this.#rotate(path).catch(() => undefined);
    const { text = '' } = this.#queue.shift() ?? {};
    this.#queuedLength -= text.length;
    await promisify(write)(this.#descriptor, text);
  }

  async #rotate(path: string): Promise<void> {
    // Old files are deleted first, which can make room for the new one.
    await this.#prune(path);
    const old = this.#descriptor;
    this.#descriptor = await promisify(open)(path, 'ax', fileMode);
    await promisify(close)(old);
  }

  async #prune(newestPath: string): Promise<void> {
    const { filesMax = 0 } = this.#options;
    if (filesMax === 0) return;
    const { directory, base, extension } = this.#parts;
    const old = (await readdir(directory))
      .filter((name) => name.startsWith(`${base}-`) && name.endsWith(extension) && name !== basename(newestPath))
      .filter((name) => /^\d+$/.test(name.slice(base.length + 1, name.length - extension.length)))
      .sort();
    for (const name of filesMax < 0 ? old : old.slice(0, -filesMax)) await unlink(join(directory, name));
  }

  #nextPath(): string {
    const { directory, base, extension } = this.#parts;
    const nanoseconds = BigInt(Math.floor(this.#clock.wallMs() * 1000)) * 1000n;
    this.#lastNanoseconds = nanoseconds > this.#lastNanoseconds ? nanoseconds : this.#lastNanoseconds + 1n;
    return join(directory, `${base}-${this.#lastNanoseconds}${extension}`);
  }
}
