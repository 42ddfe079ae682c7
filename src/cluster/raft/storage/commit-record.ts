/**
 * Stores the position of a committed entry that is durable in the local log, and the committed configuration. A server
 * that restarts without a quorum applies its log up to that position, so that it can serve stale reads. A log that ends
 * before it has lost entries, and the configuration says which other servers may have them.
 *
 * The position is only a lower bound, so a missing, old or damaged record only hides such a loss. The file is synced
 * only when it is closed, and when the configuration changes, because an outdated list of voters would hide a new
 * voter that has the entries. It is overwritten in place, which usually works even on a full disk.
 *
 * Format (little-endian): index (f64), term (f64), CRC-32C of both (u32). Then optionally: the configuration's index (f64),
 * its length (u32), its msgpack encoding, and the CRC-32C of those three XOR the first checksum (u32). Releases up to 0.7.0
 * write only the first part, which invalidates the second.
 */
import { type Clock, type Disk, type DiskFile, sleep } from '../../../base/interfaces/index.ts';
import { crc32c } from '../../../base/lib/index.ts';
import { decodeConfiguration, encodeConfiguration } from '../configuration.ts';
import type { IndexedConfiguration } from '../core/configuration-history.ts';
import { type LogPosition, logStart } from '../log-entry.ts';

const positionBytes = 16;
const checksumBytes = 4;
const configurationIndexOffset = positionBytes + checksumBytes;
const configurationLengthOffset = configurationIndexOffset + 8;
const configurationOffset = configurationLengthOffset + 4;
/** At most this many bytes are read. They hold the configuration of several hundred servers. */
const recordBytesMax = 64 * 1024;
/** The minimum interval between two writes, in ms. After a crash, the record is outdated by at most this time. */
const writeIntervalMs = 50;

interface Content {
  readonly position: LogPosition;
  readonly configuration: IndexedConfiguration | undefined;
}

const noContent: Content = { position: logStart, configuration: undefined };

export class CommitRecord {
  /** The position that the file contained at startup. */
  readonly recovered: LogPosition;
  /** The configuration that the file contained at startup, if any. */
  readonly recoveredConfiguration: IndexedConfiguration | undefined;
  readonly #disk: Disk;
  readonly #path: string;
  readonly #clock: Clock;
  #file: DiskFile | undefined;
  #unwritten: Content | undefined;
  #isWriting = false;
  /** The index of the configuration that this process has last synced. */
  #syncedIndex: number | undefined;
  #lastWrite: Promise<void> = Promise.resolve();

  private constructor(disk: Disk, path: string, clock: Clock, recovered: Content) {
    this.#disk = disk;
    this.#path = path;
    this.#clock = clock;
    this.recovered = recovered.position;
    this.recoveredConfiguration = recovered.configuration;
  }

  static async open(disk: Disk, path: string, clock: Clock): Promise<CommitRecord> {
    return new CommitRecord(disk, path, clock, await readContent(disk, path).catch(() => noContent));
  }

  /** Writes the position in the background. */
  update(position: LogPosition, configuration?: IndexedConfiguration): void {
    this.#unwritten = { position, configuration };
    if (!this.#isWriting) void this.#writePeriodically();
  }

  async close(): Promise<void> {
    await this.#flush();
    await this.#file?.sync().catch(() => undefined);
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
    const content = this.#unwritten;
    this.#unwritten = undefined;
    if (content !== undefined) this.#lastWrite = this.#lastWrite.then(() => this.#write(content));
    return this.#lastWrite;
  }

  async #write(content: Content): Promise<void> {
    try {
      this.#file ??= await this.#disk.open(this.#path, { create: true });
      await this.#file.write(encodeRecord(content), 0);
      if (content.configuration?.index === this.#syncedIndex) return;
      await this.#file.sync();
      await this.#disk.syncDirectory(this.#path.slice(0, this.#path.lastIndexOf('/')));
      this.#syncedIndex = content.configuration?.index;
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

function encodeRecord({ position, configuration }: Content): Buffer {
  const servers = configuration && encodeConfiguration(configuration.configuration);
  const size = servers === undefined ? configurationIndexOffset : configurationOffset + servers.length + checksumBytes;
  const bytes = Buffer.alloc(size);
  bytes.writeDoubleLE(position.index, 0);
  bytes.writeDoubleLE(position.term, 8);
  writeChecksum(bytes, positionBytes);
  if (configuration === undefined || servers === undefined) return bytes;
  bytes.writeDoubleLE(configuration.index, configurationIndexOffset);
  bytes.writeUInt32LE(servers.length, configurationLengthOffset);
  bytes.set(servers, configurationOffset);
  writeChecksum(bytes, size - checksumBytes);
  return bytes;
}

function decodeRecord(bytes: Buffer): Content {
  if (!hasChecksum(bytes, positionBytes)) return noContent;
  const position = { index: bytes.readDoubleLE(0), term: bytes.readDoubleLE(8) };
  const length = bytes.length < configurationOffset ? 0 : bytes.readUInt32LE(configurationLengthOffset);
  if (!hasChecksum(bytes, configurationOffset + length)) return { position, configuration: undefined };
  const configuration = decodeConfiguration(bytes.subarray(configurationOffset, configurationOffset + length));
  return { position, configuration: { index: bytes.readDoubleLE(configurationIndexOffset), configuration } };
}

/**
 * Returns the checksum that belongs at `offset`. The second one combines two CRCs, because a CRC over the position and its
 * own checksum would be the same for every position.
 */
function checksumBefore(bytes: Buffer, offset: number): number {
  const ofConfiguration = offset === positionBytes ? 0 : crc32c(bytes, configurationIndexOffset, offset);
  return (crc32c(bytes, 0, positionBytes) ^ ofConfiguration) >>> 0;
}

function writeChecksum(bytes: Buffer, offset: number): void {
  bytes.writeUInt32LE(checksumBefore(bytes, offset), offset);
}

function hasChecksum(bytes: Buffer, offset: number): boolean {
  return offset + checksumBytes <= bytes.length && bytes.readUInt32LE(offset) === checksumBefore(bytes, offset);
}

async function readContent(disk: Disk, path: string): Promise<Content> {
  const file = await disk.open(path, { create: false });
  try {
    return decodeRecord(Buffer.from(await file.read(0, recordBytesMax)));
  } finally {
    await file.close();
  }
}
