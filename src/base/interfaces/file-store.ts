/**
 * Stores the agent's own files (registrations, node ID, TTL states). Paths are relative to the data directory and use
 * `/` as the separator.
 */
export interface FileStore {
  /**
   * Returns the file's text, or undefined when there is none. A file that is not UTF-8 is an error, because an operator
   * has edited it or it is damaged. With `lenient`, invalid bytes become U+FFFD instead.
   */
  read(path: string, options?: { readonly lenient: boolean }): Promise<string | undefined>;
  /**
   * Replaces the file atomically, so a crash or failure leaves either the old or the new text. With `sync`, the new
   * text is durable when the promise resolves. Parent directories are created with mode 0700, and the file has mode
   * 0600.
   */
  write(path: string, text: string, options: FileWriteOptions): Promise<void>;
  /** Removes the file. A missing file is not an error. With `sync`, the removal survives a power failure. */
  remove(path: string, options?: { readonly sync: boolean }): Promise<void>;
  /** Returns the sorted file names in a directory, or an empty list if it does not exist. */
  list(directory: string): Promise<readonly string[]>;
}

export interface FileWriteOptions {
  readonly sync: boolean;
  /** Lets a small write without `sync` reuse the file, which is cheaper. The file must have the size of the new text. */
  readonly mayOverwrite?: boolean;
  /** Called when the disk has completed a part of the write, whose next part may wait in a queue again. */
  readonly onProgress?: () => void;
}
