/**
 * Caches the addresses of awsvpc tasks by container ID. The cache is saved in the data directory, so that an agent that
 * restarts while the ECS agent is down can still register the running tasks.
 */
import type { FileStore, Logger, TaskAddress } from '../../../base/interfaces/index.ts';
import { BoundedMap, fieldsOf, StateFile } from '../../../base/lib/index.ts';
import { addressOf, isObject } from './json-fields.ts';

/** The maximum number of cached addresses. The least recently used one is dropped first. */
const addressesMax = 1_000;

export interface TaskAddressStorage {
  readonly files: FileStore | undefined;
  readonly logger: Logger;
}

export class TaskAddressCache {
  readonly #file: StateFile<Readonly<Record<string, unknown>>> | undefined;
  #addresses: Promise<BoundedMap<TaskAddress>> | undefined;

  constructor(storage: TaskAddressStorage | undefined) {
    const consequence = 'asking the ECS agent for the addresses of tasks';
    this.#file =
      storage && new StateFile({ ...storage, path: 'ecs-task-addresses.json', consequence, decode: fieldsOf });
  }

  async get(containerId: string): Promise<TaskAddress | undefined> {
    const addresses = await (this.#addresses ??= this.#load());
    const address = addresses.get(containerId);
    if (address !== undefined) addresses.set(containerId, address);
    return address;
  }

  async set(containerId: string, address: TaskAddress): Promise<void> {
    const addresses = await (this.#addresses ??= this.#load());
    addresses.set(containerId, address);
    // A failed write must not prevent the registration. The address can be requested again after a restart.
    await this.#file?.tryWrite(() => Object.fromEntries(addresses.entries()));
  }

  /** An unreadable file or an invalid entry counts as a cache miss. */
  async #load(): Promise<BoundedMap<TaskAddress>> {
    const stored = await this.#file?.read();
    const addresses = new BoundedMap<TaskAddress>({ entriesMax: addressesMax });
    for (const [id, entry] of Object.entries(stored?.value ?? {})) {
      const address = isObject(entry) && addressOf([{ IPv4Addresses: entry['ipv4'], IPv6Addresses: entry['ipv6'] }]);
      if (address) addresses.set(id, address);
    }
    return addresses;
  }
}
