/**
 * Persists the current term and vote. Losing a vote could lead to voting twice, so the file holds two checksummed
 * copies that are written one after the other. If a crash or a bit flip damages one copy, the other remains usable.
 */
import type { Disk, DiskFile } from '../../../base/interfaces/index.ts';
import { crc32c, invariant } from '../../../base/lib/index.ts';
import type { DiskErrorRetry } from './disk-error-retry.ts';
import { changeAtOnce, type HardState, recoveryAdvice, type StableStore } from './store-interfaces.ts';

/** The size of one copy of the term and vote. Each copy has a disk page of its own, so that no write touches both. */
const copyBytes = 4096;
const copies = [0, 1] as const;
const fixedBytes = 32;
const addressBytesMax = 512;

const initialState: HardState = { currentTerm: 0, votedTerm: 0, votedFor: '' };

interface Copy extends HardState {
  readonly generation: number;
}

export class FileStableStore implements StableStore {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #path: string;
  readonly #monitor: DiskErrorRetry | undefined;
  /** The file is closed after an error and opened again by the next attempt. */
  #file: DiskFile | undefined;
  #isCreated = false;
  #isEntryDurable = false;
  #generation = 0;
  #writing: Promise<void> = Promise.resolve();

  private constructor(disk: Disk, directory: string, name: string, monitor: DiskErrorRetry | undefined) {
    this.#disk = disk;
    this.#directory = directory;
    this.#path = `${directory}/${name}`;
    this.#monitor = monitor;
  }

  /**
   * Opens the file, creating it if necessary. Its directory must exist.
   * @param monitor Repeats failed writes. Without it, the first failure is final.
   */
  static async open(
    disk: Disk,
    directory: string,
    name: string,
    monitor?: DiskErrorRetry,
    schedule = changeAtOnce,
  ): Promise<FileStableStore> {
    const store = new FileStableStore(disk, directory, name, monitor);
    store.#isCreated = (await disk.list(directory)).includes(name);
    await schedule(async () => {
      store.#file ??= await disk.open(store.#path, { create: true, durable: true });
      store.#isCreated = true;
    });
    return store;
  }

  async read(): Promise<HardState> {
    if (!this.#isCreated) return initialState;
    const file = await this.#openFile();
    const found: Copy[] = [];
    for (const copy of copies) {
      const bytes = Buffer.from(await file.read(copy * copyBytes, copyBytes));
      const decoded = decodeCopy(bytes);
      if (decoded !== undefined) found.push(decoded);
    }
    const newest = found.toSorted((a, b) => b.generation - a.generation)[0];
    if (newest === undefined) {
      // The file has no valid copy. The second copy is written only after the first is complete, so the file is corrupt
      // if it is long enough to contain a second copy. In a shorter file, the first write has never completed.
      const size = await file.size();
      if (size > copyBytes) {
        throw new Error(`${this.#path}: both copies of the term and the vote are damaged; ${recoveryAdvice}`);
      }
      return initialState;
    }
    this.#generation = newest.generation;
    return { currentTerm: newest.currentTerm, votedTerm: newest.votedTerm, votedFor: newest.votedFor };
  }

  write(state: HardState): Promise<void> {
    const bytes = encodeCopy({ ...state, generation: ++this.#generation });
    const written = this.#writing.then(async () => {
      for (const copy of copies) {
        const attempt = (): Promise<void> => this.#writeCopy(bytes, copy);
        await (this.#monitor?.run(attempt) ?? attempt());
      }
    });
    this.#writing = written;
    return written;
  }

  async close(): Promise<void> {
    await this.#writing.catch(() => {});
    await this.#closeFile();
  }

  async #writeCopy(bytes: Buffer, copy: number): Promise<void> {
    try {
      const file = await this.#openFile();
      if (!this.#isEntryDurable) await this.#disk.syncDirectory(this.#directory);
      this.#isEntryDurable = true;
      await file.write(bytes, copy * copyBytes);
    } catch (error) {
      await this.#closeFile();
      throw error;
    }
  }

  /** Opens the file but never creates it, because a missing file means that the log may be missing too. */
  async #openFile(): Promise<DiskFile> {
    return (this.#file ??= await this.#disk.open(this.#path, { create: false, durable: true }));
  }

  async #closeFile(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    await file?.close().catch(() => undefined);
  }
}

/**
 * Encodes one copy as generation f64, current term f64, voted term f64, address length u32, checksum u32 and address,
 * padded with zeros to a full page.
 */
function encodeCopy(copy: Copy): Buffer {
  const bytes = Buffer.alloc(copyBytes);
  const address = Buffer.from(copy.votedFor, 'utf8');
  invariant(address.length <= addressBytesMax, `an address of ${address.length} bytes`);
  bytes.writeDoubleLE(copy.generation, 0);
  bytes.writeDoubleLE(copy.currentTerm, 8);
  bytes.writeDoubleLE(copy.votedTerm, 16);
  bytes.writeUInt32LE(address.length, 24);
  bytes.set(address, fixedBytes);
  bytes.writeUInt32LE(checksum(bytes), 28);
  return bytes;
}

function decodeCopy(bytes: Buffer): Copy | undefined {
  if (bytes.length < copyBytes || bytes.readUInt32LE(28) !== checksum(bytes)) return undefined;
  const generation = bytes.readDoubleLE(0);
  if (!(generation > 0)) return undefined;
  return {
    generation,
    currentTerm: bytes.readDoubleLE(8),
    votedTerm: bytes.readDoubleLE(16),
    votedFor: bytes.toString('utf8', fixedBytes, fixedBytes + bytes.readUInt32LE(24)),
  };
}

/** Computes the checksum of the whole page except the checksum field. */
function checksum(bytes: Buffer): number {
  return (crc32c(bytes, 0, 28) ^ crc32c(bytes, fixedBytes, copyBytes)) >>> 0;
}
