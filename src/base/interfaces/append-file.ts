/** An append-only text file that is occasionally rewritten, such as a journal that is read after a restart. */
export interface AppendFile {
  /** Returns the whole text, or "" if the file does not exist. Call it before the first write. */
  read(): Promise<string>;
  /** Queues text to append and returns immediately. Queued writes happen in order. */
  append(text: string): void;
  /** Queues an atomic replacement of the file. A crash leaves either the old or the new content. */
  replace(text: string): void;
  /**
   * Waits until everything queued is on the disk.
   * @throws the system's error, if a write has failed since the last call.
   */
  sync(): Promise<void>;
  /** Calls {@link sync} and closes the file. No further calls are allowed. */
  close(): Promise<void>;
}
