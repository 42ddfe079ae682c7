/** How components report the problems that an operator must know about. */
import type { ProblemCode } from './problem-kinds.ts';

/** Returns the subject of a problem about the calls to a name. @param project that of a short name. */
export const nameSubject = (name: string, project: string | undefined): string =>
  project === undefined ? name : `${name} of the project ${project}`;

/** Precedes the name in the subject of a problem about datagrams. */
export const datagramSubjectPrefix = 'udp ';

export interface ProblemReport {
  readonly code: ProblemCode;
  /**
   * The affected object, such as a server or a directory. It distinguishes problems with the same code. The default is
   * the empty string.
   */
  readonly subject?: string;
  /** Replaces the default title of the code. */
  readonly title?: string;
  /** Why the problem exists, in full sentences. Operators see it, so it must not contain a secret. */
  readonly cause: string;
  /** What the operator should do, in full sentences. */
  readonly remedy: string;
  /**
   * Hides the problem until it has lasted this long. Use it for conditions that are normal as long as they are brief.
   */
  readonly graceMs?: number;
}

/**
 * Receives the problems that an operator must know about. The implementation logs when each problem starts and ends, so
 * callers need not log it. Both methods are idempotent and cheap.
 */
export interface ProblemReporter {
  /** Starts a problem, or updates the cause and remedy of the current problem with the same code and subject. */
  raise(report: ProblemReport): void;
  /** Ends the problem with this code and subject, if there is one. */
  clear(code: ProblemCode, subject?: string): void;
}

/** The problems of a component that determines all of them at once. */
export class ReportedProblems {
  readonly #reporter: ProblemReporter;
  #current: readonly ProblemReport[] = [];

  constructor(reporter: ProblemReporter) {
    this.#reporter = reporter;
  }

  /** Raises these problems, and ends those of the previous call that are not among them. */
  replace(next: readonly ProblemReport[]): void {
    for (const { code, subject } of this.#current) {
      if (!next.some((each) => each.code === code && each.subject === subject)) this.#reporter.clear(code, subject);
    }
    for (const problem of next) this.#reporter.raise(problem);
    this.#current = next;
  }
}
