/**
 * Stores sessions, indexed by ID, by node and by the checks that they are bound to. IDs and names are case-insensitive.
 */
import { CallError, type Session, sessionCheckIds } from '../../../base/model/index.ts';
import { joinKey } from '../composite-key.ts';
import { OrderedMap } from '../storage/ordered-map.ts';
import type { Transaction } from '../storage/transaction.ts';
import { isLookupId } from '../uuid-validation.ts';

export class SessionTable {
  readonly #byId = new OrderedMap<Session>();
  readonly #byNode = new OrderedMap<Session>();
  readonly #byCheck = new OrderedMap<Session>();
  #list: readonly Session[] | undefined;

  /** All sessions ordered by ID. The array is cached until one changes. */
  get list(): readonly Session[] {
    return (this.#list ??= Object.freeze(this.#byId.values()));
  }

  /** @throws CallError when the id is not a UUID. */
  get(id: string): Session | undefined {
    if (!isLookupId(id)) throw new CallError('failed session lookup: index error: UUID must be 36 characters');
    return this.#byId.get(id.toLowerCase());
  }

  ofNode(node: string): readonly Session[] {
    return sessionsWithPrefix(this.#byNode, nodeKey(node, ''));
  }

  ofCheck(node: string, checkId: string): readonly Session[] {
    return sessionsWithPrefix(this.#byCheck, checkKey(node, checkId, ''));
  }

  put(tx: Transaction, session: Session): void {
    const before = this.#byId.get(session.ID.toLowerCase());
    this.#replace(before, session);
    tx.onRollback(() => this.#replace(session, before));
  }

  remove(tx: Transaction, session: Session): void {
    this.#replace(session, undefined);
    tx.onRollback(() => this.#replace(undefined, session));
  }

  #replace(before: Session | undefined, after: Session | undefined): void {
    if (before !== undefined) {
      this.#byId.delete(before.ID.toLowerCase());
      this.#byNode.delete(nodeKey(before.Node, before.ID));
      for (const check of sessionCheckIds(before)) this.#byCheck.delete(checkKey(before.Node, check, before.ID));
    }
    if (after !== undefined) {
      this.#byId.set(after.ID.toLowerCase(), after);
      this.#byNode.set(nodeKey(after.Node, after.ID), after);
      for (const check of sessionCheckIds(after)) this.#byCheck.set(checkKey(after.Node, check, after.ID), after);
    }
    this.#list = undefined;
  }
}

function nodeKey(node: string, id: string): string {
  return joinKey(node, id).toLowerCase();
}

function checkKey(node: string, checkId: string, id: string): string {
  return joinKey(node, joinKey(checkId, id)).toLowerCase();
}

function sessionsWithPrefix(map: OrderedMap<Session>, prefix: string): Session[] {
  const sessions: Session[] = [];
  map.forPrefix(prefix, (session) => {
    sessions.push(session);
  });
  return sessions;
}
