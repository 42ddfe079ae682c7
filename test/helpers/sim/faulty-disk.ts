/**
 * A simulated disk that guarantees only synced data. After a crash, any subset of the sectors of unsynced writes may
 * survive, and unsynced directory changes may be lost. Writes and syncs take virtual time, so a crash can happen
 * between any two steps. The disk can also be full, hung, failing or missing for a while.
 */
import { dirname } from 'node:path/posix';
import type { Clock, Disk, DiskFile } from '../../../src/base/interfaces/index.ts';
import { sleep } from '../../../src/base/interfaces/index.ts';
import type { SeededRandom } from './seeded-random.ts';

/** The unit that a disk writes atomically. */
const sectorBytes = 512;

/** The fraction of syncs that fail on a failing disk. */
const syncFailureRate = 0.7;

/**
 * - `full`: no file can grow, and a write stops at the end of the file.
 * - `hung`: writes and syncs do not complete.
 * - `failing`: syncs fail. As on Linux, the unsynced data stays readable, but no later sync writes it.
 * - `missing`: the directory has been moved, so paths fail while open files keep working.
 */
export const diskFaults = ['full', 'hung', 'failing', 'missing'] as const;
export type DiskFault = (typeof diskFaults)[number];

interface Change {
  readonly position: number;
  /** The bytes to write, or undefined to truncate the file at `position`. */
  readonly bytes: Uint8Array | undefined;
}

class Content {
  static #count = 0n;
  readonly inode = ++Content.#count;
  durable: Buffer = Buffer.alloc(0);
  current: Buffer = Buffer.alloc(0);
  pending: Change[] = [];

  apply(change: Change): void {
    this.current = changed(this.current, change);
    this.pending.push(change);
  }

  sync(): void {
    for (const change of this.pending) this.durable = changed(this.durable, change);
    this.pending = [];
  }
}

type Entry = Content | 'directory';

type NameChange =
  | { readonly kind: 'set'; readonly path: string; readonly entry: Entry }
  | { readonly kind: 'rename'; readonly from: string; readonly to: string }
  | { readonly kind: 'remove'; readonly path: string };

export interface FaultyDiskOptions {
  readonly clock: Clock;
  readonly random: SeededRandom;
  /** The maximum latency of a write or sync, in ms. 0 disables the latency. */
  readonly latencyMs?: number;
}

export class FaultyDisk {
  readonly #clock: Clock;
  readonly #random: SeededRandom;
  readonly #latencyMs: number;
  #names = new Map<string, Entry>();
  #durableNames = new Map<string, Entry>();
  #pendingNames: NameChange[] = [];
  /** The paths that another program has removed. Any other directory exists implicitly. */
  #removedPaths: readonly string[] = [];
  #mounts = 0;
  #fault: DiskFault | undefined;
  #hungSteps: (() => void)[] = [];

  constructor(options: FaultyDiskOptions) {
    this.#clock = options.clock;
    this.#random = options.random;
    this.#latencyMs = options.latencyMs ?? 0;
  }

  get fault(): DiskFault | undefined {
    return this.#fault;
  }

