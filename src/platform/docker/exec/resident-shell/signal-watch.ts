/**
 * Follows the signals that the engine sends to containers. It has its own subscription, because an agent also runs
 * commands without a registrator, and in containers that the registrator skips.
 */
import {
  type Clock,
  type ContainerInspect,
  type DockerEngine,
  type EngineEvent,
  type Random,
  sleep,
} from '../../../../base/interfaces/index.ts';
import { Backoff, BoundedMap } from '../../../../base/lib/index.ts';
import { isStopSignal, signalNumber, stopSignalOf } from '../../../../host/containers/index.ts';

/** The number of containers whose signals are kept. Each entry ends with its container's run. */
const containersMax = 4_096;
/** A new subscription repeats the events of this period, in ms, because a stop may already have begun. */
const replayMs = 60_000;
/** The bounds of the delay before the subscription is renewed, in ms. */
const reconnectFirstMs = 500;
const reconnectMaxMs = 30_000;
/** Before Podman 4.4, a filter must name the `die` event `died`. */
const watchedEvents: readonly string[] = ['kill', 'start', 'die', 'died'];

interface SignalWatchDeps {
  readonly engine: Pick<DockerEngine, 'events'>;
  readonly clock: Clock;
  readonly random: Random;
}

export class SignalWatch {
  readonly #deps: SignalWatchDeps;
  readonly #onSignal: (containerId: string) => void;
  /** The signals of each container's current run. Podman does not name a signal, which is recorded as undefined. */
  readonly #signals = new BoundedMap<Set<number | undefined>>({ entriesMax: containersMax });
  readonly #closing = new AbortController();
  /** The time of the last event, in seconds. */
  #sinceS: number;

  constructor(deps: SignalWatchDeps, onSignal: (containerId: string) => void) {
    this.#deps = deps;
    this.#onSignal = onSignal;
    this.#sinceS = Math.max(0, Math.floor((deps.clock.wallMs() - replayMs) / 1000));
    void this.#follow();
  }

  /** A stop has no known time limit, so a container that ignores the signal counts as stopping until its run ends. */
  isStopping(container: ContainerInspect): boolean {
    const signals = [...(this.#signals.get(container.Id) ?? [])];
    return signals.some((signal) => signal === undefined || isStopSignal(signal, stopSignalOf(container)));
  }

  close(): void {
    this.#closing.abort();
  }

  async #follow(): Promise<void> {
    const { engine, clock, random } = this.#deps;
    const { signal } = this.#closing;
    const backoff = new Backoff(random, reconnectFirstMs, reconnectMaxMs);
    while (!signal.aborted) {
      const beganMs = clock.monotonicMs();
      const filter = { since: String(this.#sinceS), types: ['container'], events: watchedEvents };
      const handlers = { onOpen: () => undefined, onEvent: (event: EngineEvent) => this.#record(event) };
      // The checks themselves report an unavailable engine.
      await engine.events(filter, handlers, signal).catch(() => undefined);
      if (clock.monotonicMs() - beganMs > reconnectMaxMs) backoff.reset();
      await sleep(clock, backoff.next(), signal).catch(() => undefined);
    }
  }

  #record({ Action: action, Actor: { ID: id, Attributes: attributes }, timeNano }: EngineEvent): void {
    this.#sinceS = Math.floor(Number(timeNano) / 1e9) || this.#sinceS;
    if (action !== 'kill') return this.#signals.delete(id);
    this.#signals.set(id, (this.#signals.get(id) ?? new Set()).add(signalNumber(attributes['signal'] ?? '')));
    this.#onSignal(id);
  }
}
