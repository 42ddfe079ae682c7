// Records each committed state of the simulated services. The rules compare every lookup with this history.
import type { Clock } from '../../../../src/base/interfaces/index.ts';
import type { StateStore } from '../../../../src/cluster/state/index.ts';

/** `web` always has instances, `app` also runs on the clients, and `db` comes and goes. */
export const services = ['web', 'app', 'db'] as const;
export type Service = (typeof services)[number];

export interface Version {
  /** The position in the history of the service. */
  readonly number: number;
  /** The sorted addresses of the healthy instances. */
  readonly addresses: readonly string[];
  /** When a later write was committed, in ms. */
  replacedAtMs: number;
}

export class CatalogHistory {
  readonly #clock: Clock;
  readonly #versions: Record<Service, Version[]> = { web: [], app: [], db: [] };
  readonly #seen = new Set<string>();
  /** The number of the first version after the last restore. Lookups may go back to any earlier version. */
  readonly restoredBefore: Record<Service, number> = { web: 0, app: 0, db: 0 };

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records the state after a command, unless another server has applied that command before. */
  applied(store: StateStore, { Index, Term }: { readonly Index: number; readonly Term: number }): void {
    const key = `${Term}:${Index}`;
    if (this.#seen.has(key)) return;
    this.#seen.add(key);
    for (const service of services) {
      const addresses = healthyAddresses(store, service);
      const current = this.#versions[service].filter(({ replacedAtMs }) => replacedAtMs === Infinity);
      const isSame = (version: Version): boolean => version.addresses.join() === addresses.join();
      for (const version of current) if (!isSame(version)) version.replacedAtMs = this.#clock.monotonicMs();
      if (!current.some(isSame)) this.#add(service, addresses);
    }
  }

  /**
   * Records the start of a restore. A restore can fail at any step, so both the current and the restored state count as
   * current until the next command shows which one the cluster has.
   */
  restoring(state: Readonly<Record<Service, readonly string[]>>): void {
    for (const service of services) {
      this.#add(service, state[service]);
      this.restoredBefore[service] = this.#versions[service].length;
    }
  }

  /** Returns the versions with these addresses, oldest first. The address `ignored` is left out of the comparison. */
  matching(service: Service, addresses: readonly string[], ignored: string): readonly Version[] {
    const textOf = (list: readonly string[]): string => list.filter((address) => address !== ignored).join();
    const wanted = textOf(addresses);
    return this.#versions[service].filter((version) => textOf(version.addresses) === wanted);
  }

  #add(service: Service, addresses: readonly string[]): void {
    const versions = this.#versions[service];
    versions.push({ number: versions.length, addresses, replacedAtMs: Infinity });
  }
}

export function healthyAddresses(store: StateStore, service: Service): readonly string[] {
  return store
    .serviceHealth(service)
    .result.filter(({ Checks }) => Checks.every(({ Status }) => Status !== 'critical'))
    .map(({ Service }) => Service.Address)
    .sort();
}
