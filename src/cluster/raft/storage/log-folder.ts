/**
 * Checks and removes the files in the log's folder. It deletes only the log's own files, and renames any other. Each
 * method is safe to repeat after an error.
 */
import type { Disk, Logger } from '../../../base/interfaces/index.ts';
import { holdsData, KeptFiles } from './kept-files.ts';
import { listSegments, type Segment } from './segment-files.ts';
import { inspectSegment, replacedFileError, type SegmentState } from './segment-inspection.ts';

export class LogFolder {
  readonly kept: KeptFiles;
  readonly #disk: Disk;
  readonly #directory: string;
  /** The paths of the log files at the last `refresh`. */
  #seenPaths: readonly string[] = [];

  constructor(disk: Disk, directory: string, logger: Logger) {
    this.#disk = disk;
    this.#directory = directory;
    this.kept = new KeptFiles(disk, directory, logger);
  }

  async refresh(): Promise<void> {
    this.#seenPaths = await listSegments(this.#disk, this.#directory);
    await this.kept.refresh();
  }

  /**
   * Returns the state of one of the log's `segments`.
   * @throws Error if another log has replaced it.
   */
  async inspect(segment: Segment, segments: readonly Segment[], indexes?: readonly number[]): Promise<SegmentState> {
    const state = await inspectSegment(this.#disk, this.#directory, segment, indexes);
    if (state === 'unrelated') await this.kept.rename(segment.path);
    if (state !== 'missing') return state;
    // The files of a backup that was unpacked into the emptied directory can have other names.
    for (const path of await listSegments(this.#disk, this.#directory)) {
      const isNew = !this.#seenPaths.includes(path) && segments.every((other) => other.path !== path);
      if (isNew && (await holdsData(this.#disk, path))) throw replacedFileError(path);
    }
    return state;
  }

  /**
   * Durably removes files from the log, in the given order. It deletes those of the `own` segments, and renames the others.
   * @throws Error if another log has replaced one of the segments.
   */
  async remove(paths: readonly string[], own: readonly Segment[]): Promise<void> {
    if (paths.length === 0) return;
    const deletable = new Set<string>();
    for (const segment of own.filter(({ path }) => paths.includes(path))) {
      const state = await inspectSegment(this.#disk, this.#directory, segment);
      if (state !== 'unrelated' && state !== 'missing') deletable.add(segment.path);
    }
    for (const path of paths) await (deletable.has(path) ? this.#disk.remove(path) : this.kept.rename(path));
    this.#seenPaths = this.#seenPaths.filter((path) => !paths.includes(path));
    await this.#disk.syncDirectory(this.#directory);
  }
}
