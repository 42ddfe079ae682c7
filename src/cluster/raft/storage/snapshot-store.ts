/**
 * Stores each snapshot in a directory with `meta.json` and `state.bin`, as hashicorp/raft does. The directory has a
 * `.tmp` suffix until all data is durable, so every visible snapshot is complete.
 */
import type { Clock, Disk } from '../../../base/interfaces/index.ts';
import { Crc64 } from '../../../base/lib/index.ts';
import { encodePeers } from '../configuration.ts';
import type { SnapshotMeta, SnapshotPoint, SnapshotSink, SnapshotStore } from './store-interfaces.ts';

/** The newest snapshot and one fallback are kept. */
const keptDefault = 2;

const temporarySuffix = '.tmp';
const metaFile = 'meta.json';
const stateFile = 'state.bin';
const snapshotVersion = 1;

/** The chunk size for reading and sending state. */
const chunkBytes = 256 * 1024;

/** State is buffered up to this size before it is written. */
const writeBytes = 1024 * 1024;

/** The maximum size of `meta.json`, in bytes. It limits how much of a corrupt file is read. */
const metaBytesMax = 1024 * 1024;

export interface DirectorySnapshotStoreOptions {
  readonly disk: Disk;
  readonly directory: string;
  readonly clock: Clock;
  /** The number of snapshots to keep. */
  readonly kept?: number;
}

export class DirectorySnapshotStore implements SnapshotStore {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #clock: Clock;
  readonly #kept: number;

  private constructor(options: DirectorySnapshotStoreOptions) {
    this.#disk = options.disk;
    this.#directory = options.directory;
    this.#clock = options.clock;
    this.#kept = options.kept ?? keptDefault;
  }

  /** Opens `directory`, creating it if necessary, and removes unfinished snapshots left by a crash. */
  static async open(options: DirectorySnapshotStoreOptions): Promise<DirectorySnapshotStore> {
    const { disk, directory } = options;
    await disk.makeDirectory(directory);
    for (const name of await disk.list(directory)) {
      if (name.endsWith(temporarySuffix)) await disk.remove(`${directory}/${name}`);
    }
    return new DirectorySnapshotStore(options);
  }

  async create(point: SnapshotPoint): Promise<SnapshotSink> {
    const id = `${point.term}-${point.index}-${this.#clock.wallMs()}`;
    const temporary = `${this.#directory}/${id}${temporarySuffix}`;
    await this.#disk.remove(temporary);
    // This call must fail if the data volume is unmounted, so it does not create parent directories. Otherwise the
    // snapshot would go to another disk. The log on the volume would then be compacted without a snapshot next to it.
    await this.#disk.makeDirectory(temporary, { parents: false });
    const file = await this.#disk.open(`${temporary}/${stateFile}`, { create: true });
    const crc = new Crc64();
    let chunks: Uint8Array[] = [];
    let bufferedBytes = 0;
    let written = 0;
    const flush = async (): Promise<void> => {
      const bytes = Buffer.concat(chunks);
      chunks = [];
      bufferedBytes = 0;
      await file.write(bytes, written);
      written += bytes.length;
    };
    const writeFiles = async (): Promise<SnapshotMeta> => {
      await flush();
      await file.sync();
      await file.close();
      const meta = { ...snapshotMeta(id, point, written), CRC: Buffer.from(crc.digest()).toString('base64') };
      await this.#writeMeta(temporary, meta);
      await this.#disk.syncDirectory(temporary);
      return meta;
    };
    let finished: Promise<SnapshotMeta> | undefined;
    return {
      get size() {
        return written + bufferedBytes;
      },
      write: async (bytes) => {
        crc.update(bytes);
        chunks.push(bytes);
        bufferedBytes += bytes.length;
        if (bufferedBytes >= writeBytes) await flush();
      },
      finish: async () => {
        await (finished ??= writeFiles());
      },
      commit: async () => {
        const meta = await (finished ??= writeFiles());
        await this.#disk.rename(temporary, `${this.#directory}/${id}`);
        await this.#disk.syncDirectory(this.#directory);
        await this.#removeOld();
        return meta;
      },
      abort: async () => {
        await file.close();
        await this.#disk.remove(temporary);
      },
    };
  }

