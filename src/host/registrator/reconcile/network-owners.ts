/**
 * Tracks containers that share the network of another container, which is called the owner. An event of the owner also
 * affects the containers that share its network.
 */
export class NetworkOwners {
  readonly #owners = new Map<string, string>();
  readonly #dependents = new Map<string, Set<string>>();

  /** @param owner Undefined if the container has its own network or no longer exists. */
  set(id: string, owner: string | undefined): void {
    const before = this.#owners.get(id);
    if (before === owner) return;
    if (before !== undefined) {
      const dependents = this.#dependents.get(before);
      dependents?.delete(id);
      if (dependents?.size === 0) this.#dependents.delete(before);
      this.#owners.delete(id);
    }
    if (owner === undefined) return;
    this.#owners.set(id, owner);
    this.#dependents.set(owner, (this.#dependents.get(owner) ?? new Set()).add(id));
  }

  dependentsOf(owner: string): Iterable<string> {
    return this.#dependents.get(owner) ?? [];
  }
}
