/** Holds the state of an uploaded archive, which may be used only after its checksum at the end has been verified. */
import type { Disk, DiskFile } from '../../base/interfaces/index.ts';
import { CallError } from '../../base/model/index.ts';

/** The size of one write to the file and of one read from it, in bytes. */
const blockBytes = 256 * 1024;
/** The disk space that a restore leaves to the Raft log, in bytes. */
const logReserveBytes = 16 * 1024 * 1024;
const mebibyte = 1024 * 1024;

export interface SnapshotSpool {
  write(bytes: Uint8Array): Promise<void>;
  /** Streams everything that was written. It can be called repeatedly. */
  read(): AsyncIterable<Uint8Array>;
  /** Discards the data. */
  close(): Promise<void>;
}

/**
 * Opens a spool for a state of `stateBytes` in the data directory.
 * @param name A file name that no other spool in use has.
 * @throws CallError if the disk is too small for the restore.
 */
export async function openFileSpool(disk: Disk, name: string, stateBytes: number): Promise<SnapshotSpool> {
  // Raft stores its own copy as a snapshot. A leader that filled its disk would have to step down.
  const neededBytes = 2 * stateBytes + logReserveBytes;
  const freeBytes = (await disk.freeBytes?.()) ?? Infinity;
  if (neededBytes > freeBytes) {
    throw new CallError(
      `cannot restore the snapshot: it needs ${Math.ceil(neededBytes / mebibyte)} MB in the leader's data directory, ` +
        `and ${Math.floor(freeBytes / mebibyte)} MB are free`,
    );
  }
  const file = await disk.open(name, { create: true });
  try {
    // The open file stays usable, and the kernel frees its space even if this process crashes.
    await disk.remove(name);
  } catch (error) {
    await file.close();
    throw error;
  }
  return fileSpool(file);
}

function fileSpool(file: DiskFile): SnapshotSpool {
  let pending: Uint8Array[] = [];
  let pendingBytes = 0;
  let size = 0;
  const flush = async (): Promise<void> => {
    const block = Buffer.concat(pending);
    pending = [];
    pendingBytes = 0;
    await file.write(block, size);
    size += block.length;
  };
  return {
    async write(bytes) {
      pending.push(bytes);
      pendingBytes += bytes.length;
      if (pendingBytes >= blockBytes) await flush();
    },
    async *read() {
      await flush();
      for (let position = 0; position < size; position += blockBytes) {
        yield await file.read(position, Math.min(blockBytes, size - position));
      }
    },
    close: () => file.close(),
  };
}

/**
 * Opens a spool for a server without a data directory.
 * @param onGrowth is called with the size after each write, and can throw to abort.
 */
export function openMemorySpool(onGrowth: (bytes: number) => Promise<void>): SnapshotSpool {
  const chunks: Uint8Array[] = [];
  let size = 0;
  return {
    write(bytes) {
      chunks.push(bytes);
      size += bytes.length;
      return onGrowth(size);
    },
    async *read() {
      yield* chunks;
    },
    close: () => Promise.resolve(),
  };
}