  async list(): Promise<readonly SnapshotMeta[]> {
    const found: SnapshotMeta[] = [];
    for (const name of await this.#disk.list(this.#directory)) {
      if (name.endsWith(temporarySuffix)) continue;
      const meta = await this.#readMeta(name);
      if (meta !== undefined) found.push(meta);
    }
    return found.toSorted(newestFirst);
  }

  async *read(meta: SnapshotMeta): AsyncGenerator<Uint8Array> {
    const path = `${this.#directory}/${meta.ID}/${stateFile}`;
    const file = await this.#disk.open(path, { create: false });
    try {
      const crc = new Crc64();
      for (let position = 0; position < meta.Size;) {
        const chunk = await file.read(position, Math.min(chunkBytes, meta.Size - position));
        if (chunk.length === 0) break;
        crc.update(chunk);
        position += chunk.length;
        // The checksum is verified before the last chunk is yielded.
        if (position === meta.Size) checkCrc(path, meta, crc);
        yield chunk;
      }
      if (meta.Size === 0) checkCrc(path, meta, crc);
      if ((await file.size()) !== meta.Size)
        throw new Error(`${path} is damaged: its size differs from the ${meta.Size} bytes in meta.json`);
    } finally {
      await file.close();
    }
  }

  async #writeMeta(directory: string, meta: SnapshotMeta): Promise<void> {
    const file = await this.#disk.open(`${directory}/${metaFile}`, { create: true });
    try {
      await file.write(Buffer.from(`${JSON.stringify(meta)}\n`), 0);
      await file.sync();
    } finally {
      await file.close();
    }
  }

  /** Returns the metadata of a snapshot, or undefined if it is unreadable. */
  async #readMeta(name: string): Promise<SnapshotMeta | undefined> {
    try {
      const file = await this.#disk.open(`${this.#directory}/${name}/${metaFile}`, { create: false });
      try {
        const text = Buffer.from(await file.read(0, metaBytesMax)).toString('utf8');
        return parseSnapshotMeta(text);
      } finally {
        await file.close();
      }
    } catch {
      return undefined;
    }
  }

  async #removeOld(): Promise<void> {
    const all = await this.list();
    for (const { ID } of all.slice(this.#kept)) await this.#disk.remove(`${this.#directory}/${ID}`);
  }
}

/** Builds the `meta.json` of a snapshot without the CRC, as used in an archive. */
export function snapshotMeta(id: string, point: SnapshotPoint, size: number): SnapshotMeta {
  return {
    Version: snapshotVersion,
    ID: id,
    Index: point.index,
    Term: point.term,
    Peers: Buffer.from(encodePeers(point.configuration)).toString('base64'),
    Configuration: point.configuration,
    ConfigurationIndex: point.configurationIndex,
    Size: size,
  };
}

/** @throws Error if `text` is not a valid `meta.json` of a supported version. */
export function parseSnapshotMeta(text: string): SnapshotMeta {
  const meta = JSON.parse(text) as Partial<SnapshotMeta> | null;
  const isNonNegativeInteger = (value: unknown): boolean => Number.isSafeInteger(value) && (value as number) >= 0;
  if (
    meta === null ||
    typeof meta.ID !== 'string' ||
    !isNonNegativeInteger(meta.Index) ||
    !isNonNegativeInteger(meta.Term) ||
    !isNonNegativeInteger(meta.Size) ||
    !isNonNegativeInteger(meta.ConfigurationIndex) ||
    !Array.isArray(meta.Configuration?.Servers)
  ) {
    throw new Error('meta.json of the snapshot lacks ID, Index, Term, Size or Configuration');
  }
  if (meta.Version !== 0 && meta.Version !== 1) throw new Error(`unsupported snapshot version ${meta.Version}`);
  return meta as SnapshotMeta;
}

function newestFirst(a: SnapshotMeta, b: SnapshotMeta): number {
  return b.Term - a.Term || b.Index - a.Index || (a.ID < b.ID ? 1 : -1);
}

function checkCrc(path: string, meta: SnapshotMeta, crc: Crc64): void {
  const found = Buffer.from(crc.digest()).toString('base64');
  if (meta.CRC !== undefined && meta.CRC !== found) {
    throw new Error(`${path} is damaged: its CRC-64 is ${found}, but meta.json specifies ${meta.CRC}`);
  }
}
