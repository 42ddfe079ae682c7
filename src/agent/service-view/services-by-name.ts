/** An index of this agent's services by name, so that a lookup does not visit all of them. */
import type { LocalService } from '../local/local-state.ts';

export class ServicesByName {
  readonly #byId = new Map<string, LocalService>();
  /** The keys are in lower case. */
  readonly #byName = new Map<string, Set<LocalService>>();

  /** @param name the service name in lower case. */
  named(name: string): Iterable<LocalService> {
    return this.#byName.get(name) ?? [];
  }

  /**
   * Records the current registration with this ID, or its removal.
   * @returns whether it differs from the previous one.
   */
  update(id: string, local: LocalService | undefined): boolean {
    const previous = this.#byId.get(id);
    if (previous === local) return false;
    if (previous !== undefined) {
      const name = previous.service.Service.toLowerCase();
      const others = this.#byName.get(name)!;
      others.delete(previous);
      if (others.size === 0) this.#byName.delete(name);
      this.#byId.delete(id);
    }
    if (local !== undefined) {
      const name = local.service.Service.toLowerCase();
      this.#byName.set(name, (this.#byName.get(name) ?? new Set<LocalService>()).add(local));
      this.#byId.set(id, local);
    }
    return true;
  }
}
