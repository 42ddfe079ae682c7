/** The settings of a check's core, the events that it takes and the actions that it returns. Times are monotonic, in ms. */
import type { CheckStatus, ResultDetails } from '../../../base/model/index.ts';
import type { CheckResult } from '../runner.ts';
import type { ThresholdSettings } from './thresholds.ts';

/** Why a check starts, which decides when it first runs. */
export type FirstRun =
  /** The check belongs to a container's service. It runs at once, and is retried quickly until it passes. */
  | { readonly reason: 'container' }
  /** Its initial status is a result from before the agent restarted. It runs like a container's check. */
  | { readonly reason: 'restored' }
  /**
   * A file or the API has defined it as critical. It gets additional runs before its regular schedule, which stays
   * the same. Many programs register before they listen, so the failure of such a run does not count.
   */
  | { readonly reason: 'defined'; readonly delayMs: number }
  /** Its initial status is passing or warning, which people use as a grace period. It has only its regular schedule. */
  | { readonly reason: 'grace-period' };

export interface CheckSettings {
  readonly firstRun: FirstRun;
  readonly initialStatus: CheckStatus;
  /** The wall-clock time since which that status is unverified, if it is. */
  readonly unverifiedSinceMs?: number | undefined;
  readonly intervalMs: number;
  readonly thresholds: ThresholdSettings;
  /** A command can be expensive or have side effects, so its additional run is neither retried nor interrupted. */
  readonly isCommand: boolean;
}

export interface RunResult {
  readonly kind: 'result';
  readonly result: CheckResult;
  /** When the run got its slot. */
  readonly startedMs: number;
  readonly startedWallMs: number;
}

export type CheckEvent =
  | { readonly kind: 'started' }
  /** Nothing delays the first early run any longer. */
  | { readonly kind: 'ready' }
  | { readonly kind: 'timer' }
  /** A run has at most one result. It can end much later, because killing a command takes time. */
  | RunResult
  | { readonly kind: 'run-ended' }
  | { readonly kind: 'paused' }
  | { readonly kind: 'resumed' };

/** What the rest of the agent learns about a check. */
export interface StatusReport extends ResultDetails {
  readonly status: CheckStatus;
  readonly output: string;
  /** Only a result is evidence about the service. An additional run that has failed is not. */
  readonly basis: 'result' | 'no-evidence';
  /** Until its early runs are over, the checked program may still be starting. */
  readonly stage: 'early' | 'regular';
}

export type CheckAction =
  | { readonly kind: 'publish'; readonly report: StatusReport }
  | {
      readonly kind: 'below-threshold';
      readonly status: CheckStatus;
      readonly consecutive: number;
      readonly needed: number;
    }
  /** Replaces the check's only timer. */
  | { readonly kind: 'set-timer'; readonly atMs: number }
  | { readonly kind: 'run' }
  | { readonly kind: 'run-additionally'; readonly attempt: 'first' | 'retry'; readonly isInterruptible: boolean }
  /** Ends the wait for an additional run, and the run itself if it is interruptible. */
  | { readonly kind: 'end-additional-runs' };
