/**
 * Reads and writes tar archives in the POSIX.1-1988 (ustar) format. Each file is a 512-byte header followed by its
 * content, padded to a whole block. Two empty blocks end the archive. Only regular files with short names are
 * supported, which is enough for snapshots and debug archives. The reader accepts chunks of any size and buffers at
 * most one block.
 *
 * The packages `tar-stream` and `modern-tar` are not used, because they depend on streams, whose scheduling the test
 * simulator cannot control.
 */

const blockBytes = 512;
/** The offset and length of each header field. */
const fields = {
  name: [0, 100],
  mode: [100, 8],
  uid: [108, 8],
  gid: [116, 8],
  size: [124, 12],
  mtime: [136, 12],
  checksum: [148, 8],
  type: [156, 1],
  magic: [257, 8],
} as const;
/** The values of the header's type field that mean a regular file: the character `0`, or NUL in old archives. */
const regularTypes = new Set([0x30, 0]);

export class TarError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'TarError';
  }
}

export interface TarFile {
  readonly name: string;
  readonly content: Uint8Array;
  /** The file permissions. The default is 0o600. */
  readonly mode?: number;
  /** The modification time, in Unix seconds. */
  readonly mtime: number;
}

/** Builds an archive of `files`. @throws TarError if a name is longer than 100 bytes. */
export function writeTar(files: readonly TarFile[]): Buffer {
  const blocks: Uint8Array[] = [];
  for (const file of files) {
    const { length } = file.content;
    blocks.push(tarHeader({ ...file, bytes: length }), file.content, tarPadding(length));
  }
  return Buffer.concat([...blocks, tarEnd()]);
}

/** Returns the padding for the last block of a file with the given size. */
export function tarPadding(bytes: number): Uint8Array {
  return Buffer.alloc((blockBytes - (bytes % blockBytes)) % blockBytes);
}

/** Returns the end-of-archive marker. */
export function tarEnd(): Uint8Array {
  return Buffer.alloc(2 * blockBytes);
}

/** Returns the header block of a file, for archives that are written incrementally. */
export function tarHeader({
  name,
  bytes,
  mode = 0o600,
  mtime,
}: Omit<TarFile, 'content'> & { readonly bytes: number }): Uint8Array {
  const block = Buffer.alloc(blockBytes);
  if (Buffer.byteLength(name) > fields.name[1]) throw new TarError(`name too long for a tar archive: ${name}`);
  const text = ([offset]: readonly [number, number], value: string): void => void block.write(value, offset, 'utf8');
  const octal = (field: readonly [number, number], value: number): void =>
    text(field, value.toString(8).padStart(field[1] - 1, '0'));
  text(fields.name, name);
  octal(fields.mode, mode);
  octal(fields.uid, 0);
  octal(fields.gid, 0);
  octal(fields.size, bytes);
  octal(fields.mtime, mtime);
  text(fields.type, '0');
  text(fields.magic, 'ustar\u000000');
  text(fields.checksum, `${checksum(block).toString(8).padStart(6, '0')}\u0000 `);
  return block;
}

/** Sums the header's bytes, counting the checksum field as spaces. */
function checksum(block: Uint8Array): number {
  const [offset, length] = fields.checksum;
  let sum = 0;
  for (const [index, byte] of block.entries()) sum += index >= offset && index < offset + length ? 0x20 : byte;
  return sum;
}

export interface TarEvents {
  /** Called at the start of each file. Throwing stops the reader. */
  onFile(name: string, bytes: number): void;
  /** Called with the next chunk of the file. The handler must copy any bytes that it keeps. */
  onData(chunk: Uint8Array): void;
}

/** Reads an archive incrementally. */
export class TarReader {
  readonly #events: TarEvents;
  /** The partially received header. */
  readonly #block = Buffer.alloc(blockBytes);
  #filled = 0;
  /** The remaining content and padding bytes of the current file. */
  #content = 0;
  #padding = 0;
  #ended = false;

  constructor(events: TarEvents) {
    this.#events = events;
  }

  /** @throws TarError, or any error that a handler throws. */
  push(bytes: Uint8Array): void {
    let at = 0;
    while (at < bytes.length && !this.#ended) {
      const left = bytes.length - at;
      if (this.#content > 0) {
        const take = Math.min(this.#content, left);
        this.#events.onData(bytes.subarray(at, at + take));
        this.#content -= take;
        at += take;
      } else if (this.#padding > 0) {
        const take = Math.min(this.#padding, left);
        this.#padding -= take;
        at += take;
      } else {
        const take = Math.min(blockBytes - this.#filled, left);
        this.#block.set(bytes.subarray(at, at + take), this.#filled);
        this.#filled += take;
        at += take;
        if (this.#filled === blockBytes) this.#begin();
      }
    }
  }

  /** Signals the end of the input. @throws TarError if the archive is truncated. */
  end(): void {
    if (this.#filled > 0 || this.#content > 0) throw new TarError('unexpected EOF');
  }

  #begin(): void {
    const block = this.#block;
    this.#filled = 0;
    if (block.every((byte) => byte === 0)) {
      this.#ended = true;
      return;
    }
    const text = ([offset, length]: readonly [number, number]): string =>
      /^[^\0]*/.exec(block.toString('utf8', offset, offset + length))![0].trim();
    const size = Number.parseInt(text(fields.size), 8);
    if (Number.parseInt(text(fields.checksum), 8) !== checksum(block) || !Number.isSafeInteger(size)) {
      throw new TarError('archive/tar: invalid tar header');
    }
    const name = text(fields.name);
    if (!regularTypes.has(block[fields.type[0]]!)) throw new TarError(`"${name}" is not a regular file`);
    this.#content = size;
    this.#padding = (blockBytes - (size % blockBytes)) % blockBytes;
    this.#events.onFile(name, size);
  }
}
