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
  readonly #claims = new Map<string, Claim>();

  /** Claims an ID. Returns undefined on success, or the container that holds the claim. */
  take(id: string, container: string, weak = false): string | undefined {
    const claim = this.#claims.get(id);
    const waiting = claim?.waiting ?? new Set();
    if (claim !== undefined && claim.container !== container && !(claim.weak && !weak)) {
      waiting.add(container);
      return claim.container;
    }
    waiting.delete(container);
    const isConfirmed = claim?.container === container && claim.isConfirmed;
    this.#claims.set(id, { container, weak, isConfirmed, waiting });
    return undefined;
  }

  holder(id: string): string | undefined {
    return this.#claims.get(id)?.container;
  }

  isConfirmed(id: string): boolean {
    return this.#claims.get(id)?.isConfirmed === true;
  }

  /** Confirms a claim, or makes it provisional. Returns the waiting containers for which a conflict begins. */
  setConfirmed(id: string, container: string, isConfirmed: boolean): readonly string[] {
    const claim = this.#claims.get(id);
    if (claim?.container !== container || claim.isConfirmed === isConfirmed) return [];
    claim.isConfirmed = isConfirmed;
    return isConfirmed ? [...claim.waiting] : [];
  }

  /** Releases the claim and returns the containers that are waiting for it. */
  release(id: string, container: string): readonly string[] {
    const claim = this.#claims.get(id);
    claim?.waiting.delete(container);
    if (claim?.container !== container) return [];
    this.#claims.delete(id);
    return [...claim.waiting];
  }
}

interface Claim {
  readonly container: string;
  readonly weak: boolean;
  isConfirmed: boolean;
  readonly waiting: Set<string>;
}
