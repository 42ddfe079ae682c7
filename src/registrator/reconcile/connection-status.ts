/**
 * Tracks the connection state of the engine or the backend, with the time of the last change and the last error. Each
 * change is logged once.
 */
import type { Clock, Logger, Metrics } from '../../interfaces/index.ts';

export interface LinkStatus {
  readonly name: string;
  readonly state: 'connecting' | 'up' | 'down';
  /** The wall-clock time of the last change, in ms. */
  readonly sinceMs: number;
  readonly lastError: string | undefined;
}

interface LinkWords {
  /** The name of the log field and the prefix of the gauge. */
  readonly key: string;
  readonly up: string;
  /** The message for a connection that has never been up. */
  readonly missing: string;
  readonly down: string;
  /** Whether a different error is logged while the connection stays down. */
  readonly tellsEachReason: boolean;
}

export const engineWords: LinkWords = {
  key: 'engine',
  up: 'watching the engine',
  missing: 'no engine yet, its containers are registered when it answers',
  down: 'lost the engine, services stay as they are; trying again',
  tellsEachReason: true,
};

export const backendWords: LinkWords = {
  key: 'backend',
  up: 'registering',
  missing: 'no backend yet; trying again',
  down: 'lost the backend; trying again',
  tellsEachReason: false,
};

export class Link {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #metrics: Metrics;
  readonly #words: LinkWords;
  readonly #changed: () => void;
  #status: LinkStatus;
  #wasUp = false;

  /** @param changed Called when the status has changed. */
  constructor(
    name: string,
    words: LinkWords,
    parts: { readonly clock: Clock; readonly logger: Logger; readonly metrics: Metrics },
    changed: () => void,
  ) {
    this.#clock = parts.clock;
    this.#logger = parts.logger;
    this.#metrics = parts.metrics;
    this.#words = words;
    this.#changed = changed;
    this.#status = { name, state: 'connecting', sinceMs: parts.clock.wallMs(), lastError: undefined };
  }

  get status(): LinkStatus {
    return this.#status;
  }

  get isUp(): boolean {
    return this.#status.state === 'up';
  }

  up(): void {
    this.#wasUp = true;
    if (!this.isUp) this.#logger.info(this.#words.up, { [this.#words.key]: this.#status.name });
    this.#change('up', undefined);
  }

  down(error: Error): void {
    const { name, state, lastError } = this.#status;
    if (state !== 'down' || (this.#words.tellsEachReason && lastError !== error.message)) {
      const words = this.#wasUp ? this.#words.down : this.#words.missing;
      this.#logger.warn(words, { [this.#words.key]: name, error: error.message });
    }
    this.#change('down', error.message);
  }

  #change(state: 'up' | 'down', lastError: string | undefined): void {
    const before = this.#status;
    const sinceMs = before.state === state ? before.sinceMs : this.#clock.wallMs();
    this.#status = { ...before, state, sinceMs, lastError };
    this.#metrics.gauge(['registrator', `${this.#words.key}_up`], state === 'up' ? 1 : 0);
    if (before.state !== state || before.lastError !== lastError) this.#changed();
  }
}
