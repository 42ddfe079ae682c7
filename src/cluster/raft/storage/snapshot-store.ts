/**
 * Stores each snapshot in a directory with `meta.json` and `state.bin`, as hashicorp/raft does. The directory has a
 * `.tmp` suffix until all data is durable, so every visible snapshot is complete. Both files are verified whenever
 * they are read.
 */
import type { Clock, Disk } from '../../../base/interfaces/index.ts';
import { Crc64 } from '../../../base/lib/index.ts';
import { type Configuration, encodePeers } from '../configuration.ts';
import { comparePositions, type LogPosition } from '../log-entry.ts';
import { diskFailureOf } from './disk-error-retry.ts';
import { recreateFolder } from './recreate-folder.ts';
import {
  changeAtOnce,
  type ScheduleChange,
  type SnapshotMeta,
  type SnapshotPoint,
  type SnapshotSink,
  type SnapshotStore,
} from './store-interfaces.ts';
import { withFile } from './with-file.ts';

/** The newest snapshot and one fallback are kept. */
const keptDefault = 2;

const temporarySuffix = '.tmp';
const metaFile = 'meta.json';
const stateFile = 'state.bin';
const snapshotVersion = 1;
/** The name of a snapshot's directory: `<term>-<index>-<unix ms>`. */
const namePattern = /^(\d+)-(\d+)-[\d.]+$/;

/** The chunk size for reading and sending state. */
const chunkBytes = 256 * 1024;

/** State is buffered up to this size before it is written. */
const writeBytes = 1024 * 1024;

/** The maximum size of `meta.json`, in bytes. It limits how much of a corrupt file is read. */
const metaBytesMax = 1024 * 1024;

/** The fields that a snapshot's directory name repeats. */
type SnapshotName = Pick<SnapshotMeta, 'ID' | 'Index' | 'Term'>;

/** `meta.json` on the disk. `MetaCRC` is the CRC-64 of the other fields. Versions up to 0.7.0 omit and ignore it. */
type StoredMeta = SnapshotMeta & { readonly MetaCRC?: string };

export interface DirectorySnapshotStoreOptions {
  readonly disk: Disk;
  readonly directory: string;
  readonly clock: Clock;
  /** The number of snapshots to keep. */
  readonly kept?: number;
  readonly schedule?: ScheduleChange;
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
    const { disk, directory, schedule = changeAtOnce } = options;
    await disk.makeDirectory(directory);
    for (const name of await disk.list(directory)) {
      if (name.endsWith(temporarySuffix)) await schedule(() => disk.remove(`${directory}/${name}`));
    }
    return new DirectorySnapshotStore(options);
  }

  async create(point: SnapshotPoint): Promise<SnapshotSink> {
    const id = `${point.term}-${point.index}-${this.#clock.wallMs()}`;
    const temporary = `${this.#directory}/${id}${temporarySuffix}`;
    await this.#disk.remove(temporary);
    // This call must fail if the data volume is unmounted, so it does not create parent directories. Otherwise the
    // snapshot would go to another disk. The log on the volume would then be compacted without a snapshot next to it.
    const makeTemporary = (): Promise<void> => this.#disk.makeDirectory(temporary, { parents: false });
    await makeTemporary().catch(async (error: unknown) => {
      if (diskFailureOf(error)?.code !== 'ENOENT') throw error;
      await recreateFolder(this.#disk, this.#directory);
      await makeTemporary();
    });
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
      const meta = { ...snapshotMeta(id, point, written), CRC: digestOf(crc) };
      await this.#writeMeta(temporary, meta);
      await this.#disk.syncDirectory(temporary);
      return meta;
    };
    let finished: Promise<SnapshotMeta> | undefined;
    let isListed = false;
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
        isListed = true;
        await this.#disk.syncDirectory(this.#directory);
        await this.#removeOld();
        return meta;
      },
      abort: async () => {
        await file.close();
        if (isListed) {
          // The directory is renamed first, because a crash during its removal would leave a damaged snapshot.
          await this.#disk.rename(`${this.#directory}/${id}`, temporary);
          isListed = false;
          await this.#disk.syncDirectory(this.#directory);
        }
        await this.#disk.remove(temporary);
      },
    };
  }

  async list(): Promise<readonly SnapshotMeta[]> {
    const intact: SnapshotMeta[] = [];
    for (const name of await this.#listNames()) {
      const meta = await this.#readMeta(name).catch(() => undefined);
      if (meta !== undefined) intact.push(meta);
    }
    return intact;
  }

  async positions(): Promise<readonly LogPosition[]> {
    return (await this.#listNames()).map(({ Index, Term }) => ({ index: Index, term: Term }));
  }

  async covers(position: LogPosition): Promise<boolean> {
    for (const name of await this.#listNames()) {
      if (comparePositions({ index: name.Index, term: name.Term }, position) < 0) break;
      if (await this.#hasFiles(name)) return true;
    }
    return false;
  }

  async *read(meta: SnapshotMeta): AsyncGenerator<Uint8Array> {
    const path = `${this.#directory}/${meta.ID}/${stateFile}`;
    const wrongSize = (): Error =>
      new Error(`${path} is damaged: its size differs from the ${meta.Size} bytes in meta.json`);
    const file = await this.#disk.open(path, { create: false });
    try {
      if ((await file.size()) !== meta.Size) throw wrongSize();
      const crc = new Crc64();
      for (let position = 0; position < meta.Size;) {
        const chunk = await file.read(position, Math.min(chunkBytes, meta.Size - position));
        if (chunk.length === 0) throw wrongSize();
        crc.update(chunk);
        position += chunk.length;
        // The checksum is verified before the last chunk is yielded, so no reader gets the whole of a damaged state.
        if (position === meta.Size) checkCrc(path, meta, crc);
        yield chunk;
      }
      if (meta.Size === 0) checkCrc(path, meta, crc);
    } finally {
      await file.close();
    }
  }

  /** Returns the names of the complete snapshots, newest first. */
  async #listNames(): Promise<readonly SnapshotName[]> {
    const names: SnapshotName[] = [];
    for (const ID of await this.#disk.list(this.#directory)) {
      const match = namePattern.exec(ID);
      if (match !== null) names.push({ ID, Term: Number(match[1]), Index: Number(match[2]) });
    }
    return names.sort(newestFirst);
  }

  async #hasFiles(name: SnapshotName): Promise<boolean> {
    try {
      const { Size } = await this.#readMeta(name);
      return (await withFile(this.#disk, `${this.#directory}/${name.ID}/${stateFile}`, (file) => file.size())) === Size;
    } catch (error) {
      const failure = diskFailureOf(error);
      if (failure !== undefined && failure.code !== 'ENOENT') throw error;
      return false;
    }
  }

  async #writeMeta(directory: string, meta: SnapshotMeta): Promise<void> {
    const file = await this.#disk.open(`${directory}/${metaFile}`, { create: true });
    try {
      const stored: StoredMeta = { ...meta, MetaCRC: checksumMeta(meta) };
      await file.write(Buffer.from(`${JSON.stringify(stored)}\n`), 0);
      await file.sync();
    } finally {
      await file.close();
    }
  }

  /** @throws Error if the file is unreadable or damaged. */
  async #readMeta(name: SnapshotName): Promise<SnapshotMeta> {
    const file = await this.#disk.open(`${this.#directory}/${name.ID}/${metaFile}`, { create: false });
    try {
      const text = Buffer.from(await file.read(0, metaBytesMax)).toString('utf8');
      return verifyMeta(parseSnapshotMeta(text), name);
    } finally {
      await file.close();
    }
  }

  /** Removes the snapshots before the kept ones. A snapshot with damaged metadata does not count as kept. */
  async #removeOld(): Promise<void> {
    const oldestKept = (await this.list())[this.#kept - 1];
    if (oldestKept === undefined) return;
    const names = await this.#listNames();
    const older = names.filter((name) => name.ID !== oldestKept.ID && newestFirst(oldestKept, name) < 0);
    for (const { ID } of older) await this.#disk.remove(`${this.#directory}/${ID}`);
  }
}

