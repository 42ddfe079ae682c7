/** Decides whether an address belongs to this host. The table translates a cluster port only on such an address. */
import type { Clock } from '../interfaces/index.ts';
import type { InterfaceAddress } from '../model/index.ts';

/** The minimum interval between two reads of the interfaces, in ms. A read is slow with hundreds of containers. */
const readIntervalMs = 5_000;

export class OwnAddresses {
  readonly #clock: Clock;
  readonly #interfaces: () => readonly InterfaceAddress[];
  /** An address is never removed, because an interface that has lost its link is not listed. */
  readonly #seen = new Set<string>();
  #readMs = -Infinity;

  constructor(clock: Clock, interfaces: () => readonly InterfaceAddress[]) {
    this.#clock = clock;
    this.#interfaces = interfaces;
  }

  /** Returns whether this is an IPv4 address of an interface, and not a loopback address. */
  has(address: string): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (!this.#seen.has(address) && nowMs - this.#readMs >= readIntervalMs) {
      this.#readMs = nowMs;
      for (const each of this.#interfaces()) {
        if (each.family === 4 && !each.address.startsWith('127.')) this.#seen.add(each.address);
      }
    }
    return this.#seen.has(address);
  }
}
