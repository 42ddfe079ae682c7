/** Tells the current keys of a gossip pool to the components that derive secrets from them. */

export class GossipKeys {
  /** The primary key is first. The list is empty if gossip is not encrypted. */
  all: readonly Uint8Array[] = [];
  readonly #listeners: (() => Promise<void>)[] = [];

  /** A step of a key rotation is confirmed only when the listener's promise has resolved. It must not reject. */
  onChange(listener: () => Promise<void>): void {
    this.#listeners.push(listener);
  }

  async replace(keys: readonly Uint8Array[]): Promise<void> {
    this.all = keys;
    await Promise.all(this.#listeners.map((listener) => listener()));
  }
}
