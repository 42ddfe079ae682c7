/**
 * Tracks the connection state of the engine or the backend, with the time of the last change and the last error. Each
 * change is logged once.
 */
import type { Clock, Logger, Metrics } from '../../../base/interfaces/index.ts';

export interface ConnectionStatus {
  readonly name: string;
  readonly state: 'connecting' | 'up' | 'down';
  /** The wall-clock time of the last change, in ms. */
  readonly sinceMs: number;
  readonly lastError: string | undefined;
}

interface ConnectionMessages {
  /** The name of the log field and the prefix of the gauge. */
  readonly key: string;
  readonly up: string;
  /** The message that is logged if the connection fails before it has ever succeeded. */
  readonly missing: string;
  readonly down: string;
  /** Whether a change of the error message is logged while the connection stays down. */
  readonly logsEachError: boolean;
}

export const engineMessages: ConnectionMessages = {
  key: 'engine',
  up: 'connected to the Docker daemon',
  missing: 'cannot connect to the Docker daemon; retrying',
  down: 'lost the connection to the Docker daemon; keeping the registered services and retrying',
  logsEachError: true,
};

export const taskMetadataMessages: ConnectionMessages = {
  ...engineMessages,
  up: 'reading the containers of this ECS task from its metadata',
  missing: 'cannot read the ECS task metadata; retrying',
  down: 'cannot read the ECS task metadata; keeping the registered services and retrying',
};

export const backendMessages: ConnectionMessages = {
  key: 'backend',
  up: 'connected to the registry backend',
  missing: 'cannot connect to the registry backend; retrying',
  down: 'lost the connection to the registry backend; retrying',
  logsEachError: false,
};

export class ConnectionTracker {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #metrics: Metrics;
  readonly #messages: ConnectionMessages;
  readonly #changed: () => void;
  #status: ConnectionStatus;
  #wasUp = false;

  /** @param changed Called when the status has changed. */
  constructor(
    name: string,
    messages: ConnectionMessages,
    deps: { readonly clock: Clock; readonly logger: Logger; readonly metrics: Metrics },
    changed: () => void,
  ) {
    this.#clock = deps.clock;
    this.#logger = deps.logger;
    this.#metrics = deps.metrics;
    this.#messages = messages;
    this.#changed = changed;
    this.#status = { name, state: 'connecting', sinceMs: deps.clock.wallMs(), lastError: undefined };
  }

  get status(): ConnectionStatus {
    return this.#status;
  }

  get isUp(): boolean {
    return this.#status.state === 'up';
  }

  up(): void {
    this.#wasUp = true;
    if (!this.isUp) this.#logger.info(this.#messages.up, { [this.#messages.key]: this.#status.name });
    this.#change('up', undefined);
  }

  down(error: Error): void {
    const { name, state, lastError } = this.#status;
    if (state !== 'down' || (this.#messages.logsEachError && lastError !== error.message)) {
      const messages = this.#wasUp ? this.#messages.down : this.#messages.missing;
      this.#logger.warn(messages, { [this.#messages.key]: name, error: error.message });
    }
    this.#change('down', error.message);
  }

  #change(state: 'up' | 'down', lastError: string | undefined): void {
    const before = this.#status;
    const sinceMs = before.state === state ? before.sinceMs : this.#clock.wallMs();
    this.#status = { ...before, state, sinceMs, lastError };
    this.#metrics.gauge(['registrator', `${this.#messages.key}_up`], state === 'up' ? 1 : 0);
    if (before.state !== state || before.lastError !== lastError) this.#changed();
  }
}
