/**
 * Preserves the log files that the server cannot use and may not have written, because each may be the only copy of its
 * entries. `N.log` becomes `N.kept-1`, which no release reads or takes for a rotated log, and which `*.log` does not match.
 */
import type { Disk, Logger } from '../../../base/interfaces/index.ts';
import { diskFailureOf } from './disk-error-retry.ts';
import { hasHeader, hasOtherHeader } from './segment-files.ts';
import { segmentHeader } from './segment-format.ts';
import { readWholeFile } from './whole-file.ts';
import { withFile } from './with-file.ts';

const keptPattern = /^\d{20}\.kept-\d+$/;
/** The name of a copy until it is complete. The next copy overwrites a file that a crash has left. */
const temporaryName = 'kept.tmp';

export class KeptFiles {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #logger: Logger;
  #names: readonly string[] = [];

  constructor(disk: Disk, directory: string, logger: Logger) {
    this.#disk = disk;
    this.#directory = directory;
    this.#logger = logger;
  }

  /** The names of the kept files, including those of earlier processes. */
  get names(): readonly string[] {
    return this.#names;
  }

  async refresh(): Promise<void> {
    this.#names = (await this.#disk.list(this.#directory)).filter((name) => keptPattern.test(name));
  }

  /** Renames the file, or removes it if it has no data. The caller must sync the directory. */
  async rename(path: string): Promise<void> {
    if (await holdsData(this.#disk, path)) await this.#keep(path, path);
    else await this.#disk.remove(path);
  }

  /** Durably copies a file that must stay at its path, because the log needs some of its entries after a crash. */
  async copy(path: string): Promise<void> {
    if (!(await holdsData(this.#disk, path))) return;
    const temporary = `${this.#directory}/${temporaryName}`;
    const file = await this.#disk.open(temporary, { create: true });
    try {
      await file.truncate(0);
      await file.write(await readWholeFile(this.#disk, path), 0);
      await file.sync();
    } finally {
      await file.close();
    }
    await this.#keep(temporary, path);
    await this.#disk.syncDirectory(this.#directory);
  }

  async #keep(source: string, segmentPath: string): Promise<void> {
    await this.refresh();
    const stem = segmentPath.slice(this.#directory.length + 1, -'.log'.length);
    let number = 1;
    while (this.#names.includes(`${stem}.kept-${number}`)) number++;
    const name = `${stem}.kept-${number}`;
    await this.#disk.rename(source, `${this.#directory}/${name}`);
    this.#names = [...this.#names, name];
    this.#logger.warn('kept a file that the raft log cannot use under another name', { file: segmentPath, name });
  }
}

/**
 * Returns whether the file has more than a header, and has not been emptied. An emptied file has only what the server has
 * appended since then.
 */
export async function holdsData(disk: Disk, path: string): Promise<boolean> {
  try {
    const start = await withFile(disk, path, (file) => file.read(0, segmentHeader.length + 1));
    return start.length > segmentHeader.length && (hasHeader(start) || hasOtherHeader(start));
  } catch (error) {
    const code = diskFailureOf(error)?.code;
    if (code !== 'ENOENT' && code !== 'EACCES') throw error;
    // The file of another user cannot be read, but it can be renamed.
    return code === 'EACCES';
  }
}
