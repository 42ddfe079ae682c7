/**
 * Holds the state of one periodic check. It takes events, and returns the status to publish and the time of the next
 * run. It has no timers and does no I/O. Two runs never overlap.
 *
 * Most checks begin with early runs, so that a new service appears in DNS quickly: a first run, and quick retries
 * until the check passes. The regular runs follow them. Only the early runs of a check from a file or the API are
 * additional, which means that the first regular run has a fixed time and ends them.
 */
import type { Random } from '../../../base/interfaces/index.ts';
import type { CheckAction, CheckEvent, CheckSettings, RunResult } from './messages.ts';
import { retryPausesMs, Schedule } from './schedule.ts';
import { StatusRules } from './status-rules.ts';

/** A blocked run is repeated after this time at the latest, in ms, so that its limit also holds for long intervals. */
const blockedRetryMs = 30_000;

type Attempt = 'first' | 'retry';

type Phase =
  /** The first early run waits for the event `ready`. */
  | { readonly kind: 'waiting' }
  /** The timer starts a run whose result counts. */
  | { readonly kind: 'idle' }
  | { readonly kind: 'running'; readonly dueMs: number }
  /** The container was paused during this run, so another one follows at once. */
  | { readonly kind: 'running-after-pause' }
  /** The timer starts an additional run. */
  | { readonly kind: 'idle-before-additional'; readonly attempt: Attempt }
  | { readonly kind: 'running-additionally' }
  /** The first regular run is due, and waits for the end of an additional one. */
  | { readonly kind: 'ending-additional'; readonly dueMs: number };

export class CheckCore {
  readonly #settings: CheckSettings;
  readonly #schedule: Schedule;
  readonly #rules: StatusRules;
  #phase: Phase = { kind: 'waiting' };
  #isPaused = false;
  /** Whether the last run that gave evidence was a success. */
  #hasPassed = false;
  /** The pauses before the remaining quick retries. */
  #retryPausesMs: readonly number[];
  /** The time at which additional runs end. It is undefined if the check has none, and after that time. */
  #firstRegularMs: number | undefined;

  constructor(settings: CheckSettings, random: Random) {
    const { firstRun, intervalMs, isCommand } = settings;
    this.#settings = settings;
    this.#schedule = new Schedule(intervalMs, random);
    this.#rules = new StatusRules(settings);
    const hasRetries = firstRun.reason === 'defined' ? !isCommand : firstRun.reason !== 'grace-period';
    this.#retryPausesMs = hasRetries ? retryPausesMs.filter((pauseMs) => pauseMs < intervalMs) : [];
  }

  handle(event: CheckEvent, nowMs: number): readonly CheckAction[] {
    switch (event.kind) {
      case 'started':
        return this.#onStart(nowMs);
      case 'ready':
        return this.#phase.kind === 'waiting' ? this.#scheduleEarlyRun(nowMs, 'first') : [];
      case 'timer':
        return this.#onTimer(nowMs);
      case 'result':
        return this.#onResult(event, nowMs);
      case 'run-ended':
        return this.#onRunEnd(nowMs);
      case 'paused':
        this.#isPaused = true;
        return [];
      case 'resumed':
        this.#isPaused = false;
        return this.#repeatAfterPause(nowMs);
    }
  }

