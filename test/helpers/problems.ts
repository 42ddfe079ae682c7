/** Problem reporters for tests of components. */
import type { ProblemCode, ProblemReport, ProblemReporter } from '../../src/base/interfaces/index.ts';

/** Discards all reports. */
export const nullProblems: ProblemReporter = { raise: () => undefined, clear: () => undefined };

/** Records the problems that are currently raised. A problem is listed immediately, even if it has a grace period. */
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
