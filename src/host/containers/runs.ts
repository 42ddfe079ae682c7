/** Defines what the run of a container and its exit code mean. */
import type { ExitCause } from '../../base/model/index.ts';
import { isStopSignal, sigkill, signalMax, terminatingSignals } from './signals.ts';

/** Docker takes a shorter run for a failed start, and delays the next one, in ms. */
export const stableRunMs = 10_000;
/** A program that ends sooner with exit code 0 has probably detached or printed its usage, in ms. */
const batchMsMin = 3_000;
/** The offset that shells and the engine add to a signal number in an exit code. */
const signalExitBase = 128;
/** The events of an exit have arrived after this time, in ms. A shutdown that has caused it has ended the agent by then. */
export const settlingMs = 5_000;
/** How long before an exit a signal counts as its cause, in ms. It covers a long `stop_grace_period`. */
export const signalCauseMs = 120_000;
/** The time within which the engine sends the last events of `docker stop`, `docker rm -f` or `--rm`, in ms. */
export const correctionMs = 3_000;

/** One moment on both clocks, in ms. */
export interface Instant {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

/** `interrupted` means that the container was running when Docker or the host went down. */
export const endings = ['crashed', 'out-of-memory', 'killed', 'stopped', 'finished', 'interrupted'] as const;
export type Ending = (typeof endings)[number];

/** The current run of a container, or its last one. */
export interface RunFacts {
  /** Wall-clock times in ms since 1970, or 0. */
  readonly createdMs: number;
  readonly startedMs: number;
  readonly exitedMs: number;
  readonly exitCode: number;
  readonly wasOutOfMemory: boolean;
  readonly restarts: number;
  /** Whether Docker restarts it after any exit that was not requested. */
  readonly restartsAlways: boolean;
  /** Set if Docker restarts it only after a failure, and it has not used up its retries. */
  readonly restartsOnFailure?: true;
  readonly stopSignal: number;
  /** The status of its HEALTHCHECK. */
  readonly health?: string;
  /** Set while only an event has reported the exit, so that it is unknown whether Docker restarts the container. */
  readonly isExitUnconfirmed?: true;
}

export interface EndedRun {
  readonly exitCode: number;
  readonly durationMs: number;
}

export const restartsAlways = (restartPolicy = ''): boolean => ['always', 'unless-stopped'].includes(restartPolicy);

/** The container must not be running, because Docker resets the exit code at each start. */
export const endedRunOf = ({ exitCode, startedMs, exitedMs }: RunFacts): EndedRun => ({
  exitCode,
  durationMs: exitedMs - startedMs,
});

/** A worker may end after each batch of work and rely on its restart policy, so such a restart is not a fault. */
export const isCompletedBatch = ({ exitCode, durationMs }: EndedRun): boolean =>
  exitCode === 0 && durationMs >= batchMsMin;

export const isFailedStart = (run: EndedRun): boolean => !isCompletedBatch(run) && run.durationMs < stableRunMs;

/** Returns whether a container may be a job, which has done its work when it exits with code 0. */
export const mayBeJob = (restartPolicy: string | undefined, acceptsCalls: boolean): boolean =>
  !restartsAlways(restartPolicy) && !acceptsCalls;

/** Returns the signal that has ended a program. Code 255 is above the range of signal codes. */
export function signalOfExit(exitCode: number): number | undefined {
  const signal = exitCode - signalExitBase;
  return signal > 0 && signal <= signalMax ? signal : undefined;
}

interface ExitFacts extends Partial<RunFacts> {
  readonly exitCode: number;
  /** What the engine was asked to do before the exit. It is undefined if the events are unknown. */
  readonly request?: 'stop' | 'kill' | 'none';
}

/** Decides why a run has ended. Only the events tell `docker stop`, `docker kill` and the kernel apart, which all leave 137. */
export function causeOfExit(facts: ExitFacts): ExitCause {
  const { exitCode, request, wasOutOfMemory, restartsAlways: restarts, restartsOnFailure, stopSignal } = facts;
  if (request === 'stop') return 'stopped';
  if (request === 'kill') return 'killed';
  // Docker would have restarted the container if the exit had not been requested.
  const isHeld = request === undefined && (restarts === true || (restartsOnFailure === true && exitCode !== 0));
  if (exitCode === 0) return isHeld ? 'stopped' : 'finished';
  if (wasOutOfMemory === true) return 'out-of-memory';
  const signal = signalOfExit(exitCode) ?? 0;
  // Ctrl-C in a terminal and `kill` on the host cause no event, but a SIGKILL without one may be from the kernel.
  if (request === 'none') return terminatingSignals.has(signal) && signal !== sigkill ? 'stopped' : 'crashed';
  return isStopSignal(signal, stopSignal) || isHeld ? 'stopped' : 'crashed';
}
