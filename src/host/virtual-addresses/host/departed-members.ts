/**
 * Remembers the members that have just left the catalog. A client agent leaves at every restart, while its containers
 * keep calling by the rules that it wrote last.
 */
import { type Clock, sleep } from '../../../base/interfaces/index.ts';
import type { ListEntry } from '../../../base/model/index.ts';

/** How long a member is still admitted after it has left, in ms. It covers an upgrade, but its address may be reassigned. */
const admittedMs = 120_000;

export class DepartedMembers {
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  readonly #onExpiry: () => void;
  #listed: ReadonlyMap<string, ListEntry> = new Map();
  readonly #departed = new Map<string, ListEntry>();

  constructor(clock: Clock, signal: AbortSignal, onExpiry: () => void) {
    this.#clock = clock;
    this.#signal = signal;
    this.#onExpiry = onExpiry;
  }

  /** The members of the last list, and those that have left it recently. */
  get admitted(): readonly ListEntry[] {
    return [...this.#listed.values(), ...this.#departed.values()];
  }

  /** A revoked node stays in the list without addresses, so it is refused at once. */
  update(listed: ReadonlyMap<string, ListEntry>): void {
    for (const name of this.#departed.keys()) if (listed.has(name)) this.#departed.delete(name);
    for (const [name, entry] of this.#listed) if (!listed.has(name)) this.#keep({ ...entry });
    this.#listed = new Map(listed);
  }

  /** @param entry Its identity tells this departure from a later one of the same node. */
  #keep(entry: ListEntry): void {
    this.#departed.set(entry.Name, entry);
    const expire = (): void => {
      if (this.#departed.get(entry.Name) !== entry) return;
      this.#departed.delete(entry.Name);
      this.#onExpiry();
    };
    sleep(this.#clock, admittedMs, this.#signal).then(expire, () => undefined);
  }
}
