/**
 * Tracks roughly how many bytes the applied entries take, so that snapshots and compaction can bound the size of the
 * log. It remembers the index at every fixed number of bytes.
 */
import { entryBytes, type LogEntry } from './log-entry.ts';

/** The number of marks within the smallest limit. It sets the precision. */
const marksPerLimit = 16;

export class LogSizeMarks {
  readonly #bytesPerMark: number;
  /** The marked indexes in ascending order. Only as many are kept as the limit spans. */
  #marks: number[] = [];
  #marksMax = marksPerLimit;
  #bytesSinceMark = 0;

  /** @param bytesMax the smallest limit of the log's size. */
  constructor(bytesMax: number) {
    this.#bytesPerMark = bytesMax / marksPerLimit;
  }

  /** The highest index after which the applied entries reach the limit, or 0 if they do not reach it. */
  get excessIndex(): number {
    return this.#marks.at(-this.#marksMax) ?? 0;
  }

  /** Raises the limit to the size of the newest snapshot, so that snapshots never write more than the log does. */
  snapshotStored(bytes: number): void {
    this.#marksMax = Math.max(marksPerLimit, Math.ceil(bytes / this.#bytesPerMark));
  }

  /** @returns whether {@link excessIndex} may have changed. */
  applied(entry: LogEntry): boolean {
    this.#bytesSinceMark += entryBytes(entry);
    if (this.#bytesSinceMark < this.#bytesPerMark) return false;
    this.#bytesSinceMark = 0;
    this.#marks = [...this.#marks.slice(1 - this.#marksMax), entry.Index];
    return true;
  }
}
