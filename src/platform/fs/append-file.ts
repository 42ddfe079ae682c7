/**
 * Implements {@link AppendFile} on disk. Operations run one at a time. Queued appends are merged into one write, and a
 * replacement discards the appends that were queued before it.
 */
import { type FileHandle, open, readFile, rename } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { AppendFile } from '../../base/interfaces/index.ts';
import { onDisk } from './disk-threads.ts';
import { createDirectories, syncDirectory } from './disk.ts';

/** The directory is private to the agent. The file is world-readable, as in Consul. */
const fileMode = 0o644;

/** @param path absolute, or relative to the working directory. The first write creates its directory. */
export function openAppendFile(path: string): AppendFile {
  return new DiskAppendFile(path);
}

class DiskAppendFile implements AppendFile {
  readonly #path: string;
  #handle: FileHandle | undefined;
  #replacement: string | undefined;
  #appended = '';
  /** The latest run of the write loop, which may have finished. */
  #writeLoop: Promise<void> | undefined;
  #isWriting = false;
  #failure: unknown;

  constructor(path: string) {
    this.#path = path;
  }

  async read(): Promise<string> {
    try {
      return await readFile(this.#path, 'utf8');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return '';
      throw error;
    }
  }

  append(text: string): void {
    this.#appended += text;
    this.#startWriting();
  }

  replace(text: string): void {
    this.#replacement = text;
    this.#appended = '';
    this.#startWriting();
  }

  async sync(): Promise<void> {
    await this.#writeLoop;
    const failure = this.#failure;
    this.#failure = undefined;
    if (failure !== undefined) throw failure as Error;
    await onDisk(async () => await this.#handle?.datasync());
  }

  async close(): Promise<void> {
    try {
      await this.sync();
    } finally {
      const handle = this.#handle;
      this.#handle = undefined;
      await handle?.close();
    }
  }

  #startWriting(): void {
    if (!this.#isWriting) this.#writeLoop = this.#writeQueued();
  }

  async #writeQueued(): Promise<void> {
    this.#isWriting = true;
    while (this.#replacement !== undefined || this.#appended !== '') {
      const replacement = this.#replacement;
      const appended = this.#appended;
      this.#replacement = undefined;
      this.#appended = '';
      try {
        if (replacement !== undefined) await onDisk(() => this.#rewrite(replacement));
        if (appended !== '') await onDisk(async () => await (await this.#opened()).appendFile(appended));
      } catch (error) {
        this.#failure = error;
      }
    }
    // No `await` may separate the loop's last check of the queue from this line. An append in between would see the
    // flag still set and would not start a new write loop.
    this.#isWriting = false;
  }

  async #rewrite(text: string): Promise<void> {
    await createDirectories(dirname(this.#path));
    const temporary = `${this.#path}.compact`;
    const file = await open(temporary, 'w', fileMode);
    try {
      await file.writeFile(text);
      await file.sync();
    } finally {
      await file.close();
    }
    await this.#handle?.close();
    this.#handle = undefined;
    await rename(temporary, this.#path);
    await syncDirectory(dirname(this.#path));
  }

  async #opened(): Promise<FileHandle> {
    if (this.#handle === undefined) {
      await createDirectories(dirname(this.#path));
      this.#handle = await open(this.#path, 'a', fileMode);
      await syncDirectory(dirname(this.#path));
    }
    return this.#handle;
  }
}
