/** Stores one federation state per datacenter. */
import { CallError, type FederationState, type FederationStateRequest } from '../../../base/model/index.ts';
import type { IndexedResult } from '../indexed-result.ts';
import type { IndexRows } from '../storage/index-rows.ts';
import { RowTable } from '../storage/row-table.ts';
import type { Transaction } from '../storage/transaction.ts';

type WatchList = string[] | undefined;

const keyOf = (datacenter: string): string => datacenter.toLowerCase();

export class FederationStateTable {
  readonly #table: RowTable<FederationState>;

  constructor(rows: IndexRows) {
    this.#table = new RowTable('federation-states', rows, ({ Datacenter }) => keyOf(Datacenter));
  }

  /** Returns all states ordered by datacenter. The array is cached until one changes. */
  list(watch?: WatchList): IndexedResult<readonly FederationState[]> {
    watch?.push(this.#table.watchKey);
    return { index: this.#table.index, result: this.#table.list };
  }

  get(datacenter: string, watch?: WatchList): IndexedResult<FederationState | undefined> {
    const key = keyOf(datacenter);
    watch?.push(this.#table.rowWatchKey(key));
    return { index: this.#table.index, result: this.#table.get(key) };
  }

  /** Stores a snapshot row unchanged. */
  restore(tx: Transaction, state: FederationState): void {
    this.#table.put(tx, Object.freeze(state));
  }

  apply(tx: Transaction, { Op, State }: FederationStateRequest): boolean | null {
    if (State.Datacenter === '') throw new CallError('missing datacenter on federation state');
    const before = this.#table.get(keyOf(State.Datacenter));
    switch (Op) {
      case 'upsert':
        this.#table.put(
          tx,
          Object.freeze({
            ...State,
            // Only replicated states arrive with a `PrimaryModifyIndex`. Without one, this is the primary datacenter,
            // so the current index is used.
            PrimaryModifyIndex: State.PrimaryModifyIndex || tx.index,
            CreateIndex: before?.CreateIndex ?? tx.index,
            ModifyIndex: tx.index,
          }),
        );
        return true;
      case 'delete':
        this.#table.remove(tx, keyOf(State.Datacenter));
        return null;
      default:
        throw new CallError(`invalid federation state operation type: ${String(Op)}`);
    }
  }
}

export function applyFederationState(
  { federationStates }: { readonly federationStates: FederationStateTable },
  tx: Transaction,
  request: FederationStateRequest,
): boolean | null {
  return federationStates.apply(tx, request);
}
