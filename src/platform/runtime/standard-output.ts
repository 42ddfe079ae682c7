/**
 * Standard output and standard error. Node's streams for them load its network modules, a tenth of what a quick command
 * costs. So the first bytes, which any new pipe takes without a wait, go to the descriptor at once; the stream comes for
 * what is more, for a terminal, and when something goes wrong, because it is the one to tell of it.
 */
import { fstatSync, statSync, writeSync } from 'node:fs';

/** What a pipe holds at least (POSIX and Linux: a page), bytes. */
const pipeBytesMin = 4_096;

export class StandardOutput {
  readonly descriptor: number;
  readonly #openStream: () => NodeJS.WriteStream;
  #directBytes = pipeBytesMin;
  #stream: NodeJS.WriteStream | undefined;

  /** @param openStream gives Node's stream for the descriptor; called once. */
  constructor(descriptor: number, openStream: () => NodeJS.WriteStream) {
    this.descriptor = descriptor;
    this.#openStream = openStream;
    const device = fstatSync(descriptor);
    // Only the stream can tell a terminal from other devices; `> /dev/null` is how probes are written.
    if (device.isCharacterDevice() && device.rdev !== statSync('/dev/null', { throwIfNoEntry: false })?.rdev) {
      this.#stream = openStream();
    }
  }

  get isTTY(): boolean {
    return this.#stream?.isTTY ?? false;
  }

  write(data: string | Uint8Array): boolean {
    const bytes = typeof data === 'string' ? Buffer.from(data) : data;
    const written = this.#stream === undefined ? this.#writeAtOnce(bytes) : 0;
    if (written === bytes.length) return true;
    this.#stream ??= this.#openStream();
    return this.#stream.write(bytes.subarray(written));
  }

  /** Resolves when the reader has got everything, or the system in its place. */
  async flushed(): Promise<void> {
    const stream = this.#stream;
    if (stream !== undefined) await new Promise((resolve) => stream.write('', resolve));
  }

  /** @returns how many bytes have gone. */
  #writeAtOnce(bytes: Uint8Array): number {
    if (bytes.length > this.#directBytes) return 0;
    this.#directBytes -= bytes.length;
    try {
      return writeSync(this.descriptor, bytes);
    } catch {
      return 0;
    }
  }
}
