/**
 * Stores the term of every log entry, which is all that the Raft rules need to know about an entry. Terms never
 * decrease, so storing the first index of each term is enough for a log of any length.
 */
import { invariant } from '../../../base/lib/index.ts';
import { logStart, type LogPosition } from '../log-entry.ts';

interface Run {
  readonly first: number;
  readonly term: number;
}

export class LogTerms {
  /** The position before the first retained entry. Only its term is still known. */
  #base: LogPosition = logStart;
  #runs: Run[] = [];
  #lastIndex = 0;

  /** The index of the first retained entry, or of the next entry if the log is empty. */
  get firstIndex(): number {
    return this.#base.index + 1;
  }

  get last(): LogPosition {
    return { index: this.#lastIndex, term: this.#runs.at(-1)?.term ?? this.#base.term };
  }

  /** The term of an entry; undefined when it was compacted away or does not exist yet. */
  term(index: number): number | undefined {
    if (index === this.#base.index) return this.#base.term;
    if (index < this.#base.index || index > this.#lastIndex) return undefined;
    return this.#runs.findLast(({ first }) => first <= index)?.term;
  }

  /**
   * Returns whether `position` conflicts with the compacted part of the log. At the last compacted index, the terms
   * must be equal. At an earlier index, the term must not be higher than the last compacted term.
   */
  contradictsCompacted({ index, term }: LogPosition): boolean {
    return index === this.#base.index ? term !== this.#base.term : index < this.#base.index && term > this.#base.term;
  }

  append(index: number, term: number): void {
    invariant(index === this.#lastIndex + 1, `entry ${index} does not follow ${this.#lastIndex}`);
    invariant(term >= this.last.term, `term ${term} of entry ${index} is below ${this.last.term} before it`);
    if (this.#runs.length === 0 || this.last.term !== term) this.#runs.push({ first: index, term });
    this.#lastIndex = index;
  }

  /** Removes the entry at `index` and all later entries. */
  truncateFrom(index: number): void {
    invariant(index > this.#base.index, `cannot truncate the log at ${index}: it starts at ${this.firstIndex}`);
    this.#lastIndex = Math.min(this.#lastIndex, index - 1);
    while (this.#runs.length > 0 && this.#runs.at(-1)!.first > this.#lastIndex) this.#runs.pop();
  }

  /** Removes the entries up to and including `index`, but keeps the term of that entry. */
  compactThrough(index: number): void {
    if (index <= this.#base.index) return;
    const term = this.term(index);
    invariant(term !== undefined, `cannot compact through ${index}: the log ends at ${this.#lastIndex}`);
    this.#base = { index, term };
    while (this.#runs.length > 1 && this.#runs[1]!.first <= index + 1) this.#runs.shift();
    if (this.#lastIndex === index) this.#runs = [];
  }

  /** Clears the log so that it continues after `position`. */
  reset(position: LogPosition): void {
    this.#base = position;
    this.#runs = [];
    this.#lastIndex = position.index;
  }
}