/** Builds the `meta.json` of a snapshot without the CRC, as used in an archive. */
export function snapshotMeta(id: string, point: SnapshotPoint, size: number): SnapshotMeta {
  return {
    Version: snapshotVersion,
    ID: id,
    Index: point.index,
    Term: point.term,
    Peers: peersOf(point.configuration),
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

/**
 * Returns the metadata without its own checksum.
 * @throws Error if it is damaged.
 */
function verifyMeta(stored: StoredMeta, name: SnapshotName): SnapshotMeta {
  const { MetaCRC, ...meta } = stored;
  if (MetaCRC !== undefined && MetaCRC !== checksumMeta(meta)) throw new Error('its checksum does not match');
  // A file without that checksum is verified as far as its fields repeat each other and the directory's name.
  if (meta.ID !== name.ID || meta.Index !== name.Index || meta.Term !== name.Term) {
    throw new Error('its ID, Index or Term differs from the name of its directory');
  }
  if (meta.Version !== snapshotVersion || typeof meta.CRC !== 'string')
    throw new Error('its Version or CRC is invalid');
  const hasValidServers = meta.Configuration.Servers.every(
    ({ Suffrage, ID, Address }) =>
      typeof Suffrage === 'number' && typeof ID === 'string' && typeof Address === 'string',
  );
  if (!hasValidServers) throw new Error('its list of servers is invalid');
  // Releases up to 0.7.0 used a list of servers that was edited by hand, so `Peers` may be outdated.
  return { ...meta, Peers: peersOf(meta.Configuration) };
}

function peersOf(configuration: Configuration): string {
  return Buffer.from(encodePeers(configuration)).toString('base64');
}

function checksumMeta(meta: SnapshotMeta): string {
  const crc = new Crc64();
  crc.update(Buffer.from(JSON.stringify(meta)));
  return digestOf(crc);
}

function digestOf(crc: Crc64): string {
  return Buffer.from(crc.digest()).toString('base64');
}

function newestFirst(a: SnapshotName, b: SnapshotName): number {
  return b.Term - a.Term || b.Index - a.Index || (a.ID < b.ID ? 1 : -1);
}

function checkCrc(path: string, meta: SnapshotMeta, crc: Crc64): void {
  const found = digestOf(crc);
  if (meta.CRC !== found) {
    throw new Error(`${path} is damaged: its CRC-64 is ${found}, but meta.json specifies ${meta.CRC}`);
  }
}
