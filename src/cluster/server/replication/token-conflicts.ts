/**
 * Resolves ID conflicts before replicated tokens are written. The state store rejects a whole batch if a token in it
 * has the accessor ID of a stored token but a different secret, or the reverse. That happens when the primary deletes a
 * token and creates a new one that reuses one of its IDs.
 */
import type { ACLToken } from '../../../base/model/index.ts';
import type { StateStore } from '../../state/index.ts';

export interface TokenWritePlan {
  /** Replicated tokens that no longer exist in the primary. They must be deleted before the write. */
  readonly obsolete: readonly ACLToken[];
  readonly writable: readonly ACLToken[];
  /** Local tokens that use an ID of an incoming token. They are kept, and the incoming token is skipped. */
  readonly localConflicts: readonly ACLToken[];
}

export function planTokenWrite(store: StateStore, incoming: readonly ACLToken[]): TokenWritePlan {
  const obsolete: ACLToken[] = [];
  const writable: ACLToken[] = [];
  const localConflicts: ACLToken[] = [];
  for (const token of incoming) {
    // Local tokens are never replicated. One can still arrive here, because replication first lists the global tokens
    // and then fetches them. In between, the primary may have recreated a listed token as a local one.
    if (token.Local) continue;
    const conflicts = conflictsOf(store, token);
    const local = conflicts.filter(({ Local }) => Local);
    localConflicts.push(...local);
    obsolete.push(...conflicts.filter(({ Local }) => !Local));
    if (local.length === 0) writable.push(token);
  }
  return { obsolete, writable, localConflicts };
}

/** Returns the stored tokens that share exactly one of their two IDs with the given token. */
function conflictsOf({ acl }: StateStore, { AccessorID, SecretID }: ACLToken): readonly ACLToken[] {
  // A legacy token has no accessor ID until the primary upgrades it.
  const byAccessor = AccessorID === '' ? null : acl.tokenByAccessor(AccessorID).result;
  if (byAccessor?.SecretID === SecretID) return [];
  return [byAccessor ?? undefined, acl.tokenRecord(SecretID)].filter(
    (stored): stored is ACLToken => stored !== undefined && stored.AccessorID !== '',
  );
}
