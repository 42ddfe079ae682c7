/**
 * Maintains the subscription to the engine's event stream. It resumes after the last received event and reconnects with
 * backoff whenever the stream ends. The caller lists the containers each time the subscription opens, and uses an event
 * only to learn which container to inspect.
 */
import { type Clock, type DockerEngine, type EngineEvent, type Random, sleep } from '../../../base/interfaces/index.ts';
import { Backoff } from '../../../base/lib/index.ts';

/** The initial and maximum reconnect delays, in ms. */
const reconnectFirstMs = 100;
const reconnectMaxMs = 30_000;
/**
 * The maximum reconnect delay if the containers come from ECS task metadata, in ms. It is short, because ECS kills a
 * stopping task after 30 s and the stop must be noticed before then.
 */
const taskReconnectMaxMs = 2_000;
/**
 * The backoff is reset after a stream has stayed open this long, in ms. Streams that keep closing immediately continue
 * to back off.
 */
const stableMs = 5_000;

/**
 * The events that can change a registration. Podman calls the `destroy` event `remove`. Before Podman 4.4, an event
 * filter must name the `die` event `died`.
 */
const watchedEvents: readonly string[] = [
  'start',
  'restart',
  'die',
  'died',
  'stop',
  'kill',
  'pause',
  'unpause',
  'rename',
  'oom',
  'destroy',
  'remove',
  'update',
  'health_status',
  'connect',
  'disconnect',
];

export interface EventStreamHandlers {
  /** Called before each attempt to subscribe to events. If the promise rejects, the attempt counts as failed. */
  prepare(signal: AbortSignal): Promise<void>;
  /**
   * Called when the subscription is open, so that the handler lists the containers. If the engine is slow to confirm
   * the subscription, this is called once after a timeout and again on confirmation.
   */
  opened(): void;
  lost(error: Error): void;
  event(event: EngineEvent): void;
}

export class EngineEventStream {
  readonly #engine: DockerEngine;
  readonly #clock: Clock;
  readonly #backoff: Backoff;
  #cursor: string | undefined;
  #stream: AbortController | undefined;

  constructor(engine: DockerEngine, clock: Clock, random: Random) {
    this.#engine = engine;
    this.#clock = clock;
    this.#backoff = new Backoff(
      random,
      reconnectFirstMs,
      engine.ecsTask === undefined ? reconnectMaxMs : taskReconnectMaxMs,
    );
  }

  /** Runs until `signal` aborts. */
  async follow(handlers: EventStreamHandlers, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const stream = new AbortController();
      this.#stream = stream;
      const onAbort = (): void => stream.abort(signal.reason);
      signal.addEventListener('abort', onAbort, { once: true });
      let openedMs: number | undefined;
      try {
        await handlers.prepare(stream.signal);
        await this.#engine.events(
          {
            types: ['container', 'network'],
            events: watchedEvents,
            ...(this.#cursor === undefined ? {} : { since: this.#cursor }),
          },
          {
            onOpen: () => {
              openedMs ??= this.#clock.monotonicMs();
              handlers.opened();
            },
            onEvent: (event) => {
              this.#cursor = cursorAfter(event.timeNano) ?? this.#cursor;
              handlers.event(event);
            },
          },
          stream.signal,
        );
        handlers.lost(new Error('the event stream ended'));
      } catch (error) {
        if (signal.aborted) return;
        handlers.lost(error as Error);
      } finally {
        signal.removeEventListener('abort', onAbort);
      }
      if (openedMs !== undefined && this.#clock.monotonicMs() - openedMs >= stableMs) this.#backoff.reset();
      await sleep(this.#clock, this.#backoff.next(), signal).catch(() => undefined);
    }
  }

  /** Aborts a stream that is open but no longer delivers events, so that it is reopened. */
  restart(reason: Error): void {
    this.#stream?.abort(reason);
  }
}

/**
 * Returns the `since` value that resumes the stream after an event, as `seconds.nanoseconds`. The value is one
 * nanosecond later than the event, because `since` is inclusive.
 */
function cursorAfter(timeNano: string): string | undefined {
  if (!/^\d{1,19}$/.test(timeNano)) return undefined;
  const next = (BigInt(timeNano) + 1n).toString().padStart(10, '0');
  return `${next.slice(0, -9)}.${next.slice(-9)}`;
}
