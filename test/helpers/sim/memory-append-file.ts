/** An in-memory {@link AppendFile} that can lose unsynced data, as in a machine crash. */
import type { AppendFile } from '../../../src/base/interfaces/index.ts';

export class MemoryAppendFile implements AppendFile {
  /** The current content, including unsynced data. */
  text: string;
  #synced: string;

  constructor(text = '') {
    this.text = text;
    this.#synced = text;
  }

  async read(): Promise<string> {
    return this.text;
  }

  append(text: string): void {
    this.text += text;
  }

  replace(text: string): void {
    this.text = text;
    this.#synced = text;
  }

  async sync(): Promise<void> {
    this.#synced = this.text;
  }

  async close(): Promise<void> {
    this.#synced = this.text;
  }

  /** Simulates a machine crash, which discards unsynced data. */
  crash(): void {
    this.text = this.#synced;
  }
}
