/**
 * Decides whether a container's services should be registered. It tracks the state that a single inspect response
 * lacks: recent starts, stop signals and the exit time. It has no clock, so the caller passes the current time.
 */
import { formatGoDurationMs } from '../../../base/codec/index.ts';
import type { ContainerInspect } from '../../../base/interfaces/index.ts';
import { stateNotePrefixes } from '../../../base/model/index.ts';
import {
  type ReportedState,
  RunSeries,
  signalOfExit,
  stableRunMs,
  type TrafficLoop,
  trafficLoopOf,
} from '../../containers/index.ts';
import { containerName, isRunning } from '../container/container-facts.ts';
import type { RegistratorOptions } from '../options/options.ts';
import { runFactsOf } from '../engine/run-facts.ts';
import { withClearAdvice } from './state-check.ts';
import { type Stopping, stopReactionOf, StopSignals } from '../engine/stop-signals.ts';

export type Verdict = {
  /** The delay before the container must be inspected again, in ms. */
  readonly recheckMs?: number;
} & (
  | {
      /** The container is running, and its services are registered as mapped. */
      readonly kind: 'present';
      /** The reason why the services are critical although the container is running. */
      readonly note?: string;
      /** If the container is stopping, this says what happens to the services that have other instances. */
      readonly onStop?: 'critical' | 'deregister';
      /** The kind of state that `note` reports, if it is inferred from history and an operator can clear it. */
      readonly inferred?: 'stop' | 'restart loop';
    }
  | {
      /** The container is not running, but its services stay registered. Without `note`, only those with a check are critical. */
      readonly kind: 'kept';
      readonly note?: string;
    }
  | { readonly kind: 'absent' }
);

/** Returns the state that the verdict's note reports about a running container. */
export function reportedStateOf(verdict: Verdict): ReportedState | undefined {
  if (verdict.kind !== 'present' || verdict.note === undefined) return undefined;
  if (verdict.onStop !== undefined) return 'stopping';
  return verdict.inferred === undefined ? 'paused' : 'restart-loop';
}

type Policy = Pick<RegistratorOptions, 'deregister' | 'onStop' | 'labelNamespace' | 'flapCount' | 'flapWindowMs'>;

/**
 * The delay after which a container that is being removed or restarted is inspected again even if no event arrives, in
 * ms.
 */
const transitionRecheckMs = 1_000;
/**
 * The interval at which a stop or a restart loop is compared with the checks and the other instances, in ms. The
 * shorter interval applies just after a stop signal, when other replicas are most likely to be signalled too.
 */
const inferredRecheckMs = 1_000;
const earlyStopRecheckMs = 200;

export class ContainerLifecycle {
  readonly signals = new StopSignals();
  readonly #openSeries: () => RunSeries;
  #series: RunSeries | undefined;
  #endedAtMs: number | undefined;
  #exitCode: number | undefined;

  /** @param openSeries Returns the container's series in the agent's ledger. A standalone registrator has no ledger. */
  constructor(openSeries = (): RunSeries => new RunSeries()) {
    this.#openSeries = openSeries;
  }

