/**
 * Stores config entries, one per kind and name. A write is rejected if it would break a discovery chain or make a
 * gateway incompatible with its services.
 */
import {
  CallError,
  type ConfigEntry,
  type ConfigEntryKind,
  type ConfigEntryOf,
  type ConfigEntryRequest,
  wildcard,
} from '../../../base/model/index.ts';
import {
  type ChainRequest,
  type FindEntry,
  protocolOf,
  requireChainSizesWithinLimit,
  validateDiscoveryChain,
} from '../discovery-chain-compiler.ts';
import type { IndexedResult } from '../indexed-result.ts';
import { joinKey } from '../composite-key.ts';
import type { IndexRows } from '../storage/index-rows.ts';
import { RowTable } from '../storage/row-table.ts';
import type { Transaction } from '../storage/transaction.ts';

type WatchList = string[] | undefined;

/** Returns the table key of an entry. The name is lower-cased, because names are case-insensitive. */
function keyOf(kind: string, name: string): string {
  return joinKey(kind, name.toLowerCase());
}

/** The kinds that define a discovery chain. */
const chainKinds = ['service-router', 'service-splitter', 'service-resolver'] as const;
type ChainEntry = ConfigEntryOf<(typeof chainKinds)[number]>;

export class ConfigEntryTable {
  readonly #table: RowTable<ConfigEntry>;

  constructor(rows: IndexRows) {
    this.#table = new RowTable('config-entries', rows, ({ Kind, Name }) => keyOf(Kind, Name));
  }

  /** All entries ordered by kind and name. The array is cached until an entry changes. */
  get all(): readonly ConfigEntry[] {
    return this.#table.list;
  }

  /** Returns the entry. Unlike `get`, it returns no query index and registers no watch. */
  find<K extends ConfigEntryKind>(kind: K, name: string): ConfigEntryOf<K> | undefined {
    return this.#table.get(keyOf(kind, name)) as ConfigEntryOf<K> | undefined;
  }

