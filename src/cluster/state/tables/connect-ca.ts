/** Stores the Connect CA: its configuration, the root certificates and the key of the built-in provider. */
import {
  type CAConfiguration,
  type CAProviderState,
  type CARequest,
  type CARoot,
  CallError,
} from '../../../base/model/index.ts';
import type { IndexedResult } from '../indexed-result.ts';
import type { IndexRows } from '../storage/index-rows.ts';
import { RowTable } from '../storage/row-table.ts';
import type { Transaction } from '../storage/transaction.ts';

type RequestConfig = Extract<CARequest, { readonly Op: 'set-config' }>['Config'];
type RequestRoots = Extract<CARequest, { readonly Op: 'set-roots' }>['Roots'];

const rootsTable = 'connect-ca-roots';
const providerTable = 'connect-ca-builtin';
/** The index row that holds the last certificate serial number of the provider. */
const serialRow = 'connect-ca-builtin-serial';

export class ConnectCaTables {
  readonly #rows: IndexRows;
  readonly #roots: RowTable<CARoot>;
  readonly #providers: RowTable<CAProviderState>;
  #config: CAConfiguration | undefined;

  constructor(rows: IndexRows) {
    this.#rows = rows;
    this.#roots = new RowTable(rootsTable, rows, ({ ID }) => ID);
    this.#providers = new RowTable(providerTable, rows, ({ ID }) => ID);
  }

  /** undefined if Connect has never been enabled. */
  get config(): CAConfiguration | undefined {
    return this.#config;
  }

  /**
   * The provider state (certificate and private key) that belongs to the active root, or the most recently written
   * state if none does. Two states exist briefly during a root rotation.
   */
  get provider(): CAProviderState | undefined {
    const active = this.#roots.list.find(({ Active }) => Active);
    const ofRoot = this.#providers.list.filter(({ RootCert }) => RootCert === active?.RootCert);
    return (
      ofRoot.find(({ IntermediateCert = '' }) => active?.IntermediateCerts?.includes(IntermediateCert)) ??
      ofRoot[0] ??
      this.#providers.list.toSorted((a, b) => (a.ModifyIndex ?? 0) - (b.ModifyIndex ?? 0)).at(-1)
    );
  }

  /**
   * The index of the last change to the roots. A request that replaces the roots must include this value as its
   * check-and-set index.
   */
  get rootsIndex(): number {
    return this.#rows.get(rootsTable);
  }

  roots(watch?: string[]): IndexedResult<readonly CARoot[]> {
    watch?.push(this.#roots.watchKey, configWatchKey);
    return { index: Math.max(this.#roots.index, this.#config?.ModifyIndex ?? 0), result: this.#roots.list };
  }

  /** Returns all CA data, for a snapshot. */
  snapshot(): {
    readonly config: CAConfiguration | undefined;
    readonly providers: readonly CAProviderState[];
    readonly roots: readonly CARoot[];
  } {
    return { config: this.#config, providers: this.#providers.list, roots: this.#roots.list };
  }

  /** The restore methods store snapshot rows unchanged. */
  restoreConfig(tx: Transaction, config: CAConfiguration): void {
    this.#putConfig(tx, config);
  }

  restoreRoot(tx: Transaction, root: CARoot): void {
    this.#roots.put(tx, Object.freeze(root));
  }

  restoreProvider(tx: Transaction, state: CAProviderState): void {
    this.#providers.put(tx, Object.freeze(state));
  }

  apply(tx: Transaction, request: CARequest): boolean | number | null {
    const operation: string = request.Op;
    switch (request.Op) {
      case 'set-config':
        if ((request.Config.ModifyIndex ?? 0) !== 0) return this.#setConfigIfSame(tx, tx.index, request.Config);
        this.#setConfig(tx, tx.index, request.Config);
        return null;
      case 'set-roots':
        return this.#setRoots(tx, request.Roots, request.Index ?? 0);
      case 'set-roots-config':
        if (!this.#setRoots(tx, request.Roots, request.Index ?? 0)) return false;
        // Consul stores the configuration with the log index plus 1, and clients can see that index in the record.
        return this.#setConfigIfSame(tx, tx.index + 1, request.Config);
      case 'set-provider-state': {
        const { ProviderState } = request;
        const CreateIndex = this.#providers.get(ProviderState.ID)?.CreateIndex ?? tx.index;
        this.#providers.put(tx, Object.freeze({ ...ProviderState, CreateIndex, ModifyIndex: tx.index }));
        return true;
      }
      case 'delete-provider-state': {
        // The table's previous index is restored after the removal, so that deleting a provider state does not raise
        // the index.
        const before = this.#rows.get(providerTable);
        this.#providers.remove(tx, request.ProviderState.ID);
        this.#rows.set(tx, providerTable, before);
        return true;
      }
      case 'increment-provider-serial': {
        const next = (this.#rows.get(serialRow) || this.#rows.get(providerTable)) + 1;
        this.#rows.set(tx, serialRow, next);
        return next;
      }
      default:
        throw new CallError(`Invalid CA operation '${operation}'`);
    }
  }

  /** Replaces all roots if they have not changed since `index`. */
  #setRoots(tx: Transaction, roots: RequestRoots, index: number): boolean {
    if (roots.filter(({ Active }) => Active).length !== 1) throw new CallError('there must be exactly one active CA');
    if (this.#rows.get(rootsTable) !== index) return false;
    const before = new Map(this.#roots.list.map((root) => [root.ID, root]));
    for (const ID of before.keys()) this.#roots.remove(tx, ID);
    for (const root of roots) {
      const CreateIndex = before.get(root.ID)?.CreateIndex ?? tx.index;
      this.#roots.put(tx, Object.freeze({ ...root, CreateIndex, ModifyIndex: tx.index }));
    }
    return true;
  }

  #setConfigIfSame(tx: Transaction, index: number, config: RequestConfig): boolean {
    if ((this.#config?.ModifyIndex ?? 0) !== (config.ModifyIndex ?? 0)) return false;
    this.#setConfig(tx, index, config);
    return true;
  }

  #setConfig(tx: Transaction, index: number, config: RequestConfig): void {
    const before = this.#config;
    this.#putConfig(tx, {
      ...config,
      ClusterID: config.ClusterID || (before?.ClusterID ?? ''),
      CreateIndex: before?.CreateIndex ?? index,
      ModifyIndex: index,
    });
  }

  #putConfig(tx: Transaction, config: CAConfiguration): void {
    const before = this.#config;
    this.#config = Object.freeze(config);
    tx.touch(configWatchKey);
    tx.onRollback(() => {
      this.#config = before;
    });
  }
}

const configWatchKey = 'table:connect-ca-config';

export function applyConnectCa(
  { connectCa }: { readonly connectCa: ConnectCaTables },
  tx: Transaction,
  request: CARequest,
): boolean | number | null {
  return connectCa.apply(tx, request);
}

/**
 * Applies a ConnectCALeaf command, which changes no state. It returns the command's log index, which the caller uses as
 * a unique certificate serial number.
 */
export function applyCaLeaf(_tables: object, tx: Transaction): number {
  return tx.index;
}
