/**
 * Restores a state from a snapshot stream. The new state is built next to the current one and replaces it atomically at
 * the end. Rows keep their indexes. Secondary indexes (sessions by check, lock holders, lookups by name) are rebuilt
 * from the rows.
 */
import {
  decodeShape,
  MsgpackError,
  MsgpackReader,
  MsgpackStreamSplitter,
  type ReadOptions,
  type Shape,
} from '../../../base/codec/index.ts';
import type { ByteString } from '../../../base/lib/index.ts';
import { CallError, type DirEntry, emptyToken, type Node } from '../../../base/model/index.ts';
import { writeCheck, writeNode, writeService } from '../commands/catalog-writes.ts';
import { ChunkAssembler } from '../commands/chunks.ts';
import { writeSession } from '../commands/session-writes.ts';
import { sameRecord } from '../record-equality.ts';
import { Transaction } from '../storage/transaction.ts';
import { Watches } from '../storage/watches.ts';
import { newTables, type Tables } from '../tables.ts';
import { bootstrapRow } from '../tables/acl.ts';
import { header, recordNameOf, recordShapes, type RecordName, type RecordOf } from './records.ts';

/** The maximum record size in bytes. It exceeds any value that a log entry can hold. */
const recordBytesMax = 1024 ** 3;

/**
 * The options for decoding snapshot records leniently. A record can combine several commands, so the size limits of a
 * request do not apply. A negative number in an unsigned field is read as 0, because earlier versions could write such
 * numbers in -dev mode and their snapshots must remain readable.
 */
const recordOptions: ReadOptions = { stored: true, clampUnsigned: true };

/** The input is not a snapshot, or this version cannot restore it. */
export class SnapshotError extends Error {
  constructor(problem: string, options?: { cause?: unknown }) {
    super(`cannot restore the snapshot: ${problem}`, options);
    this.name = 'SnapshotError';
  }
}

type Restorers = {
  readonly [N in RecordName]: (target: Target, value: RecordOf<N>) => void;
};

type EntryLookup = (key: ByteString) => DirEntry | undefined;

interface Target {
  readonly tables: Tables;
  readonly lastIndex: number;
  readonly chunks: ChunkAssembler;
  readonly currentEntry: EntryLookup;
  /** Creates a transaction at the given index. It has no watchers. */
  readonly at: (index?: number) => Transaction;
}

const none: ReadonlySet<string> = new Set();
const valueField: ReadonlySet<string> = new Set(['Value']);
const noBytes = new Uint8Array();

const restorers: Restorers = {
  register: restoreRegistration,
  key: restoreKey,
  session: ({ tables, at }, session) => writeSession(tables, at(session.ModifyIndex), Object.freeze(session)),
  legacyAcl: ({ tables, at }, { ID, Name, Type, Rules, CreateIndex, ModifyIndex }) => {
    const token = { ...emptyToken, SecretID: ID, Description: Name, Type, Rules, CreateIndex, ModifyIndex };
    tables.acl.restoreToken(at(ModifyIndex), token);
  },
  tombstone: ({ tables, at }, { Key, ModifyIndex }) => tables.kv.putTombstone(tables.rows, at(ModifyIndex), Key),
  coordinates: ({ tables, at, lastIndex }, batch) => {
    for (const one of batch) tables.coordinates.restore(at(lastIndex), one);
  },
  query: ({ tables, at }, query) => tables.queries.restore(at(query.ModifyIndex), query),
  autopilot: ({ tables }, config) => tables.autopilot.restore(config),
  legacyBootstrap: ({ tables, at }, { ModifyIndex }) => tables.rows.set(at(ModifyIndex), bootstrapRow, ModifyIndex),
  intention: ({ tables, at }, intention) => tables.intentions.restore(at(intention.ModifyIndex), intention),
  caRoot: ({ tables, at }, root) => tables.connectCa.restoreRoot(at(root.ModifyIndex), root),
  caProvider: ({ tables, at }, state) => tables.connectCa.restoreProvider(at(state.ModifyIndex), state),
  caConfig: ({ tables, at }, config) => tables.connectCa.restoreConfig(at(config.ModifyIndex), config),
  indexRow: ({ tables }, row) => tables.rows.restore(row),
  token: ({ tables, at }, token) => tables.acl.restoreToken(at(token.ModifyIndex), token),
  policy: ({ tables, at }, policy) => tables.acl.restorePolicy(at(policy.ModifyIndex), policy),
  configEntry: ({ tables, at }, { Entry }) => {
    const { CreateIndex = 0, ModifyIndex = 0 } = Entry;
    tables.configEntries.restore(at(ModifyIndex), { ...Entry, CreateIndex, ModifyIndex });
  },
  role: ({ tables, at }, role) => tables.acl.restoreRole(at(role.ModifyIndex), role),
  bindingRule: ({ tables, at }, rule) => tables.acl.restoreBindingRule(at(rule.ModifyIndex), rule),
  authMethod: ({ tables, at }, method) => tables.acl.restoreAuthMethod(at(method.ModifyIndex), method),
  chunks: ({ chunks }, { ChunkMap }) => chunks.restore(ChunkMap),
  federationState: ({ tables, at }, { State }) => {
    const { CreateIndex = 0, ModifyIndex = 0 } = State;
    tables.federationStates.restore(at(ModifyIndex), { ...State, CreateIndex, ModifyIndex });
  },
};

/**
 * Shares the entry of the current state if it is the same. A follower that lagged and a restore of a recent backup
 * then need little more memory than one state does.
 */
