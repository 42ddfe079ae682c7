/**
 * The state machine that Raft replicates: the store and the chunks of incomplete commands. It applies log entries in
 * order, and it can be saved to and restored from a snapshot.
 */
import { CallError } from '../../base/model/index.ts';
import { ChunkAssembler } from './commands/chunks.ts';
import { decodeCommand } from './commands/command-codec.ts';
import type { Command, CommandResult } from './commands/command.ts';
import { SnapshotRestore, writeSnapshot } from './snapshot/index.ts';
import type { StateStore } from './store.ts';

/** A log entry that holds a command or one chunk of a command. */
export interface CommandEntry {
  readonly Index: number;
  readonly Term: number;
  readonly Data: Uint8Array | null;
  readonly Extensions: Uint8Array | null;
}

export class ReplicatedState {
  readonly #store: StateStore;
  readonly #onCommand: ((command: Command) => void) | undefined;
  #chunks = new ChunkAssembler();

  /** @param onCommand is called with each complete command before it is applied. */
  constructor(store: StateStore, onCommand?: (command: Command) => void) {
    this.#store = store;
    this.#onCommand = onCommand;
  }

  /**
   * Applies a committed entry.
   * @returns the command's result or error, or null for an incomplete chunked command and for a skipped command.
   * @throws UnknownCommandError, ChunkError if continuing would make the state diverge from the other servers.
   * @throws RangeError if this process runs out of stack or memory; see command-failure.ts.
   */
  apply({ Index, Term, Data, Extensions }: CommandEntry): CommandResult | CallError {
    const data = Data ?? new Uint8Array();
    const bytes = Extensions === null ? data : this.#chunks.add(Term, data, Extensions);
    if (bytes === null) return null;
    try {
      const command = decodeCommand(bytes);
      if (command === null) return null;
      this.#onCommand?.(command);
      return this.#store.apply(Index, command);
    } catch (error) {
      if (error instanceof CallError) return error;
      throw error;
    }
  }

  /** Builds the node lists for a snapshot in steps, so that a large state does not block the event loop. */
  *prepareSnapshot(): Generator<void, void> {
    for (const read of ['nodes', 'nodeInfos'] as const) yield* this.#store.prebuild(read) ?? [];
  }

  /** Streams a snapshot of the state at the time of this call. */
  snapshot(): AsyncIterable<Uint8Array> {
    return toAsyncIterable(writeSnapshot(this.#store.snapshot(), this.#chunks.snapshot()));
  }

  /** @throws SnapshotError, in which case the current state is unchanged. */
  async restore(buffers: AsyncIterable<Uint8Array>): Promise<void> {
    const restore = new SnapshotRestore((key) => this.#store.kvGet(key).result?.[0]);
    for await (const buffer of buffers) restore.push(buffer);
    const { tables, lastIndex, chunks } = restore.finish();
    this.#chunks = chunks;
    this.#store.replace(tables, lastIndex);
  }
}

async function* toAsyncIterable(buffers: Iterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  yield* buffers;
}
