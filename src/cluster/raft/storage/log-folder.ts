/**
 * Checks and removes the files in the log's folder. It deletes only the log's own files, and renames any other. Each
 * method is safe to repeat after an error.
 */
import type { Disk, Logger } from '../../../base/interfaces/index.ts';
import { holdsData, KeptFiles } from './kept-files.ts';
import { listSegments, type Segment } from './segment-files.ts';
import { inspectSegment, replacedFileError, type SegmentState } from './segment-inspection.ts';

/** An empty file with this prefix says that a log with a given last entry is the server's own, although a snapshot is newer. */
const markerPrefix = 'superseded-';
const markerOf = (lastIndex: number, snapshotIndex: number): string =>
  `${markerPrefix}${lastIndex}-by-${snapshotIndex}`;

export class LogFolder {
  readonly kept: KeptFiles;
  readonly #disk: Disk;
  readonly #directory: string;
  /** The paths of the log files at the last `refresh`. */
  #seenPaths: readonly string[] = [];
  #markers: readonly string[] = [];

  constructor(disk: Disk, directory: string, logger: Logger) {
    this.#disk = disk;
    this.#directory = directory;
    this.kept = new KeptFiles(disk, directory, logger);
  }

  async refresh(): Promise<void> {
    this.#seenPaths = await listSegments(this.#disk, this.#directory);
    await this.kept.refresh();
    this.#markers = await this.#listMarkers();
  }

  /** It ignores errors, because without the marker, a crash only leaves a renamed file. */
  async markSuperseded(lastIndex: number, snapshotIndex: number): Promise<void> {
    try {
      const file = await this.#disk.open(`${this.#directory}/${markerOf(lastIndex, snapshotIndex)}`, { create: true });
      await file.close();
      await this.#disk.syncDirectory(this.#directory);
    } catch {
      // The snapshot's own write reports a failed disk.
    }
  }

  /** Returns whether the marker existed at the last `refresh`. */
  isSuperseded(lastIndex: number, snapshotIndex: number): boolean {
    return this.#markers.includes(markerOf(lastIndex, snapshotIndex));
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
    for (const name of await this.#listMarkers()) await this.#disk.remove(`${this.#directory}/${name}`);
  }

  async #listMarkers(): Promise<readonly string[]> {
    return (await this.#disk.list(this.#directory)).filter((name) => name.startsWith(markerPrefix));
  }
}
