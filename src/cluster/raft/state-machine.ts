/** The interface of the replicated state machine. */
import type { LogEntry } from './log-entry.ts';

export interface StateMachine {
  /**
   * Applies a committed command. The result is returned to the proposer, and a failed command is also a result.
   * @throws Error only on a fatal failure, which stops the server.
   */
  apply(entry: LogEntry): unknown;
  /** Precomputes in time slices what {@link snapshot} needs synchronously. No entries are applied in the meantime. */
  prepareSnapshot?(): Iterator<void, void>;
  /** Streams the state as of this call. Later commands must not affect the output. */
  snapshot(): AsyncIterable<Uint8Array>;
  /**
   * Replaces the whole state.
   * @throws Error if the input is not a valid snapshot. The state is then unchanged.
   */
  restore(chunks: AsyncIterable<Uint8Array>): Promise<void>;
}
