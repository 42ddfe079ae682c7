/** Gives names this node's instances from the local state, which is current even while no server responds. */
import { type CheckServiceNode, restoredCheckPrefix } from '../../model/index.ts';
import { ServiceNames } from './service-names.ts';

export interface OwnServicesOptions {
  /** The agent's mechanism for its own instances. It returns one that the catalog has not accepted only if it would. */
  readonly ownInstances: {
    of(service: string, readerToken: string, acceptedIds: ReadonlySet<string>): readonly CheckServiceNode[];
    onChange(listener: () => void): void;
  };
  readonly localServices: () => readonly { readonly ID: string; readonly Service: string }[];
  readonly token: () => string;
}

export class OwnServices {
  readonly #options: OwnServicesOptions;
  #names = new ServiceNames([]);

  constructor(options: OwnServicesOptions) {
    this.#options = options;
  }

  get names(): ServiceNames {
    return this.#names;
  }

  /** Reads the names of the local services again. @returns the earlier and the current ones. */
  refresh(): ReadonlySet<string> {
    const before = this.#names;
    this.#names = new ServiceNames(this.#options.localServices().map(({ Service }) => Service));
    return new Set([...before.all, ...this.#names.all]);
  }

  /**
   * Returns the instances of a service and of those with a port suffix.
   * @param acceptedIds the IDs that the catalog has accepted. If an earlier version has not stored them, all count.
   */
  instancesOf(service: string, acceptedIds: readonly string[] | undefined): readonly CheckServiceNode[] {
    const { ownInstances, localServices, token } = this.#options;
    if (!this.#names.covers(service)) return [];
    const accepted = new Set(acceptedIds ?? localServices().map(({ ID }) => ID));
    return [service, ...this.#names.suffixedOf(service)]
      .flatMap((each) => ownInstances.of(each, token(), accepted))
      .map(withoutRestoredCheck);
  }
}

/** That check protects callers who use a published port. The table verifies by itself which local container answers. */
function withoutRestoredCheck(row: CheckServiceNode): CheckServiceNode {
  return { ...row, Checks: row.Checks.filter(({ CheckID }) => !CheckID.startsWith(restoredCheckPrefix)) };
}
