/**
 * Applies a Session command. Creating a session requires a registered node, and each of the session's checks must exist
 * and must not be critical. Destroying an unknown session succeeds.
 */
import {
  CallError,
  type Session,
  sessionBehaviors,
  sessionCheckIds,
  type SessionRequest,
} from '../../../base/model/index.ts';
import type { Transaction } from '../storage/transaction.ts';
import type { Catalog } from '../tables/catalog.ts';
import { endSession, type SessionTables, writeSession } from './session-writes.ts';

export function applySession(
  tables: SessionTables & { readonly catalog: Catalog },
  tx: Transaction,
  request: SessionRequest,
): string | null {
  switch (request.Op) {
    case 'create':
      return createSession(tables, tx, request.Session);
    case 'destroy': {
      const session = tables.sessions.get(request.Session.ID ?? '');
      if (session !== undefined) endSession(tables, tx, session);
      return null;
    }
    default:
      throw new CallError(`Invalid Session operation '${String(request.Op)}'`);
  }
}

function createSession(
  tables: SessionTables & { readonly catalog: Catalog },
  tx: Transaction,
  requested: SessionRequest['Session'],
): string {
  if (!requested.ID) throw new CallError('Missing session ID');
  const Behavior = sessionBehaviors.find((known) => known === (requested.Behavior || 'release'));
  if (Behavior === undefined) throw new CallError(`Invalid session behavior: ${requested.Behavior}`);
  const session: Session = {
    ID: requested.ID,
    Name: requested.Name ?? '',
    Node: requested.Node ?? '',
    LockDelay: requested.LockDelay ?? 0,
    Behavior,
    TTL: requested.TTL ?? '',
    NodeChecks: requested.NodeChecks ?? null,
    ServiceChecks: requested.ServiceChecks ?? null,
    Checks: requested.Checks ?? null,
    CreateIndex: tx.index,
    ModifyIndex: tx.index,
  };
  const node = tables.catalog.node(session.Node);
  if (node === undefined) throw new CallError('Missing node registration');
  for (const id of sessionCheckIds(session)) {
    const check = node.checks.map.get(id.toLowerCase());
    if (check === undefined) throw new CallError(`Missing check '${id}' registration`);
    if (check.Status === 'critical') throw new CallError(`Check '${id}' is in critical state`);
  }
  writeSession(tables, tx, Object.freeze(session));
  return session.ID;
}
