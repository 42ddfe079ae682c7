/**
 * The disk operations that logs and snapshots need, with explicit crash semantics. After a crash, unsynced data may be
 * complete, partial or missing. Paths are relative to one directory and use `/` as the separator.
 */

export interface DiskFile {
  /** Bytes in the file. */
  size(): Promise<number>;
  /** The inode number. A later file can reuse it, and some file systems change it while the file is closed. */
  inode(): Promise<bigint>;
  /** At most `length` bytes from `position`; fewer at the end of the file. */
  read(position: number, length: number): Promise<Uint8Array>;
  /**
   * Writes all of `bytes`. If the file was opened with `durable`, the bytes are on the disk when the promise resolves.
   */
  write(bytes: Uint8Array, position: number): Promise<void>;
  /** Truncates the file. The change is durable after `sync`. */
  truncate(length: number): Promise<void>;
  /** Everything written so far, and the length, is on the disk when this resolves. */
  sync(): Promise<void>;
  close(): Promise<void>;
}

export interface Disk {
  /**
   * Opens a file for reading and writing.
   * @param options.create creates a missing file. Its directory entry is durable after `syncDirectory`.
   * @param options.durable syncs every write, which takes one system call instead of two.
   * @throws Error with code ENOENT if the file is missing and `create` is false.
   */
  open(path: string, options: { readonly create: boolean; readonly durable?: boolean }): Promise<DiskFile>;
  /** Returns the sorted names in a directory, or an empty list if it does not exist. */
  list(directory: string): Promise<readonly string[]>;
  /**
   * Creates a directory and its parents durably. An existing directory is not an error.
   * @param options.parents If it is false, the parent must exist and the directory must not. The new entry is
   * then durable only after `syncDirectory` of the parent.
   */
  makeDirectory(path: string, options?: { readonly parents: boolean }): Promise<void>;
  /** Atomically renames a file or directory, replacing any file. It is durable after `syncDirectory` of the parent. */
  rename(from: string, to: string): Promise<void>;
  /** Removes a file, or a directory recursively. A missing path is not an error. */
  remove(path: string): Promise<void>;
  /** Makes all earlier creations, renames and removals in the directory durable. */
  syncDirectory(path: string): Promise<void>;
  /** Returns the space that this process can still use, or undefined if the file system does not report it. */
  freeBytes?(): Promise<number | undefined>;
}
