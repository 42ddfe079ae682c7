/**
 * Stores the autopilot configuration. It is a single record without an index row, so it does not support blocking
 * queries.
 */
import type { AutopilotConfig, AutopilotSetConfigRequest } from '../../../base/model/index.ts';
import type { Transaction } from '../storage/transaction.ts';

export class AutopilotRow {
  #config: AutopilotConfig | undefined;

  /** undefined until a leader writes the initial configuration. */
  get config(): AutopilotConfig | undefined {
    return this.#config;
  }

  /** Stores a snapshot row unchanged. */
  restore(config: AutopilotConfig): void {
    this.#config = Object.freeze(config);
  }

  put(tx: Transaction, config: AutopilotConfig): void {
    const before = this.#config;
    this.#config = Object.freeze({
      ...config,
      CreateIndex: before?.CreateIndex ?? tx.index,
      ModifyIndex: tx.index,
    });
    tx.onRollback(() => {
      this.#config = before;
    });
  }
}

/** @returns null without CAS. With CAS, it returns true if the stored row had the given index and was replaced. */
export function applyAutopilot(
  { autopilot }: { readonly autopilot: AutopilotRow },
  tx: Transaction,
  { CAS, Config }: AutopilotSetConfigRequest,
): boolean | null {
  if (CAS && autopilot.config?.ModifyIndex !== Config.ModifyIndex) return false;
  autopilot.put(tx, Config);
  return CAS ? true : null;
}
