/**
 * Caches a fact about ECS tasks by container ID. The cache is saved in the data directory, so that an agent that
 * restarts while the ECS agent is down can still register the running tasks.
 */
import type { FileStore, Logger } from '../../../base/interfaces/index.ts';
import { BoundedMap, fieldsOf, StateFile } from '../../../base/lib/index.ts';

/** The maximum number of cached containers. The least recently used one is dropped first. */
const entriesMax = 1_000;

export interface TaskStorage {
  readonly files: FileStore | undefined;
  readonly logger: Logger;
}

interface TaskFact<T> {
  readonly path: string;
  /** Names the fact in the log. */
  readonly what: string;
  readonly decode: (entry: unknown) => T | undefined;
}

export class TaskCache<T extends object> {
  readonly #file: StateFile<Readonly<Record<string, unknown>>> | undefined;
  readonly #decode: TaskFact<T>['decode'];
  #values: Promise<BoundedMap<T>> | undefined;

  constructor(storage: TaskStorage | undefined, { path, what, decode }: TaskFact<T>) {
    const consequence = `asking the ECS agent for the ${what} of tasks`;
    this.#file = storage && new StateFile({ ...storage, path, consequence, decode: fieldsOf });
    this.#decode = decode;
  }

  async get(containerId: string): Promise<T | undefined> {
    const values = await (this.#values ??= this.#load());
    const value = values.get(containerId);
    if (value !== undefined) values.set(containerId, value);
    return value;
  }

  async set(containerId: string, value: T): Promise<void> {
    const values = await (this.#values ??= this.#load());
    values.set(containerId, value);
    // A failed write must not prevent the registration. The value can be requested again after a restart.
    await this.#file?.tryWrite(() => Object.fromEntries(values.entries()));
  }

  /** An unreadable file or an invalid entry counts as a cache miss. */
  async #load(): Promise<BoundedMap<T>> {
    const stored = await this.#file?.read();
    const values = new BoundedMap<T>({ entriesMax });
    for (const [id, entry] of Object.entries(stored?.value ?? {})) {
      const value = this.#decode(entry);
      if (value !== undefined) values.set(id, value);
    }
    return values;
  }
}
