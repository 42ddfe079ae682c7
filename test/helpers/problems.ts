/** Problem reporters for tests of components. */
import type { ProblemCode, ProblemReport, ProblemReporter } from '../../src/interfaces/index.ts';

/** Discards all reports. */
export const nullProblems: ProblemReporter = { raise: () => undefined, clear: () => undefined };

/** Keeps the current reports. Grace periods are recorded, but not applied. */
export class RecordingProblems implements ProblemReporter {
  readonly #reports = new Map<string, ProblemReport>();

  get current(): ProblemReport[] {
    return [...this.#reports.values()];
  }

  raise(report: ProblemReport): void {
    this.#reports.set(`${report.code}/${report.subject ?? ''}`, report);
  }

  clear(code: ProblemCode, subject = ''): void {
    this.#reports.delete(`${code}/${subject}`);
  }
}