function restoreKey({ tables, at, currentEntry }: Target, entry: DirEntry): void {
  const current = currentEntry(entry.Key);
  const isSame =
    current !== undefined &&
    sameRecord(current, entry, valueField) &&
    Buffer.compare(current.Value ?? noBytes, entry.Value ?? noBytes) === 0;
  tables.kv.put(tables.rows, at(entry.ModifyIndex), isSame ? current : Object.freeze(entry));
}

/**
 * Restores a node, service or check record. Every service and check record repeats its node, so the node is written
 * only if it differs from the stored one.
 */
function restoreRegistration({ tables, at, lastIndex }: Target, given: RecordOf<'register'>): void {
  const { catalog } = tables;
  const node: Node = {
    ID: given.ID ?? '',
    Node: given.Node,
    Address: given.Address,
    Datacenter: given.Datacenter,
    TaggedAddresses: given.TaggedAddresses ?? null,
    Meta: given.NodeMeta ?? null,
    // Snapshots from old servers have no node indexes, so such a node gets the snapshot's last index.
    CreateIndex: given.CreateIndex || lastIndex,
    ModifyIndex: given.CreateIndex === 0 ? lastIndex : given.ModifyIndex,
  };
  const existing = catalog.node(node.Node)?.node;
  if (existing === undefined || !sameRecord(existing, node, none)) {
    writeNode(tables, at(lastIndex), Object.freeze(node));
  }
  const { Service } = given;
  if (Service) {
    writeService(tables, at(Service.ModifyIndex), node.Node, Object.freeze(Service));
  }
  for (const check of [...(given.Check ? [given.Check] : []), ...(given.Checks ?? [])]) {
    const entry = catalog.node(check.Node);
    if (entry === undefined) throw new CallError(`check ${check.CheckID} refers to the missing node ${check.Node}`);
    if (check.ServiceID !== '' && entry.services.get(check.ServiceID.toLowerCase()) === undefined) {
      throw new CallError(`check ${check.CheckID} refers to the missing service ${check.ServiceID}`);
    }
    writeCheck(tables, at(lastIndex), Object.freeze(check));
  }
}

/** The result of a complete restore. */
export interface Restored {
  readonly tables: Tables;
  /** The highest index of any row in the state. */
  readonly lastIndex: number;
  readonly chunks: ChunkAssembler;
}

export class SnapshotRestore {
  readonly #stream = new MsgpackStreamSplitter(recordBytesMax);
  readonly #watches = new Watches();
  readonly #tables = newTables();
  readonly #chunks = new ChunkAssembler();
  readonly #currentEntry: EntryLookup;
  #lastIndex: number | undefined;
  /** The type of the record whose value comes next. */
  #type: RecordName | undefined;

  /** @param currentEntry returns a key's entry in the state that the restore replaces. */
  constructor(currentEntry: EntryLookup = () => undefined) {
    this.#currentEntry = currentEntry;
    this.#tables.rows.restoring = true;
  }

  /** @throws SnapshotError */
  push(bytes: Uint8Array): void {
    this.#stream.push(bytes);
    try {
      for (let value = this.#stream.next(); value !== undefined; value = this.#stream.next()) this.#handleValue(value);
    } catch (error) {
      if (!(error instanceof MsgpackError) && !(error instanceof CallError)) throw error;
      const where = this.#type === undefined ? '' : `${this.#type}: `;
      throw new SnapshotError(`${where}${error.message}`, { cause: error });
    }
  }

  /** @throws SnapshotError if the snapshot is truncated. */
  finish(): Restored {
    if (this.#lastIndex === undefined || this.#type !== undefined || this.#stream.bufferedBytes > 0) {
      throw new SnapshotError('it ends in the middle of a record; download it again');
    }
    this.#tables.rows.restoring = false;
    return { tables: this.#tables, lastIndex: this.#lastIndex, chunks: this.#chunks };
  }

  #handleValue(value: Uint8Array): void {
    if (this.#lastIndex === undefined) {
      this.#lastIndex = decodeShape(header, value).LastIndex;
      return;
    }
    if (this.#type === undefined) {
      const number = new MsgpackReader(value).int();
      this.#type = recordNameOf(number);
      if (this.#type === undefined) throw new SnapshotError(`unknown record type ${number}`);
      return;
    }
    const target: Target = {
      tables: this.#tables,
      lastIndex: this.#lastIndex,
      chunks: this.#chunks,
      currentEntry: this.#currentEntry,
      at: (index = 0) => new Transaction(index, this.#watches),
    };
    restore(target, this.#type, value);
    this.#type = undefined;
  }
}

/** Returns the last index from a snapshot's header, or 0 if the header is invalid. A restore reports that error. */
export async function readSnapshotIndex(buffers: AsyncIterable<Uint8Array>): Promise<number> {
  const stream = new MsgpackStreamSplitter(recordBytesMax);
  try {
    for await (const buffer of buffers) {
      stream.push(buffer);
      const value = stream.next();
      if (value !== undefined) return decodeShape(header, value).LastIndex;
    }
  } catch (error) {
    if (!(error instanceof MsgpackError)) throw error;
  }
  return 0;
}

function restore<N extends RecordName>(target: Target, type: N, bytes: Uint8Array): void {
  const shape = recordShapes[type].shape as Shape<unknown>;
  restorers[type](target, decodeShape(shape, bytes, recordOptions) as RecordOf<N>);
}
