/**
 * Stores the position of a committed log entry. A server that restarts without a quorum applies its log up to that
 * position, so that it can serve stale reads.
 *
 * The position is only a lower bound, so a missing, old or damaged record is harmless. The file is never synced. It is
 * overwritten in place, which usually works even on a full disk.
 *
 * Format (little-endian): index (f64), term (f64), CRC-32C of both (u32).
 */
import { type Clock, type Disk, type DiskFile, sleep } from '../../../base/interfaces/index.ts';
import { crc32c } from '../../../base/lib/index.ts';
import { type LogPosition, logStart } from '../log-entry.ts';

const positionBytes = 16;
const recordBytes = positionBytes + 4;
/** The minimum interval between two writes, in ms. After a crash, the record is outdated by at most this time. */
const writeIntervalMs = 50;

export class CommitRecord {
  /** The position that the file contained at startup. */
  readonly recovered: LogPosition;
  readonly #disk: Disk;
  readonly #path: string;
  readonly #clock: Clock;
  #file: DiskFile | undefined;
  #unwritten: LogPosition | undefined;
  #isWriting = false;
  #lastWrite: Promise<void> = Promise.resolve();

  private constructor(disk: Disk, path: string, clock: Clock, recovered: LogPosition) {
    this.#disk = disk;
    this.#path = path;
    this.#clock = clock;
    this.recovered = recovered;
  }

  static async open(disk: Disk, path: string, clock: Clock): Promise<CommitRecord> {
    return new CommitRecord(disk, path, clock, await readPosition(disk, path).catch(() => logStart));
  }

  /** Writes the position in the background. */
  update(position: LogPosition): void {
    this.#unwritten = position;
    if (!this.#isWriting) void this.#writePeriodically();
  }

  async close(): Promise<void> {
    await this.#flush();
    await this.#closeFile();
  }

  async #writePeriodically(): Promise<void> {
    this.#isWriting = true;
    while (this.#unwritten !== undefined) {
      await this.#flush();
      await sleep(this.#clock, writeIntervalMs);
    }
    this.#isWriting = false;
  }

  #flush(): Promise<void> {
    const position = this.#unwritten;
    this.#unwritten = undefined;
    if (position !== undefined) this.#lastWrite = this.#lastWrite.then(() => this.#write(position));
    return this.#lastWrite;
  }

  async #write({ index, term }: LogPosition): Promise<void> {
    const bytes = Buffer.alloc(recordBytes);
    bytes.writeDoubleLE(index, 0);
    bytes.writeDoubleLE(term, 8);
    bytes.writeUInt32LE(crc32c(bytes, 0, positionBytes) >>> 0, positionBytes);
    try {
      this.#file ??= await this.#disk.open(this.#path, { create: true });
      await this.#file.write(bytes, 0);
    } catch {
      // The error is ignored, because the record is optional and the writes to the log detect a disk failure.
      await this.#closeFile();
    }
  }

  async #closeFile(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    await file?.close().catch(() => undefined);
  }
}

async function readPosition(disk: Disk, path: string): Promise<LogPosition> {
  const file = await disk.open(path, { create: false });
  try {
    const bytes = Buffer.from(await file.read(0, recordBytes));
    const isValid =
      bytes.length === recordBytes && bytes.readUInt32LE(positionBytes) === crc32c(bytes, 0, positionBytes) >>> 0;
    return isValid ? { index: bytes.readDoubleLE(0), term: bytes.readDoubleLE(8) } : logStart;
  } finally {
    await file.close();
  }
}