  /** Records an inspect response. Undefined means that the container was removed. */
  observe(inspect: ContainerInspect | undefined, policy: Policy, nowMs: number, wallMs: number): void {
    const { Running, StartedAt = '', ExitCode = this.#exitCode } = inspect?.State ?? {};
    const state = inspect !== undefined && isRunning(inspect) ? 'running' : Running ? 'restarting' : 'stopped';
    if (state === 'running') this.#endedAtMs = undefined;
    else this.#exitCode = ExitCode;
    if (state === 'stopped') this.#endedAtMs ??= nowMs;
    if (inspect === undefined) return;
    this.#series ??= this.#openSeries().beginInspections(policy.flapCount);
    this.#series.addSighting(StartedAt, { ...runFactsOf(inspect), state, now: { monotonicMs: nowMs, wallMs } });
  }

  loop(policy: Policy, isRestarting = false): TrafficLoop {
    return trafficLoopOf(this.#series?.inspected ?? [], policy, isRestarting);
  }

  /** Ends the loop for the current run. The earlier starts still count if the container exits again. */
  confirmRun(): void {
    const run = this.#series?.inspected.at(-1);
    if (run !== undefined) run.isConfirmed = true;
  }

  /**
   * Returns the verdict for the latest inspect response.
   * @param serviceLabels The labels of the container's swarm service.
   */
  decide(
    inspect: ContainerInspect | undefined,
    policy: Policy,
    nowMs: number,
    wallMs: number,
    serviceLabels?: Readonly<Record<string, string>>,
  ): Verdict {
    const restarting = inspect?.State?.Restarting === true;
    const { endMs, stableMs, hasCompletedBatch, hasStarted } = this.loop(policy, restarting);
    const loop = endMs > nowMs ? { note: this.#describeLoop(policy), recheckMs: endMs - nowMs } : undefined;
    if (inspect !== undefined && isRunning(inspect)) {
      if (inspect.State?.Paused === true) return { kind: 'present', note: stateNotePrefixes.paused };
      const untilStableMs = stableMs - nowMs;
      if (loop !== undefined && untilStableMs > 0) {
        const end = `when its checks pass or it has run for ${formatGoDurationMs(stableRunMs)}`;
        const note = withClearAdvice(loop.note, end, containerName(inspect));
        return {
          kind: 'present',
          note,
          inferred: 'restart loop',
          recheckMs: Math.min(untilStableMs, inferredRecheckMs),
        };
      }
      const stopping = this.signals.stopping(inspect, nowMs);
      const onStop = stopping === undefined ? 'none' : stopReactionOf(inspect, serviceLabels, policy);
      if (stopping === undefined || onStop === 'none') return { kind: 'present' };
      return { kind: 'present', onStop, ...describeStop(stopping, containerName(inspect), nowMs) };
    }
    const status = inspect?.State?.Status;
    if (status === 'created') return { kind: 'absent' };
    if (loop !== undefined && inspect !== undefined) return { kind: 'kept', ...loop };
    // A container that waits for a restart is inspected repeatedly. A long wait shows that the container was already in
    // a restart loop before the registrator started.
    const mayBeLooping =
      restarting && !hasCompletedBatch && policy.flapCount > 0 && (inspect.RestartCount ?? 0) >= policy.flapCount;
    const recheck = status === 'removing' || mayBeLooping ? { recheckMs: transitionRecheckMs } : {};
    switch (policy.deregister.kind) {
      case 'always':
        return { kind: 'absent', ...recheck };
      case 'never':
        return { kind: 'kept' };
      case 'on-success':
        if (inspect === undefined) return { kind: 'absent' };
        if (restarting) return { kind: 'kept', ...recheck };
        return { kind: isFailure(inspect.State?.ExitCode ?? 0) ? 'kept' : 'absent', ...recheck };
      case 'keep-critical': {
        if (inspect === undefined && !hasStarted) return { kind: 'absent' };
        const remainingMs = policy.deregister.keepMs - this.#endedSinceMs(inspect, nowMs, wallMs);
        if (remainingMs <= 0) return { kind: 'absent' };
        return { kind: 'kept', note: this.describeEnd(inspect), recheckMs: remainingMs };
      }
    }
  }

  /** Returns the output of the state check for a container that is not running. */
  describeEnd(inspect: ContainerInspect | undefined): string {
    const how = inspect?.State?.Restarting === true ? 'is restarting' : 'has exited';
    const oom = inspect?.State?.OOMKilled === true ? ', out of memory' : '';
    return `the container ${how}: exit code ${this.#exitCode ?? 'unknown'}${oom}`;
  }

  /**
   * Returns the time since the container exited, in ms. It prefers the engine's timestamp, which survives a registrator
   * restart. For a removed container it uses the time that `observe` recorded.
   */
  #endedSinceMs(inspect: ContainerInspect | undefined, nowMs: number, wallMs: number): number {
    const finished = Date.parse(inspect?.State?.FinishedAt ?? '');
    // The engine reports year 1 for a container that has never exited.
    return finished > 0 ? Math.max(0, wallMs - finished) : nowMs - (this.#endedAtMs ?? nowMs);
  }

  #describeLoop(policy: Policy): string {
    const exit = this.#exitCode === undefined ? '' : `, last exit code ${this.#exitCode}`;
    return `${stateNotePrefixes.restartLoop}: ${policy.flapCount} starts within ${formatGoDurationMs(policy.flapWindowMs)}${exit}`;
  }
}

function describeStop(
  { note, sinceMs, limitMs }: Stopping,
  name: string,
  nowMs: number,
): { note: string; recheckMs: number; inferred?: 'stop' } {
  if (sinceMs === undefined) return { note, recheckMs: inferredRecheckMs };
  const end = limitMs === Infinity ? 'when the container exits' : `${formatGoDurationMs(limitMs)} after the signal`;
  const recheckMs = nowMs - sinceMs < inferredRecheckMs ? earlyStopRecheckMs : inferredRecheckMs;
  return { note: withClearAdvice(note, end, name), recheckMs, inferred: 'stop' };
}

/** Returns whether `-deregister=on-success` keeps the services. Termination by a signal counts as a success there. */
export function isFailure(exitCode: number): boolean {
  return exitCode !== 0 && signalOfExit(exitCode) === undefined;
}
