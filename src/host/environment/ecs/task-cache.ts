/**
 * Caches the addresses of ECS tasks by container ID. The cache is saved in the data directory, so that an agent that
 * restarts while the ECS agent is down can still register the running tasks.
 */
import type { FileStore, Logger, TaskAddress } from '../../../base/interfaces/index.ts';
import { BoundedMap, fieldsOf, StateFile } from '../../../base/lib/index.ts';
import { addressOf, isObject } from './json-fields.ts';

/** The maximum number of cached containers. The least recently used one is dropped first. */
const entriesMax = 1_000;

export interface TaskStorage {
  readonly files: FileStore | undefined;
  readonly logger: Logger;
}

export class TaskCache {
  readonly #file: StateFile<Readonly<Record<string, unknown>>> | undefined;
  #values: Promise<BoundedMap<TaskAddress>> | undefined;

  constructor(storage: TaskStorage | undefined) {
    const consequence = 'asking the ECS agent for the addresses of tasks';
    this.#file =
      storage && new StateFile({ ...storage, path: 'ecs-task-addresses.json', consequence, decode: fieldsOf });
  }

  async get(containerId: string): Promise<TaskAddress | undefined> {
    const values = await (this.#values ??= this.#load());
    const value = values.get(containerId);
    if (value !== undefined) values.set(containerId, value);
    return value;
  }

  async set(containerId: string, value: TaskAddress): Promise<void> {
    const values = await (this.#values ??= this.#load());
    values.set(containerId, value);
    // A failed write must not prevent the registration. The value can be requested again after a restart.
    await this.#file?.tryWrite(() => Object.fromEntries(values.entries()));
  }

  /** An unreadable file or an invalid entry counts as a cache miss. */
  async #load(): Promise<BoundedMap<TaskAddress>> {
    const stored = await this.#file?.read();
    const values = new BoundedMap<TaskAddress>({ entriesMax });
    for (const [id, entry] of Object.entries(stored?.value ?? {})) {
      const value = isObject(entry)
        ? addressOf([{ IPv4Addresses: entry['ipv4'], IPv6Addresses: entry['ipv6'] }])
        : undefined;
      if (value !== undefined) values.set(id, value);
    }
    return values;
  }
}
