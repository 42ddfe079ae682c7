/**
 * Prevents a service or check that fails to sync from blocking the others. A failed request ends an anti-entropy round,
 * because the servers are probably unreachable. However, the item itself may be the cause. Later rounds therefore send
 * the failed items last, in the order in which they failed.
 */
type Send = () => Promise<void>;

export class FailedSyncItems {
  /** The keys of the failed items, in the order of their last failure. */
  readonly #keys = new Set<string>();
  readonly #postponed = new Map<string, Send>();

  beginRound(): void {
    this.#postponed.clear();
  }

  /** Sends an item now, or postpones it if its last attempt failed. */
  async send(key: string, send: Send): Promise<void> {
    if (this.#keys.has(key)) this.#postponed.set(key, send);
    else await this.#attempt(key, send);
  }

  /**
   * Returns the functions that send the items postponed in this round. A failed item that was not passed to `send` in
   * this round no longer needs a sync, so it is removed from the failed items.
   */
  retries(): readonly Send[] {
    const retries: Send[] = [];
    for (const key of this.#keys) {
      const send = this.#postponed.get(key);
      if (send === undefined) this.#keys.delete(key);
      else retries.push(() => this.#attempt(key, send));
    }
    return retries;
  }

  async #attempt(key: string, send: Send): Promise<void> {
    this.#keys.delete(key);
    try {
      await send();
    } catch (error) {
      this.#keys.add(key);
      throw error;
    }
  }
}
