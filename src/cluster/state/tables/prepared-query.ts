/**
 * Stores prepared queries. A lookup tries the ID, then the exact name, then the template with the longest matching
 * prefix. Names must therefore be unique and must not equal the ID of a query.
 */
import { CallError, type PreparedQuery, type PreparedQueryRequest } from '../../../base/model/index.ts';
import type { IndexedResult } from '../indexed-result.ts';
import { compileQueryTemplate, isTemplate, type RenderQuery } from '../query-template.ts';
import { GroupedRows } from '../storage/grouped-rows.ts';
import type { IndexRows } from '../storage/index-rows.ts';
import { RowTable } from '../storage/row-table.ts';
import type { Transaction } from '../storage/transaction.ts';
import { isLookupId, isUuid } from '../uuid-validation.ts';
import type { SessionTable } from './session.ts';

type WatchList = string[] | undefined;

const idOf = ({ ID }: PreparedQuery): string => ID.toLowerCase();
const nameOf = ({ Name }: PreparedQuery): string => Name.toLowerCase();

const compiled = new WeakMap<PreparedQuery, RenderQuery>();

export class PreparedQueryTable {
  readonly #table: RowTable<PreparedQuery>;
  readonly #bySession = new GroupedRows<PreparedQuery>(({ Session }) => Session.toLowerCase(), idOf);
  /** The templates by lower-cased name, which may be empty. */
  readonly #templates = new Map<string, PreparedQuery>();
  /** No template has a longer name. */
  #templateNameMax = -1;

  constructor(rows: IndexRows) {
    const onReplace = (before?: PreparedQuery, after?: PreparedQuery): void => this.#index(before, after);
    this.#table = new RowTable('prepared-queries', rows, idOf, { nameOf, onReplace });
  }

  /** Returns all queries ordered by ID. The array is cached until one changes. */
  list(watch?: WatchList): IndexedResult<readonly PreparedQuery[]> {
    watch?.push(this.#table.watchKey);
    return { index: this.#table.index, result: this.#table.list };
  }

  /** @throws CallError when the id is not a UUID. */
  get(id: string, watch?: WatchList): IndexedResult<PreparedQuery | undefined> {
    if (!isLookupId(id)) throw new CallError('failed prepared query lookup: index error: UUID must be 36 characters');
    const key = id.toLowerCase();
    watch?.push(this.#table.rowWatchKey(key));
    const found = this.#table.get(key);
    return { index: found?.ModifyIndex ?? this.#table.index, result: found };
  }

  /**
   * Returns the query to execute, with its template rendered, or undefined if none matches.
   * @param segment the network segment of the requesting agent.
   * @throws CallError if a template is requested by ID or cannot be rendered for this name.
   */
  resolve(idOrName: string, segment: string): PreparedQuery | undefined {
    if (isUuid(idOrName)) {
      const found = this.get(idOrName).result;
      if (found !== undefined && isTemplate(found)) {
        throw new CallError('prepared query templates can only be resolved up by name, not by ID');
      }
      if (found !== undefined) return found;
    }
    const name = idOrName.toLowerCase();
    let found = name === '' ? undefined : this.#table.getByName(name);
    for (let length = Math.min(name.length, this.#templateNameMax); found === undefined && length >= 0; length--) {
      found = this.#templates.get(name.slice(0, length));
    }
    return found === undefined || !isTemplate(found) ? found : renderOf(found)(idOrName, segment);
  }

  /** @param sessions is used to check that the query's session exists. */
  apply(tx: Transaction, { Op, Query }: PreparedQueryRequest, sessions: SessionTable): void {
    switch (Op) {
      case 'create':
      case 'update':
        return this.#set(tx, Query, sessions);
      case 'delete':
        return this.#table.remove(tx, Query.ID.toLowerCase());
      default:
        throw new CallError(`Invalid PreparedQuery operation '${String(Op)}'`);
    }
  }

  /** Stores a snapshot row unchanged. */
  restore(tx: Transaction, query: PreparedQuery): void {
    this.#table.put(tx, Object.freeze(query));
  }

  /** Deletes the queries that are bound to the session. */
  deleteOfSession(tx: Transaction, session: string): void {
    for (const query of this.#bySession.rowsOf(session.toLowerCase())) this.#table.remove(tx, idOf(query));
  }

  #set(tx: Transaction, requested: PreparedQuery, sessions: SessionTable): void {
    if (requested.ID === '') throw new CallError('Missing Query ID');
    const before = this.get(requested.ID).result;
    this.#requireFreeName(requested);
    requireQuerySession(requested, (id) => sessions.get(id) !== undefined);
    const query = Object.freeze({ ...requested, CreateIndex: before?.CreateIndex ?? tx.index, ModifyIndex: tx.index });
    if (isTemplate(query)) {
      try {
        renderOf(query);
      } catch (error) {
        if (!(error instanceof CallError)) throw error;
        throw new CallError(`failed compiling template: ${error.message}`, { cause: error });
      }
    }
    this.#table.put(tx, query);
  }

  #requireFreeName({ ID, Name, Template }: PreparedQuery): void {
    const isOther = (found: PreparedQuery | undefined): boolean =>
      found !== undefined && found.ID.toLowerCase() !== ID.toLowerCase();
    if (Name !== '' && isOther(this.#table.getByName(Name.toLowerCase()))) {
      throw new CallError(`name '${Name}' aliases an existing query name`);
    }
    if (Name === '' && Template.Type !== '' && isOther(this.#templates.get(''))) {
      throw new CallError('a query template with an empty name already exists');
    }
    if (isUuid(Name) && this.get(Name).result !== undefined) {
      throw new CallError(`name '${Name}' aliases an existing query ID`);
    }
  }

  #index(before: PreparedQuery | undefined, after: PreparedQuery | undefined): void {
    this.#bySession.replace(before, after);
    if (before !== undefined && this.#templates.get(nameOf(before)) === before) this.#templates.delete(nameOf(before));
    if (after === undefined || !isTemplate(after)) return;
    this.#templates.set(nameOf(after), after);
    this.#templateNameMax = Math.max(this.#templateNameMax, nameOf(after).length);
  }
}

function renderOf(query: PreparedQuery): RenderQuery {
  let render = compiled.get(query);
  if (render === undefined) compiled.set(query, (render = compileQueryTemplate(query)));
  return render;
}

export function applyPreparedQuery(
  { queries, sessions }: { readonly queries: PreparedQueryTable; readonly sessions: SessionTable },
  tx: Transaction,
  request: PreparedQueryRequest,
): null {
  queries.apply(tx, request, sessions);
  return null;
}

/** @throws CallError if the query is bound to a session that does not exist. */
export function requireQuerySession({ Session }: PreparedQuery, exists: (id: string) => boolean): void {
  if (Session === '') return;
  if (!isUuid(Session)) throw new CallError('invalid session: index error: UUID must be 36 characters');
  if (!exists(Session)) throw new CallError(`invalid session ${JSON.stringify(Session)}`);
}
