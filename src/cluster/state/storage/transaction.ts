/**
 * Makes a command atomic. Tables are changed in place for speed, and each change registers an undo step. If the command
 * fails, the undo steps run in reverse order. Watchers are notified only on commit.
 */
import type { ByteString } from '../../../base/lib/index.ts';
import type { Session } from '../../../base/model/index.ts';
import type { KvKeySet, Watches, WatchGroup } from './watches.ts';

/** The keys that a session had locked when it ended. Many keys are given as a set, so that none is visited. */
export type HeldKeys = readonly ByteString[] | Pick<KvKeySet, 'has'>;

/**
 * Reports that a session started or ended. The TTL and lock-delay timers run outside the state store, which has no
 * clock, and they consume these events.
 */
export type SessionChange =
  | { readonly kind: 'created'; readonly session: Session }
  | { readonly kind: 'ended'; readonly session: Session; readonly heldKeys: HeldKeys };

export class Transaction {
  /** The log index of the command. It becomes the ModifyIndex of the rows that the command writes. */
  readonly index: number;
  /** Session events in order. They are published after the commit. */
  readonly sessionChanges: SessionChange[] = [];
  readonly #watches: Watches;
  readonly #undoSteps: (() => void)[] = [];
  readonly #touched = new Set<WatchGroup>();

  constructor(index: number, watches: Watches) {
    this.index = index;
    this.#watches = watches;
  }

  /** Registers the undo step for the change that was just made. */
  onRollback(undo: () => void): void {
    this.#undoSteps.push(undo);
  }

  /** Marks a watch key (see watches.ts) as changed, so that its watchers are notified on commit. */
  touch(key: string): void {
    const group = this.#watches.groupOf(key);
    if (group !== undefined) this.#touched.add(group);
  }

  /** Marks a KV key as changed, so that the watchers of the key and of all its prefixes are notified on commit. */
  touchKv(key: string): void {
    this.#watches.addGroupsOfKv(key, this.#touched);
  }

  /** Like {@link touchKv} for all keys of a set. The cost depends only on the number of watched keys. */
  touchKvSet(keys: KvKeySet): void {
    this.#watches.addGroupsOfKvSet(keys, this.#touched);
  }

  commit(): void {
    if (this.#touched.size > 0) this.#watches.fire(this.#touched);
  }

  /** Undoes all changes. A later commit has no effect. */
  rollback(): void {
    for (let i = this.#undoSteps.length - 1; i >= 0; i--) this.#undoSteps[i]!();
    this.#undoSteps.length = 0;
    this.#touched.clear();
    this.sessionChanges.length = 0;
  }
}
