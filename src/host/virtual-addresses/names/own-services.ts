/** Gives names this node's instances from the local state, which is current even while no server responds. */
import { type CheckServiceNode, restoredCheckPrefix } from '../../../base/model/index.ts';
import { ServiceNames } from './service-names.ts';

export interface OwnServicesOptions {
  /** The agent's mechanism for its own instances. It returns one that the catalog has not accepted only if it would. */
  readonly ownInstances: {
    of(service: string, readerToken: string, acceptedIds: ReadonlySet<string>): readonly CheckServiceNode[];
    onChange(listener: (serviceId: string) => void): void;
  };
  readonly localServices: () => readonly { readonly ID: string; readonly Service: string }[];
  readonly token: () => string;
}

export class OwnServices {
  readonly names = new ServiceNames();
  readonly #options: OwnServicesOptions;
  /** The name of each service ID. */
  readonly #known = new Map<string, string>();

  constructor(options: OwnServicesOptions) {
    this.#options = options;
  }

  /** Reads the names of these services again, or of all. @returns their earlier and their current names in lower case. */
  refresh(serviceIds?: Iterable<string>): readonly string[] {
    const current = new Map(this.#options.localServices().map(({ ID, Service }) => [ID, Service.toLowerCase()]));
    return [...(serviceIds ?? new Set([...this.#known.keys(), ...current.keys()]))].flatMap((id) => {
      const [before, name] = [this.#known.get(id), current.get(id)];
      if (before !== undefined) this.names.delete(before);
      if (name !== undefined) this.names.add(name);
      if (name === undefined) this.#known.delete(id);
      else this.#known.set(id, name);
      return [before ?? [], name ?? []].flat();
    });
  }

  /**
   * Returns the instances of a service and of those with a port suffix.
   * @param acceptedIds the IDs that the catalog has accepted. If an earlier version has not stored them, all count.
   */
  instancesOf(service: string, acceptedIds: readonly string[] | undefined): readonly CheckServiceNode[] {
    const { ownInstances, localServices, token } = this.#options;
    if (!this.names.covers(service)) return [];
    const accepted = new Set(acceptedIds ?? localServices().map(({ ID }) => ID));
    return [service, ...this.names.suffixedOf(service)]
      .flatMap((each) => ownInstances.of(each, token(), accepted))
      .map(withoutRestoredCheck);
  }
}

/** That check protects callers who use a published port. The table verifies by itself which local container answers. */
function withoutRestoredCheck(row: CheckServiceNode): CheckServiceNode {
  return { ...row, Checks: row.Checks.filter(({ CheckID }) => !CheckID.startsWith(restoredCheckPrefix)) };
}
