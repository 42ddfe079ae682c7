/**
 * Assigns each service ID to one container. Two containers that request the same ID (through `SERVICE_ID`, or a name
 * that a replacement container reuses) would otherwise overwrite each other's service forever. The first container
 * keeps the ID, and the second is notified when the ID is released. A stopped container has only a weak claim, which a
 * running container can take over. Only the holder of a claim writes to the ID, one request at a time, so writes to one
 * ID never overlap.
 *
 * A claim is provisional until its holder confirms it. A container that waits for a provisional claim has no conflict,
 * because the holder may have been removed or renamed, and is then about to release the ID.
 */
export class ServiceIdClaims {
  readonly #holders = new Map<string, { readonly container: string; weak: boolean; isConfirmed: boolean }>();
  readonly #waiting = new Map<string, Set<string>>();

  /** Claims an ID. Returns undefined on success, or the container that holds the claim. */
  take(id: string, container: string, weak = false): string | undefined {
    const holder = this.#holders.get(id);
    if (holder !== undefined && holder.container !== container && !(holder.weak && !weak)) {
      this.#waiting.set(id, (this.#waiting.get(id) ?? new Set()).add(container));
      return holder.container;
    }
    this.#holders.set(id, { container, weak, isConfirmed: holder?.container === container && holder.isConfirmed });
    this.#stopWaiting(id, container);
    return undefined;
  }

  holder(id: string): string | undefined {
    return this.#holders.get(id)?.container;
  }

  isConfirmed(id: string): boolean {
    return this.#holders.get(id)?.isConfirmed === true;
  }

  /** Confirms a claim, or makes it provisional. Returns the waiting containers for which a conflict begins. */
  setConfirmed(id: string, container: string, isConfirmed: boolean): readonly string[] {
    const holder = this.#holders.get(id);
    if (holder?.container !== container || holder.isConfirmed === isConfirmed) return [];
    holder.isConfirmed = isConfirmed;
    return isConfirmed ? [...(this.#waiting.get(id) ?? [])] : [];
  }

  /** Releases the claim and returns the containers that are waiting for it. */
  release(id: string, container: string): readonly string[] {
    this.#stopWaiting(id, container);
    if (this.#holders.get(id)?.container !== container) return [];
    this.#holders.delete(id);
    const waiting = [...(this.#waiting.get(id) ?? [])];
    this.#waiting.delete(id);
    return waiting;
  }

  #stopWaiting(id: string, container: string): void {
    const waiting = this.#waiting.get(id);
    waiting?.delete(container);
    if (waiting?.size === 0) this.#waiting.delete(id);
  }
}
