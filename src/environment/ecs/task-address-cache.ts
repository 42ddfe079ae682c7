/**
 * Caches the addresses of awsvpc tasks by container ID. The cache is saved in the data directory, so that an agent that
 * restarts while the ECS agent is down can still register the running tasks.
 */
import type { FileStore, TaskAddress } from '../../interfaces/index.ts';
import { BoundedMap } from '../../lib/index.ts';
import { addressOf, isObject, parseObject } from './json-fields.ts';

const fileName = 'ecs-task-addresses.json';
/** The maximum number of cached addresses. The least recently used one is dropped first. */
const addressesMax = 1_000;

export class TaskAddressCache {
  readonly #files: FileStore | undefined;
  #addresses: Promise<BoundedMap<TaskAddress>> | undefined;
  /** Resolves when the last write has finished. Writes run serially, so the newest content is written last. */
  #saving: Promise<void> = Promise.resolve();

  constructor(files: FileStore | undefined) {
    this.#files = files;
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
    this.#saving = this.#saving
      .then(() =>
        this.#files?.write(fileName, JSON.stringify(Object.fromEntries(addresses.entries())), { sync: false }),
      )
      .catch(() => undefined);
    await this.#saving;
  }

  /** An unreadable file or an invalid entry counts as a cache miss. */
  async #load(): Promise<BoundedMap<TaskAddress>> {
    const text = await this.#files?.read(fileName).catch(() => undefined);
    const addresses = new BoundedMap<TaskAddress>({ entriesMax: addressesMax });
    for (const [id, entry] of Object.entries(parseObject(text ?? '') ?? {})) {
      const address = isObject(entry) && addressOf([{ IPv4Addresses: entry['ipv4'], IPv6Addresses: entry['ipv6'] }]);
      if (address) addresses.set(id, address);
    }
    return addresses;
  }
}
