/** Writes files so that a crash or a full disk leaves either the old content or the complete new content. */
import { closeSync, fsyncSync, openSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

/**
 * The error codes that are ignored when a directory is synced. They mean that the file system cannot sync directories,
 * or that the directory is writable but not readable.
 */
const cannotSyncDirectory = new Set(['EINVAL', 'ENOTSUP', 'EISDIR', 'EACCES', 'EPERM']);

/** Creates or replaces `path` atomically. The content is on disk when the function returns. */
export function writeFileDurably(path: string, content: string | Uint8Array, mode: number): void {
  const temporaryPath = `${path}.tmp${process.pid}`;
  try {
    writeFileSync(temporaryPath, content, { mode });
    renameDurably(temporaryPath, path);
  } finally {
    rmSync(temporaryPath, { force: true });
  }
}

/** Syncs the file `from`, renames it, and syncs the directory. */
export function renameDurably(from: string, to: string): void {
  sync(from);
  renameSync(from, to);
  syncDirectoryOf(to);
}

/** Creates `path`, which must not exist, and syncs it. A file that could not be written completely is deleted. */
export function createFileDurably(path: string, content: string | Uint8Array, mode: number): void {
  const descriptor = openSync(path, 'wx', mode);
  try {
    writeFileSync(descriptor, content);
    fsyncSync(descriptor);
  } catch (error) {
    rmSync(path, { force: true });
    throw error;
  } finally {
    closeSync(descriptor);
  }
  syncDirectoryOf(path);
}

function syncDirectoryOf(path: string): void {
  try {
    sync(dirname(path));
  } catch (error) {
    if (!cannotSyncDirectory.has((error as NodeJS.ErrnoException).code ?? '')) throw error;
  }
}

function sync(path: string): void {
  const descriptor = openSync(path, 'r');
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}
