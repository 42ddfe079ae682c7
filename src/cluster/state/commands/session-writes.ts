/** Creates and ends sessions inside a transaction, including their locks, index updates and watcher notifications. */
import type { Session } from '../../../base/model/index.ts';
import type { Transaction } from '../storage/transaction.ts';
import { watchKeys } from '../storage/watches.ts';
import type { PreparedQueryTable } from '../tables/prepared-query.ts';
import type { SessionTable } from '../tables/session.ts';
import type { KvTables } from './kvs.ts';

export interface SessionTables extends KvTables {
  readonly sessions: SessionTable;
  readonly queries: PreparedQueryTable;
}

export function writeSession({ sessions, rows }: SessionTables, tx: Transaction, session: Session): void {
  sessions.put(tx, session);
  rows.bump(tx, 'sessions');
  touchSession(tx, session);
  tx.sessionChanges.push({ kind: 'created', session });
}

/** Ends the session and deletes its prepared queries. Its locked keys are released, or deleted with a tombstone. */
export function endSession(tables: SessionTables, tx: Transaction, session: Session): void {
  removeRow(tables, tx, session);
  const heldKeys = tables.kv.endSession(tables.rows, tx, session);
  tables.queries.deleteOfSession(tx, session.ID);
  tx.sessionChanges.push({ kind: 'ended', session, heldKeys });
}

/** Deletes the session without releasing its locks. */
export function removeSessionRow(tables: SessionTables, tx: Transaction, session: Session): void {
  removeRow(tables, tx, session);
  tx.sessionChanges.push({ kind: 'ended', session, heldKeys: [] });
}

export function endSessionsOfNode(tables: SessionTables, tx: Transaction, node: string): void {
  for (const session of tables.sessions.ofNode(node)) endSession(tables, tx, session);
}

/** Ends the sessions of a check that became critical or was deleted. */
export function endSessionsOfCheck(tables: SessionTables, tx: Transaction, node: string, checkId: string): void {
  for (const session of tables.sessions.ofCheck(node, checkId)) endSession(tables, tx, session);
}

function removeRow({ sessions, rows }: SessionTables, tx: Transaction, session: Session): void {
  sessions.remove(tx, session);
  rows.bump(tx, 'sessions');
  touchSession(tx, session);
}

function touchSession(tx: Transaction, session: Session): void {
  tx.touch(watchKeys.sessions);
  tx.touch(watchKeys.session(session.ID));
  tx.touch(watchKeys.sessionsOfNode(session.Node));
}
