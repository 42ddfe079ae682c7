/**
 * Fine-grained watches for blocking queries. A reader registers the keys that its result depends on (a service, node,
 * KV key, prefix or table), and a write notifies only the readers of the keys that it touched. All readers of one key
 * share a group, so a write finds even 10,000 of them with one map lookup.
 */
import type { ByteString } from '../../../base/lib/index.ts';

/** The keys that a reader can watch. Node and service names are case-insensitive, and KV keys are case-sensitive. */
export const watchKeys = {
  /** Notified when any node changes. */
  nodes: 'nodes',
  /** Notified when any service instance changes. */
  services: 'services',
  /** Notified when any check changes. */
  checks: 'checks',
  /** Notified when any KV key is deleted. */
  tombstones: 'tombstones',
  /** Notified when any session changes. */
  sessions: 'sessions',
  session: (id: string): string => `session:${id.toLowerCase()}`,
  sessionsOfNode: (name: string): string => `sessions-of-node:${name.toLowerCase()}`,
  /** Notified when the node or one of its services changes. */
  node: (name: string): string => `node:${name.toLowerCase()}`,
  checksOfNode: (name: string): string => `checks-of-node:${name.toLowerCase()}`,
  checksOfService: (name: string): string => `checks-of-service:${name.toLowerCase()}`,
  checksInState: (state: string): string => `checks-in-state:${state}`,
  /** Notified when the service's instances, their checks, their nodes or their node checks change. */
  service: (name: string): string => `service:${name.toLowerCase()}`,
  /** Notified when the set of the service's proxies and Connect-native instances changes. */
  connect: (name: string): string => `connect:${name.toLowerCase()}`,
  kv: (key: ByteString): string => kvMark + key,
  kvPrefix: (prefix: ByteString): string => kvPrefixMark + prefix,
};

const kvMark = 'kv:';
const kvPrefixMark = 'kv-prefix:';

/** A set of KV keys that may be too large to iterate over. */
export interface KvKeySet {
  readonly has: (key: ByteString) => boolean;
  /** Returns whether any key of the set starts with `prefix`. */
  readonly hasPrefix: (prefix: ByteString) => boolean;
}

interface Watcher {
  readonly keys: readonly string[];
  readonly callback: () => void;
  done: boolean;
}

/** All watchers of one key. */
export interface WatchGroup {
  readonly key: string;
  readonly watchers: Set<Watcher>;
}

export class Watches {
  readonly #groups = new Map<string, WatchGroup>();
  /**
   * Maps a prefix length to the number of watched KV prefixes with that length. A write uses it to look up only those
   * prefixes of its key that can have watchers.
   */
  readonly #prefixLengths = new Map<number, number>();

  /** How many keys are watched at present. */
  get size(): number {
    return this.#groups.size;
  }

  /**
   * Calls `callback` once, after the next command that touches any of `keys` has been committed.
   * @returns a function that cancels the watch. It does nothing after the callback has run.
   */
  watch(keys: readonly string[], callback: () => void): () => void {
    const watcher: Watcher = { keys, callback, done: false };
    for (const key of keys) {
      let group = this.#groups.get(key);
      if (group === undefined) {
        group = { key, watchers: new Set() };
        this.#groups.set(key, group);
        this.#countPrefix(key, 1);
      }
      group.watchers.add(watcher);
    }
    return () => {
      if (watcher.done) return;
      watcher.done = true;
      this.#unsubscribe(watcher);
    };
  }

  groupOf(key: string): WatchGroup | undefined {
    return this.#groups.get(key);
  }

  /** Adds the groups that watch the KV key or one of its prefixes to `touched`. */
  addGroupsOfKv(key: ByteString, touched: Set<WatchGroup>): void {
    const exact = this.#groups.get(kvMark + key);
    if (exact !== undefined) touched.add(exact);
    for (const length of this.#prefixLengths.keys()) {
      if (length > key.length) continue;
      const group = this.#groups.get(kvPrefixMark + key.slice(0, length));
      if (group !== undefined) touched.add(group);
    }
  }

  /** Like {@link addGroupsOfKv} for all keys of a set. */
  addGroupsOfKvSet({ has, hasPrefix }: KvKeySet, touched: Set<WatchGroup>): void {
    for (const [key, group] of this.#groups) {
      const isTouched = key.startsWith(kvMark)
        ? has(key.slice(kvMark.length))
        : key.startsWith(kvPrefixMark) && hasPrefix(key.slice(kvPrefixMark.length));
      if (isTouched) touched.add(group);
    }
  }

  /** Notifies each watcher in `groups` once. */
  fire(groups: ReadonlySet<WatchGroup>): void {
    const woken: Watcher[] = [];
    for (const group of groups) {
      // The group is removed before its callbacks run. A callback that watches the key again therefore joins a new
      // group, which only a later command notifies.
      if (this.#groups.get(group.key) === group) this.#drop(group.key);
      for (const watcher of group.watchers) {
        if (watcher.done) continue;
        watcher.done = true;
        woken.push(watcher);
      }
    }
    for (const watcher of woken) if (watcher.keys.length > 1) this.#unsubscribe(watcher);
    for (const watcher of woken) watcher.callback();
  }

  /** Notifies every watcher once, after the whole state has been replaced. */
  fireAll(): void {
    this.fire(new Set(this.#groups.values()));
  }

  #unsubscribe(watcher: Watcher): void {
    for (const key of watcher.keys) {
      const group = this.#groups.get(key);
      if (group?.watchers.delete(watcher) && group.watchers.size === 0) this.#drop(key);
    }
  }

  #drop(key: string): void {
    this.#groups.delete(key);
    this.#countPrefix(key, -1);
  }

  #countPrefix(key: string, by: 1 | -1): void {
    if (!key.startsWith(kvPrefixMark)) return;
    const length = key.length - kvPrefixMark.length;
    const count = (this.#prefixLengths.get(length) ?? 0) + by;
    if (count === 0) this.#prefixLengths.delete(length);
    else this.#prefixLengths.set(length, count);
  }
}
