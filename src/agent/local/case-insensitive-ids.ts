/** Finds IDs without regard to case. The agent distinguishes IDs by case, but the catalog does not. */
export class CaseInsensitiveIds {
  /**
   * Maps the lower-case form of an ID to the registered variants that contain upper-case letters. Most IDs are
   * lower-case and need no entry.
   */
  readonly #variants = new Map<string, Set<string>>();

  add(id: string): void {
    const key = id.toLowerCase();
    if (key !== id) this.#variants.set(key, (this.#variants.get(key) ?? new Set<string>()).add(id));
  }

  delete(id: string): void {
    const key = id.toLowerCase();
    const variants = this.#variants.get(key);
    if (variants?.delete(id) === true && variants.size === 0) this.#variants.delete(key);
  }

  /** The entries whose IDs equal `id` if case is ignored. */
  find<T>(entries: ReadonlyMap<string, T>, id: string): readonly T[] {
    const key = id.toLowerCase();
    return [key, ...(this.#variants.get(key) ?? [])].flatMap((spelling) => entries.get(spelling) ?? []);
  }
}
