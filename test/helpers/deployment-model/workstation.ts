/** The user's machine, with the project's directory and its state in Git. */
import { posix } from 'node:path';
import type { ComposeFile } from './compose-file.ts';
import { type Files, FileSystem } from './file-system.ts';

export const homeDirectory = '/home/user';

/** These files only make Git keep a directory. */
const placeholder = /(?:^|\/)\.(?:gitkeep|keep|gitignore)$/;

export const withoutPlaceholders = (files: Files): Files =>
  new Map([...files].filter(([name]) => !placeholder.test(name)));

export class Workstation {
  file: ComposeFile;
  readonly directory: string;
  files = new FileSystem();
  /** The environment, from which a secret can take its content. */
  variables: Readonly<Record<string, string>> = {};
  isCheckout = true;
  /** The absolute paths of the files that Git tracks. */
  tracked: ReadonlySet<string> = new Set();

  constructor(file: ComposeFile) {
    this.file = file;
    this.directory = `${homeDirectory}/${file.name}`;
  }

  clone(): Workstation {
    return Object.assign(new Workstation(this.file), this, { files: this.files.clone() });
  }

  /** All methods accept paths that are relative to the project's directory. */
  resolve(...parts: readonly string[]): string {
    return posix.resolve(this.directory, ...parts);
  }

  write(path: string, content: string): void {
    this.files.write(this.resolve(path), content);
  }

  commit(path: string): void {
    const added = [...this.files.read(this.resolve(path)).keys()].map((name) => this.resolve(path, name));
    this.tracked = new Set([...this.tracked, ...added]);
  }

  /** Returns the files at a path without the placeholders. */
  contentOf(path: string, omitted: readonly string[] = []): Files {
    return withoutPlaceholders(this.files.read(this.resolve(path), omitted));
  }

  trackedContentOf(path: string, omitted: readonly string[] = []): Files {
    const isTracked = (name: string): boolean => this.isCheckout && this.tracked.has(this.resolve(path, name));
    return new Map([...this.contentOf(path, omitted)].filter(([name]) => isTracked(name)));
  }

  gitStateOf(path: string, omitted: readonly string[]): 'tracked' | 'untracked' | 'unversioned' {
    if (!this.isCheckout) return 'unversioned';
    const { size } = this.trackedContentOf(path, omitted);
    return size > 0 && size === this.contentOf(path, omitted).size ? 'tracked' : 'untracked';
  }
}
