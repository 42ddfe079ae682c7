/**
 * Decides from `kill` events whether a running container is stopping. Docker sends the same event for `docker stop` and
 * `docker kill`, and the event does not include the timeout. Only the signal therefore distinguishes a stop from a
 * reload.
 */
import type { ContainerInspect } from '../../../base/interfaces/index.ts';
import { stateNotePrefixes } from '../../../base/model/index.ts';
import { isStopSignal, signalMax, signalNumber, stopSignalOf } from '../../containers/index.ts';
import { generalVariablesOf } from '../labels/parse.ts';
import type { RegistratorOptions } from '../options/options.ts';

/**
 * How long after its stop timeout a running container is assumed to have ignored its stop signal, in ms. The margin
 * covers a longer timeout in `docker stop -t`, which Docker does not report.
 */
const stopMarginMs = 60_000;
/** Docker's stop timeout for a container that sets none, in seconds. */
const stopTimeoutSecondsDefault = 10;
/**
 * The same limit for other terminating signals, in ms. They come from `docker kill` or from Ctrl-C in `docker attach`,
 * so no SIGKILL follows.
 */
const otherSignalMs = 10_000;

const taskStopNote = `${stateNotePrefixes.stopping} (ECS is stopping its task)`;
const signalNote = new RegExp(String.raw`^${stateNotePrefixes.stopping} \(signal (\d+) at (\S+)\)`);

export interface Stopping {
  /** The start of the state check's output. {@link StopSignals.restore} parses this text. */
  readonly note: string;
  /** The monotonic time of the signal, in ms. Undefined if the stop is certain, as for an ECS task. */
  readonly sinceMs?: number;
  /** The time after which the container counts as having ignored the signal, in ms. It can be infinite. */
  readonly limitMs: number;
}

/** The signals that one container has received. */
export class StopSignals {
  /** The last delivery of each signal: on the engine's wall clock, and on the local monotonic clock. */
  readonly #received = new Map<number, { readonly engineMs: number; readonly localMs: number }>();
  #isTaskStopping = false;
  #ownerStop: Stopping | undefined;

  /** Records that the container whose network this one uses is stopping, which ends this container's reachability. */
  recordOwnerStop(stop: Stopping, ownerName: string): void {
    this.#ownerStop = {
      ...stop,
      note: `${stateNotePrefixes.stopping} (${ownerName}, whose network it uses, was signalled)`,
    };
  }

  /** Records that ECS has decided to stop the container's task. That decision is final, so it never expires. */
  recordTaskStop(): void {
    this.#isTaskStopping = true;
  }

  /**
   * Records a signal that the container received. Every signal is recorded, because the container's configured stop
   * signal may not be known yet.
   */
  record(signal: string, engineMs: number, nowMs: number): void {
    const number = signalNumber(signal);
    if (number === undefined || number < 1 || number > signalMax) return;
    this.#received.set(number, { engineMs: Math.floor(engineMs), localMs: nowMs });
  }

  /** Recovers the signal from the check output that an earlier registrator process wrote. */
  restore(checkOutput: string, nowMs: number, wallMs: number): void {
    if (checkOutput.startsWith(taskStopNote)) return this.recordTaskStop();
    const [, signal, time = ''] = signalNote.exec(checkOutput) ?? [];
    const engineMs = Date.parse(time);
    if (signal === undefined || Number.isNaN(engineMs) || this.#received.has(Number(signal))) return;
    this.record(signal, engineMs, nowMs - Math.max(0, wallMs - engineMs));
  }

  clear(): void {
    this.#received.clear();
    this.#ownerStop = undefined;
  }

  /** Returns undefined if the container has received no stop signal in its current run. */
  stopping(inspect: ContainerInspect, nowMs: number): Stopping | undefined {
    if (this.#isTaskStopping) return { note: taskStopNote, limitMs: Infinity };
    const { Config: config, State: state } = inspect;
    const stopSignal = stopSignalOf(inspect);
    const timeoutS = config?.StopTimeout ?? stopTimeoutSecondsDefault;
    const stopLimitMs = timeoutS < 0 ? Infinity : timeoutS * 1000 + stopMarginMs;
    const stops = [...this.#received].flatMap(([number, { engineMs, localMs }]): Stopping[] => {
      if (!isStopSignal(number, stopSignal)) return [];
      // A signal from before the container's last start is ignored. Such events are replayed after a reconnect.
      if (engineMs <= Date.parse(state?.StartedAt ?? '') || !Number.isFinite(engineMs)) return [];
      const note = `${stateNotePrefixes.stopping} (signal ${number} at ${new Date(engineMs).toISOString()})`;
      return [{ note, sinceMs: localMs, limitMs: number === stopSignal ? stopLimitMs : otherSignalMs }];
    });
    return [...stops, this.#ownerStop].find(
      (stop) => stop !== undefined && (stop.sinceMs ?? nowMs) + stop.limitMs > nowMs,
    );
  }
}

/**
 * Returns the reaction to a stop signal. The label `SERVICE_DRAIN_ON_STOP` overrides the option.
 * @param serviceLabels The labels of the container's swarm service.
 */
export function stopReactionOf(
  inspect: ContainerInspect,
  serviceLabels: Readonly<Record<string, string>> | undefined,
  { onStop, labelNamespace }: Pick<RegistratorOptions, 'onStop' | 'labelNamespace'>,
): RegistratorOptions['onStop'] {
  const Config = { ...inspect.Config, Labels: { ...serviceLabels, ...inspect.Config?.Labels } };
  const drains = generalVariablesOf({ ...inspect, Config }, labelNamespace).flag('drain_on_stop')?.value;
  if (drains === undefined) return onStop;
  if (!drains) return 'none';
  return onStop === 'none' ? 'critical' : onStop;
}
