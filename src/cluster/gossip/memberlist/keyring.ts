/**
 * Holds the gossip encryption keys. All keys decrypt, and the primary key also encrypts. A rotation installs the new
 * key on all members, makes it primary on all members and then removes the old key, so members can always decrypt each
 * other's messages.
 */
import { sameBytes } from './wire/address.ts';

/** Key sizes in bytes: AES-128, AES-192, AES-256. */
const keySizes: readonly number[] = [16, 24, 32];

/** A rejected keyring operation. The messages match memberlist's. */
export class KeyringError extends Error {
  constructor(message: string) {
    super(message);
    this.name = 'KeyringError';
  }
}

export class Keyring {
  /** The primary key is first. */
  #keys: readonly Uint8Array[];

  /** @throws KeyringError if the size of the key is invalid. */
  static requireValidKey(key: Uint8Array): void {
    if (!keySizes.includes(key.length)) throw new KeyringError('key size must be 16, 24 or 32 bytes');
  }

  /**
   * @param keys All keys, with the primary key first. Duplicates are dropped.
   * @throws KeyringError if a key has an invalid size or the list is empty.
   */
  constructor(keys: readonly Uint8Array[]) {
    if (keys.length === 0) throw new KeyringError('a keyring needs at least one key');
    this.#keys = [];
    for (const key of keys) this.add(key);
  }

  get primary(): Uint8Array {
    return this.#keys[0]!;
  }

  /** All keys, with the primary key first. Every change creates a new array. */
  get keys(): readonly Uint8Array[] {
    return this.#keys;
  }

  has(key: Uint8Array): boolean {
    return this.#keys.some((known) => sameBytes(known, key));
  }

  /** Adds a decryption key unless it is already present. @throws KeyringError if its size is invalid. */
  add(key: Uint8Array): void {
    Keyring.requireValidKey(key);
    if (!this.has(key)) this.#keys = [...this.#keys, new Uint8Array(key)];
  }

  /** Makes this key the primary key. @throws KeyringError if it is not in the keyring. */
  use(key: Uint8Array): void {
    if (!this.has(key)) throw new KeyringError('Requested key is not in the keyring');
    this.#keys = [new Uint8Array(key), ...this.#keys.filter((known) => !sameBytes(known, key))];
  }

  /** Removes a key if it is present. @throws KeyringError if it is the primary key. */
  remove(key: Uint8Array): void {
    if (sameBytes(key, this.primary)) throw new KeyringError('Removing the primary key is not allowed');
    this.#keys = this.#keys.filter((known) => !sameBytes(known, key));
  }
}
