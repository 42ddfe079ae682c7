/**
 * Tracks the last committed configuration and any later one in the log. A configuration takes effect when its entry is
 * stored and is rolled back when the log is truncated.
 */
import { invariant } from '../../../base/lib/index.ts';
import { type Configuration, emptyConfiguration } from '../configuration.ts';

export interface IndexedConfiguration {
  /** The index of the configuration's log entry, or 0 if there is none. */
  readonly index: number;
  readonly configuration: Configuration;
}

export class ConfigurationHistory {
  /** Sorted by index and never empty. The first element is the last committed configuration, or the empty one. */
  #history: IndexedConfiguration[];

  constructor(committed: IndexedConfiguration = { index: 0, configuration: emptyConfiguration }) {
    this.#history = [committed];
  }

  /** The configuration in effect. */
  get latest(): IndexedConfiguration {
    return this.#history.at(-1)!;
  }

  get committed(): IndexedConfiguration {
    return this.#history[0]!;
  }

  get latestIsCommitted(): boolean {
    return this.#history.length === 1;
  }

  stored(index: number, configuration: Configuration): void {
    invariant(index > this.latest.index, `configuration ${index} does not follow ${this.latest.index}`);
    // A leader stores a new configuration only after the previous one is committed, so the previous configuration is
    // now known to be committed.
    this.#history = [this.latest, { index, configuration }];
  }

  truncatedFrom(index: number): void {
    invariant(this.committed.index < index, `the committed configuration ${this.committed.index} was cut off`);
    this.#history = this.#history.filter((entry) => entry.index < index);
  }

  committedThrough(index: number): void {
    if (this.latest.index <= index) this.#history = [this.latest];
  }

  installed(configuration: IndexedConfiguration): void {
    this.#history = [configuration];
  }
}