  set fault(fault: DiskFault | undefined) {
    this.#fault = fault;
    if (fault !== 'hung') for (const resume of this.#hungSteps.splice(0)) resume();
  }

  /** Returns the disk for one process. After a crash its operations never settle, because that process is dead. */
  mount(): Disk {
    const mount = ++this.#mounts;
    const step = async (slow: boolean): Promise<void> => {
      if (slow && this.#latencyMs > 0) await sleep(this.#clock, this.#random.next() * this.#latencyMs);
      if (slow && this.#fault === 'hung') await new Promise<void>((resolve) => this.#hungSteps.push(resolve));
      if (mount !== this.#mounts) await new Promise<never>(() => {});
    };
    const pathStep = async (slow: boolean): Promise<void> => {
      await step(slow);
      if (this.#fault === 'missing') throw systemError('ENOENT', 'no such file or directory');
    };
    return {
      open: async (path, { create, durable = false }) => {
        await pathStep(false);
        let content = this.#names.get(path);
        if (content === undefined) {
          if (!create || this.#isRemoved(dirname(path))) throw systemError('ENOENT', `no such file, open '${path}'`);
          content = new Content();
          this.#change({ kind: 'set', path, entry: content });
        }
        if (content === 'directory') throw new Error(`EISDIR: '${path}' is a directory`);
        return this.#file(content, durable, step);
      },
      list: async (directory) => {
        await pathStep(false);
        const prefix = `${directory}/`;
        const inside = [...this.#names.keys()].filter((path) => path.startsWith(prefix));
        return [...new Set(inside.map((path) => path.slice(prefix.length).split('/')[0]!))].sort();
      },
      makeDirectory: async (path, options) => {
        await pathStep(false);
        if (options?.parents === false && this.#isRemoved(dirname(path)))
          throw systemError('ENOENT', `no such directory, mkdir '${path}'`);
        this.#removedPaths = this.#removedPaths.filter((removed) => !isWithin(path, removed));
        if (!this.#names.has(path)) this.#change({ kind: 'set', path, entry: 'directory' });
      },
      rename: async (from, to) => {
        await pathStep(false);
        this.#change({ kind: 'rename', from, to });
      },
      remove: async (path) => {
        await pathStep(false);
        this.#change({ kind: 'remove', path });
      },
      syncDirectory: async (path) => {
        await pathStep(true);
        if (this.#isRemoved(path)) throw systemError('ENOENT', `no such file or directory, open '${path}'`);
        if (this.#syncFails()) throw systemError('EIO', 'i/o error, fsync');
        // Syncing one directory makes the pending changes of all directories durable. Real file systems behave this
        // way, because all directories share one journal.
        this.#syncNames();
      },
    };
  }

  /** Simulates a power failure. Existing mounts stop working, so the caller must mount the disk again. */
  crash(): void {
    this.#mounts++;
    const kept = this.#random.integer(this.#pendingNames.length + 1);
    for (const change of this.#pendingNames.slice(0, kept)) applyName(this.#durableNames, change);
    this.#pendingNames = [];
    const contents = new Set([...this.#names.values(), ...this.#durableNames.values()]);
    for (const content of contents) {
      if (content === 'directory') continue;
      this.#tear(content);
      content.current = Buffer.from(content.durable);
    }
    this.#names = new Map(this.#durableNames);
  }

  /** Simulates the end of the process. Unsynced data stays in the kernel's cache until a later `crash`. */
  unmount(): void {
    this.#mounts++;
  }

  /** Flips one bit of a file, as failing hardware does. */
  flipBit(path: string, offset: number, bit: number): void {
    const content = this.#contentAt(path);
    for (const bytes of [content.current, content.durable]) {
      if (offset < bytes.length) bytes[offset] = bytes[offset]! ^ (1 << bit);
    }
  }

  /** Returns a copy of a file's bytes. */
  readFile(path: string): Buffer {
    return Buffer.from(this.#contentAt(path).current);
  }

  /** Durably replaces the bytes of a file, or creates it, as another program does. Open files see the new bytes. */
  writeFile(path: string, bytes: Uint8Array): void {
    if (!this.#names.has(path)) this.#changeDurably({ kind: 'set', path, entry: new Content() });
    const content = this.#contentAt(path);
    content.current = Buffer.from(bytes);
    content.durable = Buffer.from(bytes);
    content.pending = [];
  }

  /** Durably puts a new file at a path and creates its directories, as `tar` does. Open files keep the former one. */
  replaceFile(path: string, bytes: Uint8Array): void {
    this.remove(path);
    for (let parent = dirname(path); parent !== '.'; parent = dirname(parent)) {
      this.#changeDurably({ kind: 'set', path: parent, entry: 'directory' });
    }
    this.writeFile(path, bytes);
  }

  /** Durably removes a file or a directory, as another program does. */
  remove(path: string): void {
    this.#removedPaths = [...this.#removedPaths, path];
    this.#changeDurably({ kind: 'remove', path });
  }

  /** Paths of all files, sorted. */
  files(): readonly string[] {
    return [...this.#names]
      .filter(([, entry]) => entry !== 'directory')
      .map(([path]) => path)
      .sort();
  }

  #isRemoved(directory: string): boolean {
    return !this.#names.has(directory) && this.#removedPaths.some((removed) => isWithin(directory, removed));
  }

  #contentAt(path: string): Content {
    const content = this.#names.get(path);
    if (content === undefined || content === 'directory') throw new Error(`no file ${path}`);
    return content;
  }

  #changeDurably(change: NameChange): void {
    this.#change(change);
    this.#syncNames();
  }

  #syncNames(): void {
    for (const change of this.#pendingNames) applyName(this.#durableNames, change);
    this.#pendingNames = [];
  }

  #change(change: NameChange): void {
    applyName(this.#names, change);
    this.#pendingNames.push(change);
  }

  /** Simulates torn writes: only a random subset of the sectors of the unsynced writes becomes durable. */
  #tear(content: Content): void {
    const keep = this.#random.next();
    for (const change of content.pending) {
      if (change.bytes === undefined) {
        if (this.#random.next() < keep) content.durable = changed(content.durable, change);
        continue;
      }
      for (let at = 0; at < change.bytes.length;) {
        const position = change.position + at;
        const end = Math.min(change.bytes.length, at + sectorBytes - (position % sectorBytes));
        if (this.#random.next() < keep) {
          content.durable = changed(content.durable, { position, bytes: change.bytes.subarray(at, end) });
        }
        at = end;
      }
    }
    content.pending = [];
  }

  #syncFails(): boolean {
    return this.#fault === 'failing' && this.#random.next() < syncFailureRate;
  }

  #sync(content: Content): void {
    if (this.#syncFails()) {
      this.#tear(content);
      throw systemError('EIO', 'i/o error, fsync');
    }
    content.sync();
  }

  #file(content: Content, durable: boolean, step: (slow: boolean) => Promise<void>): DiskFile {
    return {
      size: async () => content.current.length,
      inode: async () => content.inode,
      read: async (position, length) => {
        await step(false);
        return Buffer.from(content.current.subarray(position, position + length));
      },
      write: async (bytes, position) => {
        await step(false);
        const room = this.#fault === 'full' ? Math.max(0, content.current.length - position) : bytes.length;
        if (room > 0) content.apply({ position, bytes: Buffer.from(bytes.subarray(0, room)) });
        if (room < bytes.length) throw systemError('ENOSPC', 'no space left on device, write');
        await step(durable);
        if (!durable) return;
        this.#sync(content);
        // Like the real disk, a durable write reports that its file has been deleted.
        if (this.#removedPaths.length > 0 && ![...this.#names.values()].includes(content)) {
          throw systemError('ENOENT', 'the file has been deleted, write');
        }
      },
      truncate: async (length) => {
        await step(false);
        content.apply({ position: length, bytes: undefined });
      },
      sync: async () => {
        await step(true);
        this.#sync(content);
      },
      close: () => step(false),
    };
  }
}

function isWithin(path: string, directory: string): boolean {
  return path === directory || path.startsWith(`${directory}/`);
}

function systemError(code: string, text: string): Error {
  return Object.assign(new Error(`${code}: ${text}`), { code });
}

/** Applies a change, in place unless the file grows. */
function changed(bytes: Buffer, { position, bytes: written }: Change): Buffer {
  if (written === undefined) {
    return position <= bytes.length ? bytes.subarray(0, position) : Buffer.concat([bytes], position);
  }
  const end = position + written.length;
  const result = end <= bytes.length ? bytes : Buffer.alloc(end);
  if (result !== bytes) result.set(bytes);
  result.set(written, position);
  return result;
}

function applyName(names: Map<string, Entry>, change: NameChange): void {
  switch (change.kind) {
    case 'set':
      names.set(change.path, change.entry);
      break;
    case 'remove':
      for (const path of names.keys()) {
        if (isWithin(path, change.path)) names.delete(path);
      }
      break;
    case 'rename':
      for (const [path, entry] of [...names]) {
        if (!isWithin(path, change.from)) continue;
        names.delete(path);
        names.set(change.to + path.slice(change.from.length), entry);
      }
      break;
  }
}
