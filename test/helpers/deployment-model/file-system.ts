/** The files of one machine. A parent directory exists as long as it has an entry. */
import { createHash } from 'node:crypto';
import { posix } from 'node:path';

type Entry =
  | { readonly type: 'file'; readonly content: string }
  | { readonly type: 'directory' }
  | { readonly type: 'link'; readonly target: string };

/** The contents of files by their paths within a directory. A single file has the empty path. */
export type Files = ReadonlyMap<string, string>;

export const isWithin = (directory: string, path: string): boolean =>
  path === directory || path.startsWith(`${directory}/`);

export const digestOf = (value: unknown): string => createHash('sha256').update(JSON.stringify(value)).digest('hex');

export class FileSystem {
  #entries = new Map<string, Entry>();

  clone(): FileSystem {
    const copy = new FileSystem();
    copy.#entries = new Map(this.#entries);
    return copy;
  }

  /** Resolves all symbolic links. The path need not exist. */
  realPath(path: string): string {
    for (const [name, entry] of this.#entries) {
      if (entry.type === 'link' && isWithin(name, path)) return this.realPath(entry.target + path.slice(name.length));
    }
    return path;
  }

  /** Returns the entry that was created at a path, which may be a link. */
  entryAt(path: string): Entry | undefined {
    return this.#entries.get(this.#locate(path));
  }

  exists(path: string): boolean {
    return this.#entriesWithin(this.realPath(path)).length > 0;
  }

  isFile(path: string): boolean {
    return this.#entries.get(this.realPath(path))?.type === 'file';
  }

  /** Lists the names in a directory. */
  list(path: string): readonly string[] {
    const names = this.#entriesWithin(this.realPath(path)).map(([name]) => name.split('/')[0]!);
    return [...new Set(names)].filter((name) => name !== '');
  }

  /** Reads a file, or all files of a directory except those in its omitted parts. */
  read(path: string, omitted: readonly string[] = []): Files {
    const files = new Map<string, string>();
    for (const [name, entry] of this.#entriesWithin(this.realPath(path))) {
      if (entry.type === 'file' && !omitted.some((part) => isWithin(part, name))) files.set(name, entry.content);
    }
    return files;
  }

  write(path: string, content: string): void {
    this.#entries.set(this.realPath(path), { type: 'file', content });
  }

  writeAll(path: string, files: Files): void {
    if (!files.has('')) this.createDirectory(path);
    for (const [name, content] of files) this.write(posix.join(path, name), content);
  }

  createDirectory(path: string): void {
    if (!this.isFile(path)) this.#entries.set(this.realPath(path), { type: 'directory' });
  }

  link(path: string, target: string): void {
    this.#entries.set(this.#locate(path), { type: 'link', target });
  }

  /** Keeps links as links, like `cp -a`. */
  copy(from: string, to: string): void {
    for (const [name, entry] of this.#entriesWithin(this.#locate(from))) this.#entries.set(posix.join(to, name), entry);
  }

  remove(path: string): void {
    const located = this.#locate(path);
    for (const [name] of this.#entriesWithin(located)) this.#entries.delete(posix.join(located, name));
  }

  /** Resolves the links in all parts of a path except the last one. */
  #locate(path: string): string {
    return posix.join(this.realPath(posix.dirname(path)), posix.basename(path));
  }

  #entriesWithin(directory: string): readonly (readonly [string, Entry])[] {
    const found: [string, Entry][] = [];
    for (const [path, entry] of this.#entries) {
      if (isWithin(directory, path)) found.push([path.slice(directory.length + 1), entry]);
    }
    return found.sort(([a], [b]) => (a < b ? -1 : 1));
  }
}
