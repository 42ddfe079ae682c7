/** An in-memory {@link FileStore} for tests. It can be full, and a power cut loses whatever was not synced. */
import type { FileStore } from '../../../src/base/interfaces/index.ts';

export class MemoryFiles implements FileStore {
  readonly files = new Map<string, string>();
  /** Makes every write fail with ENOSPC. */
  isFull = false;
  /** The durable text of each file whose last change was not synced. It is undefined if the file did not exist. */
  readonly #beforeUnsynced = new Map<string, string | undefined>();

  async read(path: string): Promise<string | undefined> {
    return this.files.get(path);
  }

  async write(path: string, text: string, options = { sync: true }): Promise<void> {
    if (this.isFull) throw Object.assign(new Error('ENOSPC: no space left on device, write'), { code: 'ENOSPC' });
    this.#change(path, text, options.sync);
  }

  async remove(path: string, options = { sync: false }): Promise<void> {
    this.#change(path, undefined, options.sync);
  }

  async list(directory: string): Promise<readonly string[]> {
    const prefix = `${directory}/`;
    return [...this.files.keys()]
      .filter((path) => path.startsWith(prefix) && !path.slice(prefix.length).includes('/'))
      .map((path) => path.slice(prefix.length))
      .sort();
  }

  /** Reverts every write and removal that was not synced. */
  cutPower(): void {
    for (const [path, text] of this.#beforeUnsynced) this.#change(path, text, true);
  }

  #change(path: string, text: string | undefined, isSynced: boolean): void {
    if (isSynced) this.#beforeUnsynced.delete(path);
    else if (!this.#beforeUnsynced.has(path)) this.#beforeUnsynced.set(path, this.files.get(path));
    if (text === undefined) this.files.delete(path);
    else this.files.set(path, text);
  }
}
