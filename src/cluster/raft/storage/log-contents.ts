/**
 * Summarizes the entries of each log file, and finds files that cannot belong to one history. Those arise if a file is
 * put back after the cluster has continued without it. An interrupted repair leaves only copies of the same entries.
 */
import { crc32c } from '../../../base/lib/index.ts';
import { type LogEntry, logTypes } from '../log-entry.ts';

/** Consecutive entries of one term in one file. */
export interface TermRun {
  readonly path: string;
  readonly term: number;
  readonly from: number;
  through: number;
  /** Whether the entry before the run must have the same term. */
  readonly continuesTerm: boolean;
}

type Source = Pick<TermRun, 'path' | 'term'>;

export interface Contradiction {
  /** The histories differ at this entry, and possibly before it. */
  readonly index: number;
  readonly older: Source;
  readonly newer: Source;
}

export class LogContents {
  readonly runs: TermRun[] = [];
  /** Whether the files do not form one valid sequence, so that they may overlap. */
  readonly isDamaged: boolean;
  readonly #commands = new Map<number, { readonly run: TermRun; readonly checksum: number }>();
  #differentCommand: Contradiction | undefined;

  constructor({ isDamaged }: { readonly isDamaged: boolean }) {
    this.isDamaged = isDamaged;
  }

  add(path: string, { Index, Term, Type, Data }: LogEntry): void {
    let run = this.runs.at(-1);
    if (run?.path !== path || run.term !== Term || run.through !== Index - 1) {
      // A leader starts its term with a no-op entry, or with a configuration that was lost.
      const continuesTerm = Type === logTypes.command || Type === logTypes.barrier;
      run = { path, term: Term, from: Index, through: Index, continuesTerm };
      this.runs.push(run);
    }
    run.through = Index;
    if (this.isDamaged && Type === logTypes.command && Data !== null) this.#compareCommand(run, Index, Data);
  }

  /** Returns the contradiction between two files that has the lowest index, if there is one. */
  findContradiction(): Contradiction | undefined {
    // In a valid sequence, only the ends of the files can contradict each other.
    const isAtEnd = ({ path }: TermRun, i: number): boolean =>
      this.runs[i - 1]?.path !== path || this.runs[i + 1]?.path !== path;
    const runs = (this.isDamaged ? this.runs : this.runs.filter(isAtEnd)).toSorted((a, b) => a.from - b.from);
    for (const newer of runs) {
      const index = newer.continuesTerm ? newer.from - 1 : newer.from;
      const older = runs.find(
        ({ path, term, through }) => term < newer.term && through >= index && path !== newer.path,
      );
      if (older !== undefined) return { index, older, newer };
    }
    return this.#differentCommand;
  }

  /** Two clusters, or two starts from one backup, use the same terms for different commands. */
  #compareCommand(run: TermRun, index: number, data: Uint8Array): void {
    const checksum = crc32c(data, 0, data.length);
    const other = this.#commands.get(index);
    if (other === undefined) {
      this.#commands.set(index, { run, checksum });
    } else if (other.checksum !== checksum && other.run.path !== run.path) {
      this.#differentCommand ??= { index, older: other.run, newer: run };
    }
  }
}
