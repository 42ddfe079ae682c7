/** The interface that all periodically run check types implement. */
import type { CheckStatus } from '../model/index.ts';

export interface CheckResult {
  readonly status: CheckStatus;
  readonly output: string;
  /** Bypasses the thresholds. Script timeouts and start failures use this. */
  readonly bypassesThresholds?: boolean;
  /** The run could not observe its target. A check that has an earlier result keeps its status. */
  readonly isInconclusive?: boolean;
}

export interface CheckRunner {
  /** The time beyond the timeout that the runner may need to report, in ms, if the default is too short. */
  readonly graceMs?: number;
  /**
   * Runs the check once and calls `report` once, possibly before the promise settles. The promise settles when the run
   * has been cleaned up, and rejects only if `signal` aborts.
   */
  run(report: (result: CheckResult) => void, signal: AbortSignal): Promise<void>;
}

/** Exit codes of programs: 0 passing, 1 warning, all else critical. */
export function statusOfExitCode(exitCode: number | null): CheckStatus {
  if (exitCode === 0) return 'passing';
  return exitCode === 1 ? 'warning' : 'critical';
}