  get(kind: string, name: string, watch?: WatchList): IndexedResult<ConfigEntry | undefined> {
    const key = keyOf(kind, name);
    watch?.push(this.#table.rowWatchKey(key));
    return { index: this.#table.index, result: this.#table.get(key) };
  }

  /** Returns the entries of one kind ordered by name, or all entries for "". */
  list(kind: string, watch?: WatchList): IndexedResult<readonly ConfigEntry[]> {
    const result = kind === '' ? this.all : this.#table.ofPrefix(keyOf(kind, ''));
    return { index: this.index(watch), result };
  }

  /** Returns the table's index, for results that depend on many entries. */
  index(watch?: WatchList): number {
    watch?.push(this.#table.watchKey);
    return this.#table.index;
  }

  /** Every entry of a kind, typed. */
  ofKind<K extends ConfigEntryKind>(kind: K): readonly ConfigEntryOf<K>[] {
    return this.#table.ofPrefix(keyOf(kind, '')) as readonly ConfigEntryOf<K>[];
  }

  /** Stores a snapshot row unchanged. */
  restore(tx: Transaction, entry: ConfigEntry): void {
    this.#table.put(tx, Object.freeze(entry));
  }

  apply(tx: Transaction, { Op, Entry }: ConfigEntryRequest): boolean | null {
    const key = keyOf(Entry.Kind, Entry.Name);
    const before = this.#table.get(key);
    if (Op === 'delete') {
      if (before === undefined) return null;
      this.#validateChange(Entry.Kind, Entry.Name, undefined);
      this.#table.remove(tx, key);
      return null;
    }
    if (Op === 'upsert-cas' && (Entry.ModifyIndex ?? 0) !== (before?.ModifyIndex ?? 0)) return false;
    const CreateIndex = before?.CreateIndex ?? tx.index;
    const entry: ConfigEntry = Object.freeze({ ...Entry, CreateIndex, ModifyIndex: tx.index });
    this.#validateChange(entry.Kind, entry.Name, entry);
    this.#table.put(tx, entry);
    return true;
  }

  /**
   * Checks a write before it is proposed, because applying it compiles the affected chains without a limit on targets.
   * @throws CallError if a chain would have too many targets, or the affected chains would be too large in total.
   */
  requireChainsWithinLimit({ Op, Entry }: Pick<ConfigEntryRequest, 'Op' | 'Entry'>): void {
    const { Kind, Name } = Entry;
    if (Op === 'delete' && this.find(Kind, Name) === undefined) return;
    const next: ConfigEntry | undefined = Op === 'delete' ? undefined : { ...Entry, CreateIndex: 0, ModifyIndex: 0 };
    const find = this.#findAfterChange(Kind, Name, next);
    requireChainSizesWithinLimit(find, this.#affectedChains(Kind, Name).map(requestForChecks));
  }

  /** Returns the services whose chains are compiled when a write of this entry is applied. */
  #affectedChains(kind: ConfigEntryKind, name: string): readonly string[] {
    if (kind === 'ingress-gateway' || kind === 'terminating-gateway') return [];
    return this.#chainsOf(kind === 'proxy-defaults' ? undefined : name);
  }

  /** Returns a lookup for one write. It caches its results, because chains look up the same entries many times. */
  #findAfterChange(kind: ConfigEntryKind, name: string, next: ConfigEntry | undefined): FindEntry {
    const changed = keyOf(kind, name);
    const cache: Partial<Record<ConfigEntryKind, Map<string, ConfigEntry | undefined>>> = {};
    return <K extends ConfigEntryKind>(ofKind: K, ofName: string) => {
      const byName = (cache[ofKind] ??= new Map<string, ConfigEntry | undefined>());
      if (!byName.has(ofName)) {
        const key = keyOf(ofKind, ofName);
        byName.set(ofName, key === changed ? next : this.#table.get(key));
      }
      return byName.get(ofName) as ConfigEntryOf<K> | undefined;
    };
  }

  /** @throws CallError if replacing the entry with `next` would make the configuration inconsistent. */
  #validateChange(kind: ConfigEntryKind, name: string, next: ConfigEntry | undefined): void {
    if (next?.Kind === 'ingress-gateway' || next?.Kind === 'terminating-gateway') this.#rejectNameConflict(next);
    if (kind === 'terminating-gateway') return;
    const find = this.#findAfterChange(kind, name, next);
    const everywhere = kind === 'proxy-defaults';
    for (const service of this.#affectedChains(kind, name)) validateDiscoveryChain(find, requestForChecks(service));
    const gateways =
      next?.Kind === 'ingress-gateway'
        ? [next]
        : kind === 'ingress-gateway'
          ? []
          : this.ofKind('ingress-gateway').filter(
              (gateway) => everywhere || exposedServices(gateway).some(([service]) => service === name),
            );
    for (const gateway of gateways) validateListenerProtocols(find, gateway);
  }

  /**
   * Returns the services whose discovery chains must be validated again: `name` and the services whose chains refer to
   * it. If `name` is undefined, it returns all services that have a chain.
   */
  #chainsOf(name: string | undefined): readonly string[] {
    const services = new Set<string>(name === undefined ? [] : [name]);
    for (const kind of chainKinds) {
      for (const entry of this.ofKind(kind)) {
        if (name === undefined || routesTo(entry, name)) services.add(entry.Name);
      }
    }
    return [...services];
  }

  #rejectNameConflict(entry: ConfigEntryOf<'ingress-gateway' | 'terminating-gateway'>): void {
    const other = entry.Kind === 'ingress-gateway' ? 'terminating-gateway' : 'ingress-gateway';
    if (this.find(other, entry.Name) === undefined) return;
    throw new CallError(
      `cannot create a ${JSON.stringify(entry.Kind)} config entry with name ${JSON.stringify(entry.Name)}, ` +
        `a ${JSON.stringify(other)} config entry with that name already exists`,
    );
  }
}

/** Chains are compiled here only for validation, so any trust domain works. */
const trustDomainForChecks = 'b6fc9da3-03d4-4b5a-9134-c045e9b20152.consul';

function requestForChecks(service: string): ChainRequest {
  return { service, datacenter: 'dc1', useInDatacenter: 'dc1', trustDomain: trustDomainForChecks };
}

/** Whether the entry sends requests to the service. */
function routesTo(entry: ChainEntry, service: string): boolean {
  switch (entry.Kind) {
    case 'service-router':
      return entry.Routes?.some(({ Destination }) => Destination?.Service === service) ?? false;
    case 'service-splitter':
      return entry.Splits?.some(({ Service }) => Service === service) ?? false;
    case 'service-resolver':
      return (
        entry.Redirect?.Service === service ||
        Object.values(entry.Failover ?? {}).some(({ Service }) => Service === service)
      );
  }
}

/** Returns pairs of a service name and the protocol of its listener. */
function exposedServices({ Listeners = [] }: ConfigEntryOf<'ingress-gateway'>): readonly (readonly [string, string])[] {
  return Listeners.flatMap(({ Protocol = 'tcp', Services = [] }) =>
    Services.map(({ Name = '' }) => [Name, Protocol] as const).filter(([name]) => name !== wildcard),
  );
}

function validateListenerProtocols(find: FindEntry, gateway: ConfigEntryOf<'ingress-gateway'>): void {
  for (const [service, requested] of exposedServices(gateway)) {
    const protocol = protocolOf(find, service);
    if (protocol === requested) continue;
    throw new CallError(
      `service "${service}" has protocol "${protocol}", which does not match defined listener protocol "${requested}"`,
    );
  }
}

export function applyConfigEntry(
  { configEntries }: { readonly configEntries: ConfigEntryTable },
  tx: Transaction,
  request: ConfigEntryRequest,
): boolean | null {
  return configEntries.apply(tx, request);
}
