// Shared helpers of the Raft tests: a silent logger, a recording state machine and a transport without peers.
import type { Logger } from '../../../../src/base/interfaces/index.ts';
import type { LogEntry, RaftTransport, StateMachine } from '../../../../src/cluster/raft/index.ts';

export const quietLogger: Logger = {
  trace: () => {},
  debug: () => {},
  info: () => {},
  warn: () => {},
  error: () => {},
  named: () => quietLogger,
};

/** A state machine that records the text of every command. Its snapshot is the JSON list of these texts. */
export class ListMachine implements StateMachine {
  applied: string[] = [];

  apply(entry: LogEntry): unknown {
    this.applied.push(Buffer.from(entry.Data ?? []).toString());
    return this.applied.length;
  }

  snapshot(): AsyncIterable<Uint8Array> {
    const text = JSON.stringify(this.applied);
    return (async function* chunks(): AsyncGenerator<Uint8Array> {
      yield Buffer.from(text);
    })();
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const all: Uint8Array[] = [];
    for await (const chunk of chunks) all.push(chunk);
    this.applied = JSON.parse(Buffer.concat(all).toString()) as string[];
  }
}

export const disconnectedTransport: RaftTransport = {
  call: () => Promise.reject(new Error('no peers')),
  serve: () => {},
  close: async () => {},
};

export function command(index: number, text = `command ${index}`, term = 1): LogEntry {
  return { Index: index, Term: term, Type: 0, Data: Buffer.from(text), Extensions: null };
}