  #onStart(nowMs: number): readonly CheckAction[] {
    const { reason } = this.#settings.firstRun;
    if (reason === 'container' || reason === 'restored') return [];
    const atMs = nowMs + this.#schedule.firstDelayMs(nowMs);
    if (reason === 'grace-period') return this.#scheduleRun(atMs);
    this.#firstRegularMs = atMs;
    return [{ kind: 'set-timer', atMs }];
  }

  #onTimer(nowMs: number): readonly CheckAction[] {
    const phase = this.#phase;
    // A paused container's check sets no further timer. It runs as soon as the pause ends.
    if (this.#isPaused) return [];
    if (this.#firstRegularMs === undefined) return this.#run(nowMs);
    if (phase.kind === 'idle-before-additional') {
      this.#phase = { kind: 'running-additionally' };
      return [
        { kind: 'set-timer', atMs: this.#firstRegularMs },
        { kind: 'run-additionally', attempt: phase.attempt, isInterruptible: !this.#settings.isCommand },
      ];
    }
    if (phase.kind !== 'running-additionally')
      return [{ kind: 'end-additional-runs' }, ...this.#runFirstRegular(nowMs)];
    this.#phase = { kind: 'ending-additional', dueMs: nowMs };
    return [{ kind: 'end-additional-runs' }];
  }

  #onResult(run: RunResult, nowMs: number): readonly CheckAction[] {
    const { status } = run.result;
    // The pause may have caused the failure.
    if (status !== 'passing' && (this.#isPaused || this.#phase.kind === 'running-after-pause')) return [];
    const isSuccess = status === 'passing' || status === 'warning';
    const isAdditional = this.#firstRegularMs !== undefined;
    const stage = isAdditional || this.#retryPausesMs.length > 0 ? 'early' : 'regular';
    if (isAdditional && !isSuccess) return [this.#rules.applyAdditionalFailure(run.result)];
    if (status !== 'outage' && status !== 'blocked') this.#hasPassed = isSuccess;
    return [this.#rules.apply(run, stage, nowMs)];
  }

  #onRunEnd(nowMs: number): readonly CheckAction[] {
    const phase = this.#phase;
    switch (phase.kind) {
      case 'running':
        return this.#retryQuickly(nowMs) ?? this.#scheduleRegularRun(phase.dueMs, nowMs);
      case 'running-after-pause':
        this.#phase = { kind: 'idle' };
        return this.#repeatAfterPause(nowMs);
      case 'running-additionally':
        // The timer is already set for the first regular run.
        this.#phase = { kind: 'idle' };
        return this.#retryQuickly(nowMs) ?? [];
      case 'ending-additional':
        if (!this.#hasPassed) return this.#runFirstRegular(phase.dueMs);
        // The additional run has just passed, so it takes the place of the regular one.
        this.#endEarlyRuns();
        return this.#scheduleRegularRun(phase.dueMs, nowMs);
      case 'waiting':
      case 'idle':
      case 'idle-before-additional':
        return [];
    }
  }

  #repeatAfterPause(nowMs: number): readonly CheckAction[] {
    this.#rules.forgetBlockedRuns();
    if (this.#phase.kind === 'running') this.#phase = { kind: 'running-after-pause' };
    return this.#phase.kind === 'idle' ? this.#scheduleRun(nowMs) : [];
  }

  /** Returns undefined if the early runs are over. */
  #retryQuickly(nowMs: number): readonly CheckAction[] | undefined {
    if (this.#retryPausesMs.length === 0) return undefined;
    const [pauseMs, ...laterPausesMs] = this.#hasPassed ? [] : this.#retryPausesMs;
    this.#retryPausesMs = laterPausesMs;
    return pauseMs === undefined ? undefined : this.#scheduleEarlyRun(nowMs + pauseMs, 'retry');
  }

  #scheduleEarlyRun(atMs: number, attempt: Attempt): readonly CheckAction[] {
    if (this.#firstRegularMs === undefined) return this.#scheduleRun(atMs);
    if (this.#firstRegularMs <= atMs) return [];
    this.#phase = { kind: 'idle-before-additional', attempt };
    return [{ kind: 'set-timer', atMs }];
  }

  /** @param dueMs When the run that has just ended was due. */
  #scheduleRegularRun(dueMs: number, nowMs: number): readonly CheckAction[] {
    const delayMs = this.#schedule.delayAfterRunMs(nowMs - dueMs, nowMs);
    return this.#scheduleRun(nowMs + (this.#rules.isBlocked ? Math.min(delayMs, blockedRetryMs) : delayMs));
  }

  #scheduleRun(atMs: number): readonly CheckAction[] {
    this.#phase = { kind: 'idle' };
    return [{ kind: 'set-timer', atMs }];
  }

  #runFirstRegular(dueMs: number): readonly CheckAction[] {
    this.#endEarlyRuns();
    return this.#run(dueMs);
  }

  #endEarlyRuns(): void {
    this.#firstRegularMs = undefined;
    this.#retryPausesMs = [];
  }

  #run(dueMs: number): readonly CheckAction[] {
    this.#phase = { kind: 'running', dueMs };
    return [{ kind: 'run' }];
  }
}
