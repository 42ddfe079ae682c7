/** Tells whether the hosts file lists a name. The name's addresses still come from the system's resolver. */
import { readFileSync, statSync } from 'node:fs';

/** The number of remembered results. The file itself is not kept, because a block list can have millions of names. */
const namesMax = 10_000;

export class HostsFile {
  readonly #path: string;
  readonly #results = new Map<string, boolean>();
  #version = '';

  constructor(path: string) {
    this.#path = path;
  }

  has(name: string): boolean {
    try {
      const { ino, size, ctimeMs } = statSync(this.#path);
      const version = `${ino} ${size} ${ctimeMs}`;
      if (version !== this.#version || this.#results.size >= namesMax) this.#results.clear();
      this.#version = version;
      const isListed = this.#results.get(name) ?? lists(readFileSync(this.#path, 'latin1'), name);
      this.#results.set(name, isListed);
      return isListed;
    } catch {
      // The system's resolver also skips a file that it cannot read.
      return false;
    }
  }
}

function lists(text: string, name: string): boolean {
  const literal = name.replaceAll(/\W/g, '\\$&');
  return new RegExp(String.raw`^[^#\n]*[ \t]${literal}(?![^\s#])`, 'im').test(text);
}
